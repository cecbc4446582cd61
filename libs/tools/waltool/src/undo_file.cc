#include "undo_file.h"

#include "truss/common/base64.h"
#include "truss/common/crc32c.h"
#include "truss/common/format.h"
#include "truss/common/join.h"
#include "truss/common/parse_number.h"

namespace truss::waltool {
namespace {

constexpr ByteView kFirstLine = "truss-remember 1\n";

std::string bytes(ByteView value) { return value.empty() ? "-" : base64_encode(value); }

Unexpected damaged(const std::string& what) {
  return fail(Code::kCorruption, "the undo file is corrupt: " + what);
}

Result<> take_line(ByteView line, UndoFile& out) {
  std::vector<std::string> words = split(line, ' ');
  words.resize(3);
  Result<> status;  // the first error
  const auto number = [&](std::size_t n, int base) {
    const auto value = parse_number<std::uint64_t>(words[n], base);
    if (!value && status)
      status = damaged("invalid number " + truss::quoted(words[n].substr(0, 40)));
    return value.value_or(0);
  };
  const auto text = [&](std::size_t n) {
    const auto value = base64_decode(words[n] == "-" ? "" : words[n]);
    if (!value && status) status = Unexpected(value.error());
    return value.value_or("");
  };
  const std::string& word = words[0];
  if (word == "was" || word == "now") {
    (word == "was" ? out.was : out.now) = wal::Identity{raft::NodeId{number(1, 16)}, number(2, 16)};
  } else if (word == "kept" || word == "kept-db") {
    (word == "kept" ? out.kept : out.kept_db) = text(1);
  } else if (word == "base") {
    out.base = {raft::Index(number(1, 10)), raft::Term(number(2, 10))};
  } else if (word == "replaced-snap") {
    out.replaced_snap = true;
  } else if (word == "end-crc") {
    out.end_crc = static_cast<std::uint32_t>(number(1, 16));
  } else if (word == "member" || word == "removed") {
    (word == "member" ? out.members.members : out.members.removed).push_back({text(1), text(2)});
  } else if (word == "conf-state") {
    out.members.conf_state = text(1);
  } else {
    return damaged("unknown line " + truss::quoted(word.substr(0, 40)));
  }
  return out.kept_db.contains('/') ? damaged("invalid database name") : status;
}

}  // namespace

std::string encode_undo(const UndoFile& undo) {
  std::string out(kFirstLine);
  const auto line = [&](const std::string& word, const std::string& rest) {
    out += word + " " + rest + "\n";
  };
  const auto who = [](const wal::Identity& id) {
    return hex_text(id.node_id.value()) + " " + hex_text(id.cluster_id);
  };
  line("was", who(undo.was));
  line("now", who(undo.now));
  line("kept", bytes(undo.kept));
  if (!undo.kept_db.empty()) line("kept-db", bytes(undo.kept_db));
  line("base",
       std::to_string(undo.base.index.value()) + " " + std::to_string(undo.base.term.value()));
  if (undo.replaced_snap) line("replaced-snap", "-");
  line("end-crc", hex_text(undo.end_crc));
  for (const auto& [key, value] : undo.members.members)
    line("member", bytes(key) + " " + bytes(value));
  for (const auto& [key, value] : undo.members.removed)
    line("removed", bytes(key) + " " + bytes(value));
  if (undo.members.conf_state) line("conf-state", bytes(*undo.members.conf_state));
  return out + "crc " + hex_text(crc32c(out)) + "\n";
}

Result<UndoFile> decode_undo(ByteView text) {
  if (!text.starts_with(kFirstLine)) return damaged("it does not start with the undo file header");
  const std::size_t last = text.rfind("\ncrc ");
  if (last == ByteView::npos) return damaged("it is truncated");
  const ByteView checked = text.substr(0, last + 1);
  if (text.substr(last + 1) != "crc " + hex_text(crc32c(checked)) + "\n")
    return damaged("its contents do not match its CRC");
  UndoFile out;
  const std::vector<std::string> lines = split(text.substr(0, last), '\n');
  for (const std::string& line : std::span(lines).subspan(1)) TRUSS_TRY(take_line(line, out));
  if (out.kept.empty() || out.kept.find('/') != std::string::npos)
    return damaged("it does not name the directory of the old WAL");
  return out;
}

}  // namespace truss::waltool
