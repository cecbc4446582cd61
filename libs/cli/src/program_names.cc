#include "truss/tool/program_names.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <climits>
#include <cstdlib>

#include "path_search.h"
#include "truss/common/file_system.h"
#include "truss/tool/next.h"

namespace truss::tool {
namespace {

constexpr std::array<std::string_view, 2> kNamesOfOtherPackages{"snapctl", "boltctl"};

/// Renames each program whose name follows one of `openers` and precedes whitespace.
std::string rename_programs(const ProgramNames& names, std::string text, std::string_view openers,
                            bool also_at_start) {
  for (const std::string_view name : kNamesOfOtherPackages) {
    for (std::size_t at = 0; (at = text.find(name, at)) != std::string::npos;) {
      const bool starts =
          at == 0 ? also_at_start : openers.find(text[at - 1]) != std::string_view::npos;
      const char after = text[at + name.size()];
      std::string word(name);
      if (starts && (after == ' ' || after == '\n')) word = command_line({names.command(word)});
      text.replace(at, name.size(), word);
      at += word.size();
    }
  }
  return text;
}

}  // namespace

std::string ProgramNames::command(const std::string& name) const {
  if (search_path.empty() || std::ranges::count(kNamesOfOtherPackages, name) == 0) return name;
  const std::string long_name = "truss-" + name;
  const bool long_name_works = !first_program(search_path, long_name).empty();
  const std::string found = first_program(search_path, name);
  if (found.empty()) return long_name_works ? long_name : name;

  // A user may have copied only the short name out of a tarball, but not to where packages install.
  std::string own = join_path(own_directory, long_name);
  if (program_size(own) == 0 && !own_directory.ends_with("/usr/bin"))
    own = join_path(own_directory, name);
  // Sizes are compared instead of inodes, because the short name in a tarball is a copy.
  const off_t size = program_size(found);
  if (size == program_size(own) || size == program_size(join_path(parent_path(found), long_name)))
    return name;
  return long_name_works || program_size(own) == 0 ? long_name : own;
}

std::string ProgramNames::in_text(std::string_view text) const {
  return rename_programs(*this, std::string(text), "` \n(", /*also_at_start=*/true);
}

std::string ProgramNames::in_message(std::string_view message) const {
  return rename_programs(*this, std::string(message), "`", /*also_at_start=*/false);
}

ProgramNames system_program_names() {
  std::array<char, PATH_MAX> program{};
  const bool known = ::readlink("/proc/self/exe", program.data(), program.size() - 1) > 0;
  const char* const path = std::getenv("PATH");
  return {known ? parent_path(program.data()) : "/usr/bin", path != nullptr ? path : "/usr/bin"};
}

ProgramNames& program_names() {
  static ProgramNames names;
  return names;
}

}  // namespace truss::tool
