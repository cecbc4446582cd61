#pragma once

#include <algorithm>
#include <cerrno>
#include <map>
#include <mutex>
#include <string>

#include "truss/archive/archiver.h"

namespace truss::archive {

/// What the parts of an archiver share; all is borrowed. *Thread:* any.
class Context {
 public:
  Context(const Host& machine, Store& target, const ArchiverOptions& given)
      : host(machine), store(target), options(given) {}

  MonoTime now() const { return host.clock.now(); }
  /// Returns early at a stop.
  void pause(Duration time) const {
    constexpr Duration kStep = std::chrono::milliseconds(50);
    for (; time > Duration(0) && !options.stop(); time -= kStep) host.wait(std::min(time, kStep));
  }
  void pause_before_retry() const {
    pause(std::min<Duration>(options.every, std::chrono::seconds(1)));
  }

  void say(const std::string& what) {
    const std::lock_guard lock(mutex_);
    options.say(false, what);
  }
  /// The same trouble is told once a minute.
  void complain(const std::string& what) {
    const std::lock_guard lock(mutex_);
    std::erase_if(told_,
                  [&](const auto& told) { return now() - told.second > std::chrono::minutes(1); });
    if (told_.emplace(what, now()).second) options.say(true, what);
  }

  const Host& host;
  Store& store;
  const ArchiverOptions& options;

 private:
  std::mutex mutex_;
  std::map<std::string, MonoTime> told_;
};

/// Trouble that lies with settings or permissions.
inline bool needs_operator(const Error& error) {
  const Code code = error.code;
  return code == Code::kInvalidArgument || code == Code::kNotFound ||
         code == Code::kPermissionDenied || code == Code::kUnauthenticated ||
         code == Code::kUnimplemented || error.sys_errno == ENOTDIR;
}

}  // namespace truss::archive
