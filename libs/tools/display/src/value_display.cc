#include "truss/display/value_display.h"

#include "field_changes.h"
#include "kubernetes.h"
#include "summary.h"

namespace truss::display {
namespace {

using Encoding = StoredValue::Encoding;

bool is_redacted(const ValueDisplay& display) { return display.values == tool::Values::kHidden; }

Node all_fields(const ValueDisplay& display, const StoredValue& stored, ByteView value) {
  DecodedObject object = decode_object(stored, value, display.descriptors.get());
  if (object.numbered && display.on_numbered)
    display.on_numbered(stored.header["apiVersion"].text + " " + stored.header["kind"].text);
  return std::move(object.fields);
}

FieldChanges find_changes(const ValueDisplay& display, ByteView key, std::optional<ByteView> before,
                          ByteView after) {
  if (!before) return {.note = "the previous value is not available"};
  if (*before == after) return {.note = "the value is unchanged"};
  if (is_encrypted(*before) || is_encrypted(after))
    return {.note = "the fields cannot be compared, because a value is encrypted"};
  const StoredValue a = identify(key, *before);
  const StoredValue b = identify(key, after);
  const bool secret = a.secret || b.secret;
  const Node old_fields = all_fields(display, a, *before);
  const Node new_fields = all_fields(display, b, after);
  const bool typed = a.encoding != Encoding::kOther && b.encoding != Encoding::kOther;
  if (!old_fields.exists() || !new_fields.exists() || (secret && !typed))
    return {.note = "the fields cannot be compared, because a value is not a decodable object"};
  FieldChanges out = compare_fields(old_fields, new_fields, secret);
  if (out.list.empty()) out.note = "the bytes differ, but no field does";
  return out;
}

}  // namespace

std::string ValueDisplay::text(ByteView key, ByteView value, Quotes quotes) const {
  if (is_redacted(*this)) return tool::hidden_value(value);
  if (readable) {
    const StoredValue stored = identify(key, value);
    if (stored.encoding != Encoding::kOther) return summary_line(summarize(stored), value.size());
    if (stored.secret && !objects && !value.empty())
      return tool::hidden_value(value) +
             " (hidden, because it may be a Secret that is not encrypted; --pretty=false prints "
             "it)";
  }
  return quotes == Quotes::kYes ? truss::quoted(value) : printable(value);
}

std::string ValueDisplay::title(ByteView key, ByteView value) const {
  if (!readable || is_redacted(*this)) return {};
  const StoredValue stored = identify(key, value);
  return stored.encoding == Encoding::kOther ? "" : summary_title(summarize(stored));
}

std::string ValueDisplay::object_text(ByteView key, ByteView value) const {
  if (!objects || is_redacted(*this)) return {};
  const StoredValue stored = identify(key, value);
  const Node fields = all_fields(*this, stored, value);
  std::string out = one_line ? "; " : "\n    ";
  if (!fields.exists()) {
    return stored.encoding == Encoding::kProtobuf
               ? out + "(malformed or too large) " + truss::quoted(value)
               : "";
  }
  if (one_line) return out + inline_text(fields);
  out.clear();
  append_lines(out, fields, 4);
  return out;
}

std::string ValueDisplay::changes_text(ByteView key, std::optional<ByteView> before,
                                       ByteView after) const {
  if (!changes || is_redacted(*this)) return {};
  const FieldChanges found = find_changes(*this, key, before, after);
  const std::string separator = one_line ? "; " : "\n    ";
  std::string out;
  for (const FieldChange& change : found.list) out += separator + change_text(change);
  return found.note.empty() ? out : out + separator + "(" + found.note + ")";
}

void ValueDisplay::write_decoded(JsonWriter& json, ByteView key, ByteView value) const {
  if (is_redacted(*this)) return;
  const StoredValue stored = identify(key, value);
  if (stored.encoding != Encoding::kOther) write_node(json.key("kubernetes"), summarize(stored));
  if (objects) write_node(json.key("object"), all_fields(*this, stored, value));
}

void ValueDisplay::write_changes(JsonWriter& json, ByteView key, std::optional<ByteView> before,
                                 ByteView after) const {
  if (!changes || is_redacted(*this)) return;
  const FieldChanges found = find_changes(*this, key, before, after);
  json.key("changes").begin_array();
  for (const FieldChange& change : found.list) {
    json.begin_object().field("path", change.path).field("kind", change.verb);
    if (change.before.exists()) write_node(json.key("before"), change.before);
    if (change.after.exists()) write_node(json.key("after"), change.after);
    json.field_if_set("note", change.note).end_object();
  }
  json.end_array().field_if_set("changesNote", found.note);
}

}  // namespace truss::display
