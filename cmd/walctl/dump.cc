#include <algorithm>
#include <memory>
#include <ostream>

#include "entry_output.h"
#include "log_search.h"
#include "record_output.h"
#include "session.h"
#include "truss/common/format.h"
#include "truss/common/join.h"
#include "truss/display/display_options.h"
#include "truss/snap/snap_file.h"
#include "truss/tool/exit_code.h"
#include "truss/waltool/entries.h"

namespace truss::walctl {
namespace {

using waltool::LogEntry;
using waltool::OperationKind;

struct DumpOptions {
  std::string dir;
  std::string start_snap;
  std::optional<std::uint64_t> start_index;
  std::optional<std::uint64_t> end_index;
  std::uint64_t limit = 0;
  std::string entry_types;
  std::string decoder;
  bool fields = false;
  bool redact = false;
  bool raw = false;
  display::DisplayOptions forms{"walctl"};
};

/// The words of --entry-type, as etcd-dump-logs has them.
bool wanted_by(std::string_view word, const LogEntry& entry, const waltool::Operation& operation) {
  const OperationKind kind = operation.kind;
  const bool conf = entry.type != raft::EntryType::kNormal;
  if (word == "ConfigChange") return conf;
  if (conf) return false;
  if (word == "Normal") return true;
  if (word == "Request") return kind == OperationKind::kRequest && !operation.internal;
  if (word == "InternalRaftRequest") return operation.internal;
  if (word == "IRRRange") return kind == OperationKind::kRange;
  if (word == "IRRPut") return kind == OperationKind::kPut;
  if (word == "IRRDeleteRange") return kind == OperationKind::kDeleteRange;
  if (word == "IRRTxn") return kind == OperationKind::kTxn;
  if (word == "IRRCompaction") return kind == OperationKind::kCompaction;
  if (word == "IRRLeaseGrant") return kind == OperationKind::kLeaseGrant;
  if (word == "IRRLeaseRevoke") return kind == OperationKind::kLeaseRevoke;
  return word == "IRRLeaseCheckpoint" && kind == OperationKind::kLeaseCheckpoint;
}

constexpr const char* kEntryTypes[] = {
    "Normal",        "ConfigChange",  "Request",        "InternalRaftRequest",
    "IRRRange",      "IRRPut",        "IRRDeleteRange", "IRRTxn",
    "IRRCompaction", "IRRLeaseGrant", "IRRLeaseRevoke", "IRRLeaseCheckpoint"};

Result<std::vector<std::string>> parse_types(const std::string& list) {
  if (list.empty()) return std::vector<std::string>{"Normal", "ConfigChange"};
  std::vector<std::string> out = split(list, ',');
  for (const std::string& type : out) {
    if (std::ranges::find(kEntryTypes, type) == std::end(kEntryTypes))
      return fail(Code::kInvalidArgument, "--entry-type: unknown type " + truss::quoted(type) +
                                              "; walctl dump --help lists the types");
  }
  return out;
}

Result<std::uint64_t> first_index(const DumpOptions& options) {
  if (options.start_snap.empty()) return options.start_index.value_or(0);
  if (options.start_index)
    return fail(Code::kInvalidArgument, "--start-snap and --from-index cannot be used together");
  const std::string name =
      options.start_snap + (options.start_snap.ends_with(".snap") ? "" : ".snap");
  const auto mark = snap::parse_snap_file_name(name);
  if (!mark)
    return fail(Code::kInvalidArgument,
                "--start-snap: invalid snapshot file name " + name +
                    " (expected TERM-INDEX.snap, with 16 hexadecimal digits each)");
  return mark->index.value() + 1;
}

Result<int> dump(Session& session, const DumpOptions& options, tool::Console& console) {
  if (options.redact && !options.decoder.empty())
    return fail(
        Code::kInvalidArgument,
        "--redact cannot be used with --stream-decoder, because the decoder receives the values");
  TRUSS_ASSIGN(const auto types, parse_types(options.entry_types));
  TRUSS_ASSIGN(const std::uint64_t first, first_index(options));
  TRUSS_ASSIGN(const auto where, session.locate(options.dir));
  std::unique_ptr<StreamDecoder> decoder;
  if (!options.decoder.empty()) {
    TRUSS_ASSIGN(decoder, StreamDecoder::start(options.decoder));
  }
  TRUSS_ASSIGN(const auto shown, options.forms.open(session, console, options.redact));
  LogSearch search(session, where, console);
  waltool::ReadableRequests requests(session.files, where, shown, search.coverage());
  EntryOutput output(session.format(), console.out, requests,
                     {.decoded = decoder != nullptr, .fields = options.fields});
  Result<> decoded_all;
  std::uint64_t printed = 0;
  TRUSS_TRY(search.each_entry([&](const LogEntry& entry) {
    if (entry.index.value() < first) return true;
    if (options.end_index && entry.index.value() >= *options.end_index) return false;
    const auto operation = waltool::decode_operation(entry.type, entry.data);
    const bool wanted = std::ranges::any_of(
        types, [&](const std::string& word) { return wanted_by(word, entry, operation); });
    if (!wanted) return search.coverage().add_request(entry.index, operation.kind), true;
    if (!decoder) return output.add(entry, operation), ++printed != options.limit;
    const auto decoded = decoder->decode(entry.data);
    if (!decoded) return decoded_all = Unexpected(decoded.error()), false;
    return output.add(entry, operation, &*decoded), ++printed != options.limit;
  }));
  output.finish();
  TRUSS_TRY(decoded_all);
  return search.finish(!output.empty(), raft::Index(first));
}

/// Every record as it lies in the files, damaged places among them, from the segment on that has
/// the first index asked for.
Result<int> dump_raw(Session& session, const DumpOptions& options, tool::Console& console) {
  if (!options.entry_types.empty() || !options.decoder.empty() || options.end_index ||
      options.fields || options.redact || options.limit > 0) {
    return fail(Code::kInvalidArgument,
                "--raw prints whole records, so it cannot be used with --entry-type, --end-index, "
                "--limit, --fields, --redact or --stream-decoder");
  }
  TRUSS_ASSIGN(const std::uint64_t first, first_index(options));
  TRUSS_ASSIGN(const auto where, session.locate(options.dir));
  session.report_lock_holder(where, console);
  TRUSS_ASSIGN(auto names, waltool::segments_of(session.files, where.wal));
  names = waltool::segments_from(std::move(names), raft::Index(first));
  RecordOutput output(session.format(), console.out);
  const auto add = [&](const waltool::ScannedRecord& r) {
    output.add({names[r.segment].file_name(), r.offset, wal::type_name(r.record.type),
                hex_text(r.record.crc, 8), tool::Bytes{std::string(r.record.data)}});
  };
  const auto fault = [&](const waltool::Fault& f) {
    output.add({names[f.segment].file_name(), f.begin, waltool::fault_name(f.kind), std::string(),
                tool::Bytes{f.detail}});
  };
  TRUSS_TRY(waltool::scan(session.files, where.wal, names, {add, fault, {}}));
  output.finish();
  return tool::kFine;
}

}  // namespace

void add_dump(tool::Command& root, Session& session) {
  auto options = std::make_shared<DumpOptions>();
  tool::Command& command =
      root.command("dump", "print every WAL entry, including leases, users and membership changes");
  command
      .argument("DIR", "data directory, member directory or WAL directory", &options->dir,
                tool::Hint::kFolder)
      .option("--start-snap", "NAME",
              "print only the entries that follow this snapshot; give the name of a .snap file",
              &options->start_snap)
      .option("--start-index", "N", "start at the entry with index N instead of the first entry",
              &options->start_index)
      .option("--end-index", "N",
              "stop before the entry with index N instead of at the end of the WAL",
              &options->end_index)
      .option("--limit", "N", "print at most N entries; the default, 0, prints all",
              &options->limit)
      .option("--entry-type", "LIST",
              "print only these entry types, separated by commas: Normal, ConfigChange, Request, "
              "InternalRaftRequest, "
              "IRRRange, IRRPut, IRRDeleteRange, IRRTxn, IRRCompaction, IRRLeaseGrant, "
              "IRRLeaseRevoke, IRRLeaseCheckpoint (default Normal,ConfigChange)",
              &options->entry_types)
      .option("--stream-decoder", "PROGRAM",
              "decode entries with an external program. PROGRAM receives each entry as one line of "
              "hexadecimal digits, and must respond with one line in the form STATUS|DATA",
              &options->decoder)
      .flag("--fields", "print the protobuf fields of each request, as etcd-dump-logs does",
            &options->fields)
      .flag("--redact", tool::kRedactHelp, &options->redact)
      .flag("--raw", "print every WAL record without decoding it, and show corrupt regions",
            &options->raw)
      .comma_list("--entry-type")
      .example("Print all entries as JSON lines:", "walctl dump -o json /var/lib/etcd/default")
      .example("Print only membership changes:",
               "walctl dump --entry-type ConfigChange /var/lib/etcd/default")
      .example("Print all fields of each transaction, with values hidden for a bug report:",
               "walctl dump --fields --redact --entry-type IRRTxn /var/lib/etcd/default")
      .run([&session, options](tool::Console& console) {
        return session.run(console, [&] {
          return options->raw ? dump_raw(session, *options, console)
                              : dump(session, *options, console);
        });
      });
  options->forms.add_to(command);
  command.ignores("--pretty", "with --fields",
                  [&session, options] { return options->fields && !session.json(); });
}

}  // namespace truss::walctl
