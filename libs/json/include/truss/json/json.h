#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "truss/common/bytes.h"
#include "truss/common/error.h"

namespace truss {

/// A value in a parsed JSON document, or an absent value. It keeps the document alive. An accessor
/// for another type returns an absent, empty or nullopt result. Thread: any.
class Json {
 public:
  struct SyntaxError {
    std::size_t offset = 0;
    const char* reason = "";
  };
  struct Limits {
    std::size_t depth;   ///< nested objects and arrays
    std::size_t values;  ///< in the document
    std::size_t items;   ///< in one object or array
  };

  /// Parses without recursion. Returns an absent value if the text is malformed.
  static Json parse(ByteView text, SyntaxError* error = nullptr);
  /// Also returns an absent value beyond the limits, which it checks before it builds a document.
  static Json parse_within(ByteView text, Limits limits, SyntaxError* error = nullptr);
  /// Parses an HTTP body. Errors: kInvalidArgument if it is malformed or too large.
  static Result<Json> parse_body(ByteView text, std::size_t limit_bytes);
  /// Parses a stored object that `what` names. Errors: kCorruption.
  static Result<Json> parse_record(ByteView text, const std::string& what);

  bool exists() const { return value_ != nullptr; }
  bool is_null() const;  ///< also true if the value is absent
  bool is_object() const;
  bool is_array() const;

  /// Returns the first field with this name.
  Json operator[](const char* name) const;
  std::vector<std::pair<ByteView, Json>> fields() const;
  std::vector<Json> items() const;

  std::optional<std::string> text() const;
  std::optional<bool> flag() const;
  std::optional<std::int64_t> int64() const;
  std::optional<std::uint64_t> uint64() const;
  std::optional<double> number() const;

  /// Decodes like Go's encoding/json: null leaves `out` unchanged, and invalid UTF-8 becomes
  /// U+FFFD. Returns false if the value has another type.
  bool read(std::string& out) const;
  bool read(bool& out) const { return assign(flag(), out); }
  bool read(std::uint64_t& out) const { return assign(uint64(), out); }
  template <class T>
  bool read(std::vector<T>& out) const {
    for (const Json& item : items()) {
      if (item.is_null() || !item.read(out.emplace_back())) return false;
    }
    return is_array() || is_null();
  }

 private:
  template <class T>
  bool assign(std::optional<T> from, T& out) const {
    if (from) out = *from;
    return from || is_null();
  }
  Json child(const void* value) const;

  std::shared_ptr<const void> value_;
};

}  // namespace truss
