#pragma once

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <map>
#include <mutex>
#include <string>

#include "format/crypto.h"
#include "truss/archive/archiver.h"
#include "truss/client/error_kind.h"

namespace truss::archive {

/// The state that the parts of an archiver share. All arguments are borrowed. *Thread:* any.
class Context {
 public:
  Context(const Host& machine, Store& target, const ArchiverOptions& given, Monitor& observer)
      : host(machine), store(target), options(given), monitor(observer) {}

  MonoTime now() const { return host.clock.now(); }
  /// Sleeps for `time`, or until the archiver is stopped.
  void pause(Duration time) const {
    constexpr Duration kStep = std::chrono::milliseconds(50);
    for (; time > Duration(0) && !options.stop(); time -= kStep) host.wait(std::min(time, kStep));
  }
  void pause_before_retry() const {
    pause(std::min<Duration>(options.every, std::chrono::seconds(1)));
  }

  /// Returns the present on the archive's own clock, which ignores jumps of the wall clock.
  Time steady_now() const { return Time(mono_ms() + steady_offset_.load()); }
  void set_steady_now(Time time) { steady_offset_ = time.time_since_epoch() - mono_ms(); }

  /// Reads the catalog, which takes minutes in a large bucket. *Errors:* also kCanceled at a stop.
  Result<Catalog> read_catalog() const { return archive::read_catalog(store, options.stop); }

  /// Returns a digest that identifies where the archived cluster is, for ObjectHeader::site.
  std::string site() const {
    return short_digest({}, options.host_name + " " + options.from.address);
  }

  void log(const std::string& message) {
    const std::lock_guard lock(mutex_);
    options.log(false, message);
  }
  /// Logs a warning. The same warning is logged at most once a minute.
  void warn(const std::string& message) {
    monitor.on_warning(message);
    const std::lock_guard lock(mutex_);
    std::erase_if(
        logged_, [&](const auto& entry) { return now() - entry.second > std::chrono::minutes(1); });
    if (logged_.emplace(message, now()).second) options.log(true, message);
  }

  const Host& host;
  Store& store;
  const ArchiverOptions& options;
  Monitor& monitor;

 private:
  Time::duration mono_ms() const {
    return std::chrono::floor<Time::duration>(now().time_since_epoch());
  }

  std::atomic<Time::duration> steady_offset_{};
  std::mutex mutex_;
  std::map<std::string, MonoTime> logged_;
};

/// The `sys_errno` that identifies the error of vanished_archive(), which ends the archiver.
inline constexpr int kVanishedErrno = EIDRM;

inline Unexpected vanished_archive(const Store& store) {
  return fail(Code::kDataLoss,
              "the archive " + store.address() +
                  " has vanished; put the right volume or bucket in place and restart the "
                  "archiver, which begins a new archive if the destination is still empty",
              kVanishedErrno);
}

/// Returns whether a member's error suggests that the authentication settings have changed. etcd
/// reports a wrong password and a missing user name as invalid arguments.
inline bool suggests_access_change(const Error& error) {
  const client::ErrorKind kind = client::kind_of(error);
  return error.code == Code::kUnauthenticated || error.code == Code::kPermissionDenied ||
         error.code == Code::kInvalidArgument || kind == client::ErrorKind::kAuthNotEnabled ||
         kind == client::ErrorKind::kNoUser || kind == client::ErrorKind::kStaleToken ||
         kind == client::ErrorKind::kPermissionDenied;
}

/// If the segment ends with revisions after which the authentication settings were not read, gives
/// it settings that match no base backup.
inline void doubt_access(ObjectHeader& segment) {
  if (segment.access_revision < segment.revision)
    segment.access = random_bytes(2 * kShortDigestBytes);
}

/// Returns whether an error is caused by settings or permissions, so that retrying will not help.
inline bool needs_operator(const Error& error) {
  const Code code = error.code;
  return code == Code::kInvalidArgument || code == Code::kNotFound ||
         code == Code::kPermissionDenied || code == Code::kUnauthenticated ||
         code == Code::kUnimplemented || error.sys_errno == ENOTDIR;
}

}  // namespace truss::archive
