#include "html.h"

#include <algorithm>
#include <cstdio>
#include <functional>

#include "truss/common/format.h"
#include "truss/common/text.h"
#include "truss/common/visible_text.h"

namespace truss::ui {
namespace {

std::string visible_start(std::string_view bytes, std::size_t characters) {
  std::size_t end = 0;
  for (; characters > 0 && end < bytes.size(); --characters)
    end += std::max<std::size_t>(utf8_length(bytes.substr(end)), 1);
  return visible_text(bytes.substr(0, end)) + (end < bytes.size() ? "…" : "");
}

/// Escapes `text`, and isolates each segment that might be right-to-left. Otherwise a browser would
/// show adjacent right-to-left segments of a key in reverse order.
std::string isolated_segments(std::string_view text) {
  constexpr std::string_view kSeparators = "/:";
  if (text.find_first_of(kSeparators) == std::string_view::npos) return markup_escaped(text);
  std::string out;
  while (!text.empty()) {
    const std::string_view segment =
        text.substr(0, std::max<std::size_t>(text.find_first_of(kSeparators), 1));
    const bool ascii = std::ranges::all_of(segment, [](unsigned char c) { return c < 0x80; });
    out += ascii ? markup_escaped(segment) : "<bdi>" + markup_escaped(segment) + "</bdi>";
    text.remove_prefix(segment.size());
  }
  return out;
}

}  // namespace

Html& Html::text(std::string_view bytes, std::size_t most) {
  out_ += "<bdi>" + isolated_segments(visible_start(bytes, most)) + "</bdi>";
  return *this;
}

Html& Html::title(std::string_view bytes) {
  out_ += "<title>" + markup_escaped(visible_text(bytes)) + "</title>";
  return *this;
}

Html& Html::key(std::string_view identity) {
  out_ += " data-key=" + std::to_string(std::hash<std::string_view>()(identity));
  return *this;
}

Html& Html::link(std::string_view url, const Html& label) {
  constexpr std::string_view kHarmless =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.:/[]";
  const bool web = url.starts_with("http://") || url.starts_with("https://");
  if (!web || url.find_first_not_of(kHarmless) != std::string_view::npos) return *this << label;
  out_.append("<a href=\"").append(url).append("\">");
  return *this << label << "</a>";
}

Html& Html::number(std::uint64_t value) {
  out_ += std::to_string(value);
  return *this;
}

Html& Html::number(double value) {
  char text[32];
  std::snprintf(text, sizeof text, "%.2f", value);
  out_ += text;
  return *this;
}

Html pair(Markup name, const std::string& value) {
  Html out;
  out << "<dt>" << name << "</dt><dd>";
  return out.text(value) << "</dd>";
}

}  // namespace truss::ui
