#include "entry_output.h"

#include <algorithm>
#include <ostream>
#include <utility>

#include "session.h"

namespace truss::walctl {
namespace {

constexpr std::size_t kHeldBytes = 64 << 10;

// The WAL often lacks the commit index of its last entries, although clients saw them succeed.
constexpr const char* kCommitUnknown = "(not known to be committed)";

/// Returns where the first line of `text` ends, if it may have `width` bytes. The best place is
/// between the parts of a request, and the worst is inside a key.
std::size_t line_end(std::string_view text, std::size_t width) {
  if (text.size() <= width) return text.size();
  std::size_t end = 0;
  for (const std::string_view part : {" (", " then {", " else {", " and ", " -> ", " lease "}) {
    if (const std::size_t at = text.rfind(part, width); at != std::string_view::npos)
      end = std::max(end, at);
  }
  if (end > width / 3) return end;
  end = text.rfind(' ', width);
  if (end != std::string_view::npos && end > width / 3) return end;
  end = text.rfind('/', width - 1);
  if (end != std::string_view::npos && end > width / 3) return end + 1;
  const auto continues_character = [](char c) { return (c & 0xC0) == 0x80; };
  for (end = width; end > 1 && continues_character(text[end]);) --end;
  return end;
}

/// Appends `text` to `head`, and indents its further lines by the length of `head`.
std::string hanging_lines(std::string head, std::string_view text, std::size_t columns) {
  constexpr std::size_t kMinWidth = 20;
  const std::size_t indent = head.size();
  const std::size_t width = std::max(columns, indent + kMinWidth) - indent;
  for (;;) {
    const std::size_t end = line_end(text, width);
    head += text.substr(0, end);
    text.remove_prefix(end);
    if (text.starts_with(' ')) text.remove_prefix(1);
    if (text.empty()) return head;
    head.append("\n").append(indent, ' ');
  }
}

/// Returns a cell that is aligned to the right, followed by the gap to the next column.
std::string cell_under(std::string_view title, const std::string& text) {
  return std::string(title.size() - std::min(title.size(), text.size()), ' ') + text + "  ";
}

void write_touch(tool::JsonWriter& json, const waltool::Touch& touch,
                 const display::ValueDisplay& shown) {
  json.begin_object().field("operation", waltool::operation_name(touch.kind));
  json.bytes("key", touch.key);
  if (!touch.range_end.empty()) json.bytes("rangeEnd", touch.range_end);
  if (touch.kind == waltool::OperationKind::kPut)
    tool::write_value(json, "value", touch.value, shown.values);
  json.field_if_set("ignoreValue", touch.keeps_value);
  if (touch.lease != 0) json.field("lease", touch.lease);
  if (touch.kind == waltool::OperationKind::kPut) shown.write_decoded(json, touch.key, touch.value);
  json.end_object();
}

std::string revision_text(const Effect& effect) {
  return effect.revision == 0 ? "-" : std::to_string(effect.revision);
}

std::vector<tool::Column> columns(const EntryForm& form) {
  std::vector<tool::Column> out = {{"TERM", "term"},
                                   {"INDEX", "index"},
                                   {"TYPE", "type"},
                                   {"COMMITTED", "committed"},
                                   {"OPERATION", "text"}};
  if (form.effects) {
    out.push_back({"REVISION", "revision"});
    out.push_back({"VALUE", "value"});
    out.push_back({"USER", "user"});
  }
  if (!form.decoded) return out;
  out.push_back({"DECODER STATUS", "decoderStatus"});
  out.push_back({"DECODED DATA", "decodedData"});
  return out;
}

}  // namespace

EntryOutput::EntryOutput(tool::Format format, std::ostream& out,
                         waltool::ReadableRequests& requests, const EntryForm& form)
    : format_(format),
      out_(out),
      requests_(requests),
      shown_(requests.shown()),
      form_(form),
      table_(out, columns(form), tool::Format::kTable) {}

std::string EntryOutput::text_of(const waltool::LogEntry& entry,
                                 const waltool::Operation& op) const {
  // The one text in words that has a value in it.
  const bool telling =
      op.kind == waltool::OperationKind::kRequest && shown_.values == tool::Values::kHidden;
  const bool fields = entry.type == raft::EntryType::kNormal && (form_.fields || telling);
  if (fields) return waltool::fields_text(entry.data, shown_.values);
  if (format_ == tool::Format::kJson) return op.text;
  if (!op.detail.empty())
    return op.text + " " + op.detail + (op.user.empty() ? "" : " by " + truss::quoted(op.user));
  if (!shown_.readable) return op.text;
  return requests_.text(entry).value_or(op.text);
}

std::string EntryOutput::details(const waltool::Operation& operation, const Effect* effect) const {
  std::string out;
  if (effect && effect->after)
    out = shown_.changes_text(effect->key, effect->before, *effect->after);
  for (const waltool::Touch& touch : operation.touches) {
    const auto is_below = [&](const std::string& prefix) { return touch.key.starts_with(prefix); };
    const bool requested =
        effect ? touch.key == effect->key : std::ranges::any_of(form_.prefixes, is_below);
    if (touch.kind == waltool::OperationKind::kPut && requested)
      out += shown_.object_text(touch.key, touch.value);
  }
  return out;
}

void EntryOutput::add_json(const waltool::LogEntry& entry, const waltool::Operation& op,
                           const Decoded* decoded, const Effect* effect) {
  const bool normal = entry.type == raft::EntryType::kNormal;
  tool::JsonWriter json(held_);
  json.begin_object().field("term", entry.term.value()).field("index", entry.index.value());
  json.field("type", normal ? "norm" : "conf");
  if (!form_.live) json.field("committed", requests_.is_committed(entry));
  json.field("operation", op.name);
  if (op.id != 0) json.field("id", op.id);
  if (!op.user.empty()) json.field("user", op.user);
  json.field("text", text_of(entry, op)).field("bytes", entry.data.size());
  if (!op.detail.empty()) json.field("detail", op.detail);
  if (!op.touches.empty()) json.key("keys").begin_array();
  for (const waltool::Touch& touch : op.touches) write_touch(json, touch, shown_);
  if (!op.touches.empty()) json.end_array();
  if (form_.fields && normal) waltool::write_fields(json.key("fields"), entry.data, shown_.values);
  if (effect && effect->revision != 0) json.field("revision", effect->revision);
  if (decoded) json.field("decoderStatus", decoded->status).field("decodedData", decoded->data);
  if (op.kind == waltool::OperationKind::kTxn) requests_.write(json, entry);
  if (effect && effect->after)
    shown_.write_changes(json, effect->key, effect->before, *effect->after);
  json.end_object();
  held_ += '\n';
}

void EntryOutput::add_for_terminal(const waltool::LogEntry& entry, const waltool::Operation& op) {
  const std::string index_title = "LOG INDEX";
  const std::string revision_title = "REVISION";
  std::string titles = index_title + "  ";
  std::string head = cell_under(index_title, std::to_string(entry.index.value()));
  if (form_.revisions != nullptr) {
    const auto found = form_.revisions->find(entry.index);
    const bool known = found != form_.revisions->end() && found->second.revision != 0;
    titles += revision_title + "  ";
    head += cell_under(revision_title, known ? std::to_string(found->second.revision) : "-");
  }
  if (!std::exchange(has_titles_, true)) held_ += titles + "OPERATION\n";
  std::string text = text_of(entry, op);
  if (!form_.live && !requests_.is_committed(entry)) text.append(" ").append(kCommitUnknown);
  held_ += hanging_lines(std::move(head), text, form_.terminal_columns);
  held_.append(details(op, nullptr)).append("\n");
}

void EntryOutput::add(const waltool::LogEntry& entry, const waltool::Operation& op,
                      const Decoded* decoded, const Effect* effect) {
  empty_ = false;
  const char* type = entry.type == raft::EntryType::kNormal ? "norm" : "conf";
  if (format_ == tool::Format::kJson) {
    add_json(entry, op, decoded, effect);
  } else if (format_ == tool::Format::kTable) {
    const std::string text = text_of(entry, op);
    std::vector<tool::Cell> row = {entry.term.value(), entry.index.value(), std::string(type),
                                   requests_.is_committed(entry), text + details(op, effect)};
    if (effect)
      row.insert(row.end(), {revision_text(*effect), effect->value, tool::printable(op.user)});
    if (decoded) row.insert(row.end(), {decoded->status, decoded->data});
    table_.add(std::move(row));
  } else if (form_.terminal_columns > 0) {
    add_for_terminal(entry, op);
  } else {
    held_ += std::to_string(entry.term.value()) + "\t" + std::to_string(entry.index.value()) +
             "\t" + type + "\t" + text_of(entry, op);
    if (!form_.live && !requests_.is_committed(entry)) held_.append("\t").append(kCommitUnknown);
    if (effect) held_ += "\trevision " + revision_text(*effect);
    if (effect && !effect->value.empty()) held_ += "\t" + effect->value;
    if (effect && !op.user.empty()) held_ += "\tuser " + tool::printable(op.user);
    if (decoded) held_ += "\t" + decoded->status + "\t" + decoded->data;
    held_.append(details(op, effect)).append("\n");
  }
  if (held_.size() >= kHeldBytes) flush();
}

void EntryOutput::flush() {
  out_ << held_;
  out_.flush();
  held_.clear();
}

void EntryOutput::finish() {
  flush();
  if (format_ == tool::Format::kTable) table_.finish();
}

}  // namespace truss::walctl
