#pragma once

#include <cstddef>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "truss/cluster/member.h"
#include "truss/common/log.h"

namespace truss::server {

/// Adds the members' names to every log line that contains their IDs, and passes the line on. The
/// code that logs therefore needs to know only the IDs. The message and the fields stay unchanged.
///
/// - A field that holds an ID is followed by the name: `peer-id` by `peer-name`, `to` by `to-name`.
/// - A list of IDs is followed by a list of names: `voter-ids` by `voter-names`.
/// - IDs that occur only inside a text are listed in `member-names`, each as `ID=NAME`.
///
/// Thread: any.
class NamingLogger final : public Logger {
 public:
  /// Removed members are remembered too, up to this total.
  static constexpr std::size_t kMaxNames = 256;

  /// `next` must outlive this object.
  explicit NamingLogger(Logger& next) : next_(next) {}

  /// Records the member's name. Until a member has a name, its first peer URL stands in for it.
  void learn(const cluster::Member& member);

  bool enabled(LogLevel level) const override { return next_.enabled(level); }
  void write(LogLevel level, std::string_view message, std::span<const LogField> fields,
             LogCaller by) override;

 private:
  struct Name {
    std::string id;
    std::string name;
    bool published = false;  ///< false if `name` is a peer URL
  };
  class Line;

  Logger& next_;
  std::mutex mutex_;         // guards the names
  std::vector<Name> names_;  // the most recently recorded one is last
};

}  // namespace truss::server
