#include "typed_options.h"

#include "listener_url.h"
#include "truss/common/log_text.h"

namespace truss::peerbench {

void add_duration(tool::Command& command, const std::string& names, const std::string& help,
                  Duration* to, const std::string& shown_default) {
  command.parsed(
      names, "TIME", help,
      [to, names](const std::string& text) -> Result<> {
        // In every tool, a --duration without a unit means seconds.
        const bool seconds =
            names == "--duration" && text.find_first_not_of("0123456789.") == std::string::npos;
        TRUSS_ASSIGN(*to, parse_duration(seconds ? text + "s" : text));
        return {};
      },
      shown_default.empty() ? duration_text(*to) : shown_default);
}

void add_bytes(tool::Command& command, const std::string& names, const std::string& help,
               std::uint64_t* to, const std::string& default_text) {
  command.parsed(
      names, "SIZE", help,
      [to](const std::string& text) -> Result<> {
        TRUSS_ASSIGN(*to, parse_bytes(text));
        return {};
      },
      *to == 0 || !default_text.empty() ? default_text : binary_size_text(*to));
}

void add_address(tool::Command& command, const std::string& names, const std::string& help,
                 std::string* to, bool local) {
  command.parsed(names, "HOST[:PORT]", help, [to, local](const std::string& text) -> Result<> {
    TRUSS_TRY(listener_url(text, false, local));
    *to = text;
    return {};
  });
}

void add_url(tool::Command& command, const std::string& names, const std::string& help,
             std::string* to) {
  command.parsed(names, "URL", help, [to](const std::string& text) -> Result<> {
    TRUSS_ASSIGN(*to, parse_url(text));
    return {};
  });
}

void add_rate(tool::Command& command, const std::string& names, const std::string& help, double* to,
              const std::string& default_text) {
  command.parsed(
      names, "NUMBER", help,
      [to](const std::string& text) -> Result<> {
        TRUSS_ASSIGN(*to, parse_rate(text));
        return {};
      },
      default_text);
}

void add_count(tool::Command& command, const std::string& names, const std::string& value_name,
               const std::string& help, std::uint64_t* to, Bounds bounds,
               const std::string& default_text) {
  command.parsed(
      names, value_name, help,
      [to, bounds](const std::string& text) -> Result<> {
        TRUSS_ASSIGN(*to, parse_count(text, bounds));
        return {};
      },
      default_text.empty() ? std::to_string(*to) : default_text);
}

}  // namespace truss::peerbench
