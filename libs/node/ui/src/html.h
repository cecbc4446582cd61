#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace truss::ui {

/// Markup that stands in the program: the compiler refuses anything else.
class Markup {
 public:
  // NOLINTNEXTLINE(google-explicit-constructor): literals are it
  consteval Markup(const char* text) : text_(text) {}
  constexpr std::string_view view() const { return text_; }

 private:
  std::string_view text_;
};

/// A page in the making. Text from outside comes in by text() and link() alone, which leave no way
/// to be markup: not in a tag, an attribute or an entity.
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
  /// Bytes that nobody would see, or that are no UTF-8, as `\x07`; writing from right to left stays
  /// in its place; beyond `most` characters an ellipsis.
  Html& text(std::string_view bytes, std::size_t most = 200);
  /// `label`, as a link if `url` is a plain one of http or https.
  Html& link(std::string_view url, const Html& label);
  Html& number(std::uint64_t value);
  /// With two digits behind the point: for coordinates.
  Html& number(double value);

  std::string take() { return std::move(out_); }

 private:
  std::string out_;
};

}  // namespace truss::ui
