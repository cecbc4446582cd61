#include "key_reading.h"

#include "truss/snaptool/records.h"

namespace truss::snapctl {

Result<Side> open_side(Session& session, const ReadArguments& args, const std::string& name,
                       const std::string& at, std::int64_t revision, tool::Console& console,
                       bool while_running) {
  Side out;
  TRUSS_ASSIGN(const snaptool::KeySet range, args.range.range());
  const Source source{name, at, revision, args.skip_hash_check, false, while_running, range};
  if (names_member(session, source)) {
    TRUSS_ASSIGN(out.member, connect_to_read(session, name, range, console));
  } else {
    TRUSS_ASSIGN(out.file, open_source(session, args.place, source, console));
  }
  return out;
}

Error with_advice(const Session& session, const Error& error, Side& side) {
  if (error.code != Code::kCorruption || !side.file) return error;
  const auto readable = snaptool::for_each_record(
      side.file->tx(), {}, [](const snaptool::Record&) -> Result<bool> { return true; });
  return readable ? error : about_file(session.files, error, side.file->path());
}

Result<> open_keys(Side& side, const snaptool::KeySet& range, std::int64_t revision,
                   snaptool::Fields fields) {
  const snaptool::KeyReader reader =
      side.member ? snaptool::key_reader(side.member->reader()) : snaptool::key_reader(*side.file);
  TRUSS_ASSIGN(side.keys, reader(range, revision, fields));
  return {};
}

std::string value_text(const display::ValueDisplay& shown, const schema::KeyValueView& kv) {
  return shown.text(kv.key, kv.value) + shown.object_text(kv.key, kv.value);
}

}  // namespace truss::snapctl
