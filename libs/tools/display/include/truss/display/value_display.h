#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "truss/common/error.h"
#include "truss/tool/values.h"

/// Shows the values that clients have stored, in the same way in all tools.
namespace truss::display {

class Descriptors;
/// Parses the output of `protoc --include_imports -o FILE`. Errors: kInvalidArgument.
Result<std::shared_ptr<const Descriptors>> parse_descriptors(ByteView bytes);

/// Returns whether Kubernetes has encrypted the value.
bool is_encrypted(ByteView value);

enum class Quotes : bool { kNo, kYes };

/// How a command shows values. The default prints bytes, as scripts expect. No function fails on a
/// malformed value, and all text is safe to print on a terminal. Thread: one.
struct ValueDisplay {
  tool::Values values = tool::Values::kShown;  ///< With kHidden, nothing is decoded.
  bool readable = false;  ///< Summaries replace the bytes of Kubernetes objects.
  bool objects = false;   ///< All fields are shown, including the contents of Secrets.
  bool changes = false;   ///< The changed fields are listed.
  bool one_line = false;  ///< for the cells of a table
  std::shared_ptr<const Descriptors> descriptors{};
  /// Is called with the API version and kind of each object whose fields are shown by number.
  std::function<void(const std::string& type)> on_numbered{};

  /// Returns one line: the summary, the escaped bytes or, if the value is hidden, its length.
  std::string text(ByteView key, ByteView value, Quotes quotes = Quotes::kNo) const;
  /// Returns the kind and name or the encryption key, or an empty string if there is no summary.
  std::string title(ByteView key, ByteView value) const;

  // The next two functions return text to append to the value's line, without a final newline.
  // The text is empty unless `objects` or `changes`, respectively, is set.
  std::string object_text(ByteView key, ByteView value) const;
  /// `before` is nullopt if the previous value is not known.
  std::string changes_text(ByteView key, std::optional<ByteView> before, ByteView after) const;

  /// Adds the summary `kubernetes` to an open JSON object and, with `objects`, the field `object`.
  void write_decoded(JsonWriter& json, ByteView key, ByteView value) const;
  /// With `changes`, adds the list `changes`, and `changesNote` if it is empty or incomplete.
  void write_changes(JsonWriter& json, ByteView key, std::optional<ByteView> before,
                     ByteView after) const;
};

}  // namespace truss::display
