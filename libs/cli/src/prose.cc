#include "truss/tool/prose.h"

#include <algorithm>
#include <vector>

namespace truss::tool {
namespace {

struct ProseWord {
  std::string_view text;
  bool continues_command = false;  ///< the next word belongs to the same command
};

std::vector<ProseWord> prose_words(std::string_view line) {
  std::vector<ProseWord> words;
  bool in_command = false;
  char quote = '\0';
  std::size_t begin = 0;
  for (std::size_t at = 0; at < line.size(); ++at) {
    const char c = line[at];
    if (in_command && c == '\\' && quote != '\'') {
      ++at;
    } else if (quote != '\0') {
      if (c == '\'') quote = '\0';
    } else if (in_command && c == '\'') {
      quote = line[at - 1] == '$' ? '$' : c;  // Only $'...' has backslash escapes.
    } else if (c == '`') {
      in_command = !in_command;
    } else if (c == ' ') {
      words.push_back({line.substr(begin, at - begin), in_command});
      begin = at + 1;
    }
  }
  words.push_back({line.substr(begin), false});
  return words;
}

}  // namespace

std::string wrap_line(std::string_view line, std::size_t columns) {
  if (columns == 0 || line.size() <= columns) return std::string(line) + "\n";
  constexpr std::string_view kContinuation = " \\";
  const std::size_t indent = std::min(line.find_first_not_of(' '), line.size());
  std::string out(indent, ' ');
  std::size_t line_start = 0;
  const std::vector<ProseWord> words = prose_words(line.substr(indent));
  for (std::size_t i = 0; i < words.size(); ++i) {
    const std::size_t needed =
        1 + words[i].text.size() + (words[i].continues_command ? kContinuation.size() : 0);
    if (i > 0 && out.size() - line_start + needed > columns) {
      if (words[i - 1].continues_command) out += kContinuation;
      out += '\n';
      line_start = out.size();
      out.append(indent + 2, ' ');
    } else if (i > 0) {
      out += ' ';
    }
    out += words[i].text;
  }
  return out + "\n";
}

}  // namespace truss::tool
