#include "http/redirect.h"

#include <algorithm>
#include <vector>

#include "truss/common/format.h"
#include "truss/common/percent_encode.h"
#include "truss/net/http_text.h"

namespace truss::net {

std::string clean_path(std::string_view path) {
  std::vector<std::string_view> kept;
  std::string_view rest = path;
  while (!rest.empty()) {
    const std::string_view element = rest.substr(0, rest.find('/'));
    rest.remove_prefix(std::min(rest.size(), element.size() + 1));
    if (element == ".." && !kept.empty()) kept.pop_back();
    if (!element.empty() && element != "." && element != "..") kept.push_back(element);
  }
  std::string out;
  for (const std::string_view element : kept) out.append("/").append(element);
  if (path.ends_with('/') || out.empty()) out += '/';
  return out;
}

std::string location_of(std::string_view path, std::string_view query) {
  std::string out = percent_encode(path, alphanumeric_or("-_.~$&+,/:;=@"));
  if (!query.empty()) out.append("?").append(query);
  return out;
}

std::string moved_page(std::string_view location, int status) {
  return "<a href=\"" + markup_escaped(location) + "\">" + std::string(reason_of(status)) +
         "</a>.\n\n";
}

}  // namespace truss::net
