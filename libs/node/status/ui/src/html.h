#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace truss::ui {

/// Trusted HTML. The constructor is consteval, so it accepts only compile-time constants.
class Markup {
 public:
  // NOLINTNEXTLINE(google-explicit-constructor): string literals convert implicitly
  consteval Markup(const char* text) : text_(text) {}
  constexpr std::string_view view() const { return text_; }

 private:
  std::string_view text_;
};

/// Builds an HTML page. User-supplied data can be added only through methods that
/// ensure that it never becomes part of a tag, an attribute or an entity.
class Html {
 public:
  Html& operator<<(Markup markup) {
    out_ += markup.view();
    return *this;
  }
  Html& operator<<(const Html& part) {
    out_ += part.out_;
    return *this;
  }
  /// Appends escaped text. Invisible characters and invalid UTF-8 appear as `\x07`, and
  /// right-to-left text is isolated from its surroundings. Text longer than `most` characters ends
  /// in an ellipsis. The segments of a key keep their order from left to right.
  Html& text(std::string_view bytes, std::size_t most = 200);
  /// Appends the page's title element, which cannot contain other elements.
  Html& title(std::string_view bytes);
  /// Appends the attribute by which the script recognizes an element after a refresh. The attribute
  /// has a hash of `identity`.
  Html& key(std::string_view identity);
  /// Appends `label`, as a link if `url` is an http or https URL without special characters.
  Html& link(std::string_view url, const Html& label);
  Html& number(std::uint64_t value);
  /// Appends a number with two decimal places, for SVG coordinates.
  Html& number(double value);

  std::string take() { return std::move(out_); }

 private:
  std::string out_;
};

/// Returns one entry of a definition list.
Html pair(Markup name, const std::string& value);

}  // namespace truss::ui
