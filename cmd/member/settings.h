#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "flag_table.h"
#include "truss/common/error.h"

namespace truss::member {

/// How the program should end instead of starting a member.
struct Exit {
  int code = 0;
  std::string out;  ///< for stdout
  std::string err;  ///< for stderr
  /// The same settings may work later, for example when a volume has been mounted.
  bool retryable = false;
};

/// Code 1 and `member: ` with the error.
Exit refusal(const Error& error);
/// Prints the output of `exit`, and returns its exit code.
int leave(const Exit& exit);

/// Something to log once the logger is up.
struct Warning {
  std::string message;
  std::string key;
  std::string value;
};

/// The text of every flag that was given, wherever it came from, checked against its type.
class Settings {
 public:
  /// Errors: kInvalidArgument with Go's words, without naming the flag: `parse error`.
  static Result<> check(const Flag& flag, std::string_view text);
  void set(std::string_view name, std::string text);
  /// Sets a list whose items may contain commas.
  void set_list(std::string_view name, std::vector<std::string> items);
  void forget(const std::string& name);

  bool given(std::string_view name) const { return given_.find(name) != given_.end(); }
  const std::map<std::string, std::string, std::less<>>& all() const { return given_; }

  /// The given text, or the default. Each takes a name of the table, and optionally the name it had
  /// as an experimental flag, used if only that was given.
  std::string text(std::string_view name, std::string_view old_name = {}) const;
  bool flag(std::string_view name, std::string_view old_name = {}) const;
  std::int64_t integer(std::string_view name, std::string_view old_name = {}) const;
  std::uint64_t number(std::string_view name, std::string_view old_name = {}) const;
  /// Likewise, and what is beyond 2^32 - 1 becomes that.
  std::uint32_t number32(std::string_view name) const;
  /// Nanoseconds.
  std::int64_t duration(std::string_view name, std::string_view old_name = {}) const;
  /// The items of set_list(), or else the comma-separated text; empty text is an empty list.
  std::vector<std::string> list(std::string_view name) const;

  std::vector<Warning> warnings;
  bool from_file = false;    ///< a config file, for which etcd's rules are sometimes others
  std::string default_host;  ///< address by which others reach this machine; empty: unknown
  std::set<std::string, std::less<>> on_command_line;  ///< names; the others are variables or keys
  // What only a config file can say.
  std::vector<std::string> client_common_names;
  std::string discovery_server_name;

 private:
  std::map<std::string, std::string, std::less<>> given_;
  std::map<std::string, std::vector<std::string>, std::less<>> lists_;
};

/// Returns whether two texts give the flag the same value, as `1s` and `1000ms` do.
bool same_value(const Flag& flag, std::string_view one, std::string_view other);

/// Returns whether only releases before `level` know the flag. etcd ignores the variable and the
/// config key of such a flag, whatever they contain.
bool is_obsolete(const Flag& flag, std::optional<server::CompatLevel> level);
/// Returns the warning for such a variable or key, whose name is `written`.
Warning obsolete_warning(const Flag& flag, const std::string& written);

/// Makes of the settings what etcd makes of them before it uses any: URLs get one spelling,
/// experimental flags go over to their grown names, zero becomes the default where it stands for
/// that, and what belongs to a feature that isn't in use is passed over with a warning. Errors:
/// etcd's refusals of flags that exclude each other.
Result<> settle(Settings& settings);

/// A value that can't be: kInvalidArgument.
Unexpected refused(std::string text);
/// Of lines `NAME=value`; empty if the variable isn't set.
std::string variable_value(const std::vector<std::string>& environment, const std::string& name);

}  // namespace truss::member
