#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "truss/common/log.h"
#include "truss/common/random.h"
#include "truss/net/io_thread.h"
#include "truss/net/server.h"
#include "truss/proto/rpc.pb.h"

/// A model of a cluster, which specifies what a member responds. Everything lives on one thread.
namespace truss::proxy::model {

namespace pb = etcdserverpb;

/// Only this token may read the keys that start with `s`.
inline constexpr const char* kRootToken = "root";
/// No client may renew this lease.
inline constexpr std::int64_t kForbiddenLease = 13;

/// The events of a cluster between two restores. Revision 1 is the empty store.
struct History {
  std::vector<mvccpb::Event> events;  ///< in order, with `prev_kv`
  std::int64_t revision = 1;
  std::int64_t compacted = 0;

  /// Returns the key as it was at `at`, or null if it did not exist.
  const mvccpb::KeyValue* get(const std::string& key, std::int64_t at) const;
  /// Returns the events that a watch receives for the revisions `from` to `to`.
  std::vector<mvccpb::Event> select(const pb::WatchCreateRequest& watch, std::int64_t from,
                                    std::int64_t to) const;
};

/// Returns why a member rejects the watch, or an empty string. Watch IDs are not checked.
std::string rejection(const pb::WatchCreateRequest& watch, const std::string& token);

class WatchStream;

/// The state that all members share. The raft term in a header is the number of its history.
struct Store {
  History& current() { return histories.back(); }
  /// Writes all `keys` in one revision. An empty value deletes them.
  void write(const std::vector<std::string>& keys, const std::string& value);
  /// Starts a new history with the data of `revision`. Every watch stream breaks.
  void restore(std::int64_t revision);

  std::deque<History> histories{1};
  std::vector<WatchStream*> streams;
  /// A logical clock. The TTL in the response to a renewal is the time of that renewal.
  std::int64_t time = 1;
};

/// Serves the store, and sends its responses in order after random delays.
class Member {
 public:
  Member(std::uint64_t id, Store& store, net::IoThread& thread, Clock& clock, Random& random);
  /// Must be called from another thread, before the destructor.
  void stop() { server_.stop(); }

  const std::string& address() const { return address_; }
  /// A frozen member keeps its connections open and sends no response.
  void freeze(bool frozen);
  void break_watch_streams();
  /// Sends the periodic progress notifications.
  void notify_progress();

  Store& store() { return store_; }
  pb::ResponseHeader header() const;
  void respond(std::function<void()> send);

 private:
  void add_unary(const std::string& path,
                 std::function<Result<SharedBytes>(const std::string& token, ByteView)> method);
  Result<SharedBytes> range(const std::string& token, ByteView bytes);
  void flush();

  const std::uint64_t id_;
  Store& store_;
  net::IoThread& thread_;
  Clock& clock_;
  Random& random_;
  NullLogger logger_;
  std::string address_;
  std::deque<std::function<void()>> responses_;
  bool frozen_ = false;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);  ///< lets timers detect the end
  net::Server server_;  // declared last, because its handlers use the other fields
};

}  // namespace truss::proxy::model
