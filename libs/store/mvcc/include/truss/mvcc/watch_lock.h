#pragma once

namespace truss::mvcc {

class Store;

/// Whether a call of a WatchStream would have to wait now, for a write or for a replay.
/// Thread: any.
bool is_watch_lock_busy(const Store& store);

}  // namespace truss::mvcc
