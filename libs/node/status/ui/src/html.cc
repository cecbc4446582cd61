#include "html.h"

#include <cstdio>

#include "truss/common/format.h"
#include "truss/common/text.h"
#include "truss/common/visible_text.h"

namespace truss::ui {

Html& Html::text(std::string_view bytes, std::size_t most) {
  out_ += "<bdi>";
  for (std::size_t shown = 0; !bytes.empty(); ++shown) {
    if (shown == most) {
      out_ += "…";
      break;
    }
    const std::size_t length = utf8_length(bytes);
    const std::string_view character = bytes.substr(0, length == 0 ? 1 : length);
    out_ += markup_escaped(visible_text(character));
    bytes.remove_prefix(character.size());
  }
  out_ += "</bdi>";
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
