#pragma once

#include "fixture.h"

namespace truss::mvcc {

using Strings = std::vector<std::string>;

/// A watch stream with its own queue.
struct Watching {
  explicit Watching(Fixture& f, std::size_t limit = WatchQueue::kLimit,
                    std::size_t room = WatchQueue::kRoom)
      : fixture(f),
        queue(std::make_shared<WatchQueue>([this](std::size_t) { ++wakes; }, limit,
                                           [room] { return room; })),
        stream(f.store->watch_stream(queue)) {}

  /// Runs the background work and returns the next response. A response that is shared by several
  /// watches is returned once for each of them.
  std::optional<WatchResponse> next() {
    fixture.world.run_until_idle();
    if (!shared) shared = queue->take();
    if (!shared) return std::nullopt;
    WatchResponse out = *shared;
    out.others = {};
    std::vector<std::int64_t> left = shared->others.copy();
    if (left.empty()) {
      shared.reset();
    } else {
      shared->watch_id = left.front();
      left.erase(left.begin());
      shared->others = std::move(left);
    }
    return out;
  }
  /// Returns all pending responses as text: "1: put a=1@2", "created 0", "canceled 0 compacted 5",
  /// ...
  Strings all() {
    Strings out;
    while (auto response = next()) out.push_back(text(*response));
    return out;
  }
  static std::string text(const WatchResponse& r) {
    std::string out = std::to_string(r.watch_id) + ":";
    if (r.created) out += " created";
    if (r.canceled) out += " canceled";
    if (r.compact_revision != 0) out += " compacted " + std::to_string(r.compact_revision);
    if (!r.cancel_reason.empty()) out += " " + r.cancel_reason;
    for (const Event& e : r.events) {
      out += e.type == Event::Type::kPut ? " put " : " del ";
      out += std::string(e.kv->key) + "=" + std::string(e.kv->value) + "@" +
             std::to_string(e.kv->mod_revision);
    }
    return out + " r" + std::to_string(r.revision);
  }

  Fixture& fixture;
  int wakes = 0;
  std::optional<WatchResponse> shared;
  std::shared_ptr<WatchQueue> queue;
  std::unique_ptr<WatchStream> stream;
};

}  // namespace truss::mvcc
