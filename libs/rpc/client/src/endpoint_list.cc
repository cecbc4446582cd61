#include "endpoint_list.h"

#include <algorithm>
#include <string_view>

namespace truss::client {
namespace {

std::string_view without_spaces(std::string_view item) {
  constexpr std::string_view kSpaces = " \t\r\n";
  item.remove_prefix(std::min(item.find_first_not_of(kSpaces), item.size()));
  return item.substr(0, item.find_last_not_of(kSpaces) + 1);
}

bool names_socket(std::string_view item) {
  return item.starts_with("unix:") || item.starts_with("unixs:");
}

/// Returns whether the comma between these two items is part of one endpoint.
bool belong_together(std::string_view before, std::string_view after) {
  if (names_socket(after) || after.find("://") != after.npos) return false;
  return after.find('@') != after.npos || (names_socket(before) && after.find(':') == after.npos);
}

std::vector<std::string> split_list(std::string_view list) {
  std::vector<std::string> items;
  for (std::size_t start = 0; start < list.size();) {
    const std::string_view raw = list.substr(start, list.find(',', start) - start);
    start += raw.size() + 1;
    const std::string_view item = without_spaces(raw);
    if (!items.empty() && belong_together(items.back(), item)) {
      items.back().append(",").append(raw);
    } else if (!item.empty()) {
      items.emplace_back(item);
    }
  }
  return items;
}

}  // namespace

std::vector<std::string> split_endpoints(const std::vector<std::string>& lists) {
  std::vector<std::string> endpoints;
  for (const std::string& list : lists) {
    std::vector<std::string> items = split_list(list);
    if (items.empty() || list.find(',') == list.npos) items = {list};
    endpoints.insert(endpoints.end(), items.begin(), items.end());
  }
  return endpoints;
}

}  // namespace truss::client
