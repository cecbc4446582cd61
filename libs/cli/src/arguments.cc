#include "truss/tool/arguments.h"

#include <algorithm>
#include <string_view>

namespace truss::tool {
namespace {

/// Overwrites `secret`, which is a part of `word`.
void hide(char* word, std::string_view secret) {
  std::fill_n(word + (secret.data() - word), secret.size(), '*');
}

/// Returns the text after the first `separator`, which is empty if there is none.
std::string_view text_after(std::string_view text, std::string_view separator) {
  const std::size_t at = text.find(separator);
  return text.substr(at == std::string_view::npos ? text.size() : at + separator.size());
}

/// Overwrites the secret in each `SCHEME://NAME:PASSWORD@HOST` and `SCHEME://TOKEN@HOST`. Users do
/// not always escape a password, so it extends to the last `@` before the next URL.
void hide_in_urls(char* word) {
  for (auto rest = text_after(word, "://"); !rest.empty(); rest = text_after(rest, "://")) {
    const std::string_view url = rest.substr(0, rest.find("://"));
    if (url.find('@') == std::string_view::npos) continue;
    const std::string_view user = url.substr(0, url.rfind('@'));
    if (user.find('/') < user.find(':')) continue;  // The `@` is in the path.
    hide(word, user.find(':') == std::string_view::npos ? user : text_after(user, ":"));
  }
}

/// Returns the secret part of a flag's value. The member also accepts flags with a single dash.
std::string_view secret_in(std::string_view flag, std::string_view value) {
  if (flag.starts_with('-')) {
    if (flag.ends_with("-password") || flag.ends_with("-discovery-token")) return value;
    if (flag.ends_with("-user")) return text_after(value, ":");
    // The path of a v2 discovery URL is the token.
    if (flag.ends_with("-discovery")) return text_after(text_after(value, "://"), "/");
  }
  return value.substr(value.size());
}

}  // namespace

std::vector<std::string> take_arguments(std::span<char*> argv) {
  if (argv.empty()) return {};
  std::vector<std::string> words(argv.begin() + 1, argv.end());
  for (std::size_t i = 0; i < words.size(); ++i) {
    char* const word = argv[i + 1];
    const std::string_view text = word;
    hide_in_urls(word);
    hide(word, secret_in(text.substr(0, text.find('=')), text_after(text, "=")));
    if (i > 0 && words[i - 1].find('=') == std::string::npos)
      hide(word, secret_in(words[i - 1], text));
  }
  return words;
}

}  // namespace truss::tool
