#pragma once

#include "durations.h"
#include "truss/tool/command.h"

/// Adds options whose values the functions in durations.h parse and range-check. An invalid value
/// makes the program exit with code 2.
namespace truss::peerbench {

void add_duration(tool::Command& command, const std::string& names, const std::string& help,
                  Duration* to, const std::string& shown_default = "");
void add_bytes(tool::Command& command, const std::string& names, const std::string& help,
               std::uint64_t* to, const std::string& default_text = "");
/// Adds an option for listener_url(). `to` receives the text as it was typed, because the scheme
/// depends on other options.
void add_address(tool::Command& command, const std::string& names, const std::string& help,
                 std::string* to, bool local);
void add_url(tool::Command& command, const std::string& names, const std::string& help,
             std::string* to);
void add_rate(tool::Command& command, const std::string& names, const std::string& help, double* to,
              const std::string& default_text);
void add_count(tool::Command& command, const std::string& names, const std::string& value_name,
               const std::string& help, std::uint64_t* to, Bounds bounds,
               const std::string& default_text = "");

}  // namespace truss::peerbench
