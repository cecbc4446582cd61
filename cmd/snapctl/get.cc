// Implements `get`, which prints the keys of a snapshot, a data directory or a running member.
#include <optional>
#include <ostream>

#include "key_reading.h"
#include "truss/tool/checked_output.h"
#include "truss/tool/lock_holder.h"
#include "truss/tool/report.h"

namespace truss::snapctl {
namespace {

struct GetArguments : ReadArguments {
  std::string file;
  std::string at;
  bool value_only = false;
  bool keys_only = false;
  bool unencrypted = false;
};

/// With --redact, JSON has the length of each value.
bool reads_values(const Session& session, const GetArguments& args) {
  if (session.json()) return !args.keys_only || args.unencrypted || args.redact;
  return !args.keys_only || args.unencrypted;
}

/// Prints a key as text or JSON.
void print_key(bool as_json, bool has_value, const GetArguments& args,
               const schema::KeyValueView& kv, const display::ValueDisplay& shown,
               ItemWriter& out) {
  if (as_json) {
    return out.json([&](tool::JsonWriter& json) {
      json.bytes("key", kv.key);
      if (!has_value) return write_revisions(json, kv);
      write_key_value(json, kv, args.keys_only ? tool::Values::kHidden : shown.values);
      shown.write_decoded(json, kv.key, kv.value);
    });
  }
  out.text([&](std::string& line) {
    append_unquoted(line, kv.key);
    if (!args.keys_only) (line += '\n') += value_text(shown, kv);
  });
}

struct Extracted {
  std::uint64_t matching = 0;
  std::uint64_t printed = 0;
};

Result<Extracted> print_keys(const Session& session, const GetArguments& args, Side& source,
                             const snaptool::KeySet& range, const display::ValueDisplay& shown,
                             tool::Console& console) {
  std::ostream& out = console.out;
  const bool has_values = reads_values(session, args), as_json = session.json();
  const bool boxed = session.format() == tool::Format::kTable && !args.value_only;
  TRUSS_TRY(open_keys(source, range, args.revision,
                      has_values ? snaptool::Fields::kAll : snaptool::Fields::kNoValues));
  ItemWriter writer(out);
  tool::TableStream table(out,
                          {{"KEY", "key"},
                           {"VALUE", "value"},
                           {"CREATED", "createRevision"},
                           {"MODIFIED", "modRevision"},
                           {"VERSION", "version"}},
                          tool::Format::kTable);
  Extracted count;
  UnmatchedSelectors unmatched(args.range);
  TRUSS_ASSIGN(auto kv, source.keys->next());
  while (kv) {
    ++count.matching;
    unmatched.see(kv->key);
    if (!args.unencrypted || !display::is_encrypted(kv->value)) {
      ++count.printed;
      if (boxed) {
        table.add({tool::printable(kv->key), args.keys_only ? "" : value_text(shown, *kv),
                   kv->create_revision, kv->mod_revision, kv->version});
      } else if (as_json || !args.value_only) {
        print_key(as_json, has_values, args, *kv, shown, writer);
      } else if (!args.keys_only) {
        out << kv->value;
      }
    }
    TRUSS_ASSIGN(kv, source.keys->next());
  }
  if (count.printed > 0 && boxed) table.finish();
  if (count.matching > 0) unmatched.warn(console);
  return count;
}

/// Prints the keys of a file. If a running member commits before anything is printed, the file is
/// read again.
Result<Extracted> print_keys_of_file(Session& session, const GetArguments& args, Side source,
                                     const snaptool::KeySet& range,
                                     const display::ValueDisplay& shown, tool::Console& console) {
  constexpr int kAttempts = 8;
  const bool running = source.file->lock() == snaptool::DbFile::Lock::kNone;
  if (running)
    console.err << "snapctl: " << source.file->path() << ": the file is being written"
                << tool::held_by(source.file->path())
                << "; reading its last commit, which may lack the latest writes\n";
  for (int attempt = 1;; ++attempt) {
    bool printed = false;
    std::optional<tool::CheckedOutput> output(std::in_place, console, [&] {
      const bool valid = source.file->unchanged().has_value();
      printed = printed || valid;
      return valid;
    });
    auto count = print_keys(session, args, source, range, shown, console);
    output.reset();
    const Result<> unchanged = check_unchanged(session, *source.file);
    if (unchanged && !count) return Unexpected(with_advice(session, count.error(), source));
    if (unchanged) return count;
    if (!running || printed || attempt == kAttempts) return Unexpected(unchanged.error());
    source.keys.reset();
    TRUSS_ASSIGN(source,
                 open_side(session, args, args.file, args.at, args.revision, console, true));
  }
}

Result<Extracted> read_and_print(Session& session, const GetArguments& args,
                                 tool::Console& console) {
  TRUSS_ASSIGN(const snaptool::KeySet range, args.range.range());
  TRUSS_ASSIGN(auto shown, args.forms.open(session, console, args.redact));
  if (args.keys_only) shown.objects = false;  // A decoded object is a value too.
  if (args.value_only &&
      (args.range.keys.size() + args.range.arguments.size() != 1 || !args.range.prefixes.empty()))
    return fail(Code::kInvalidArgument, "--value-only requires --only KEY, and no other selector");
  if (args.value_only && args.redact)
    return fail(Code::kInvalidArgument, "--value-only and --redact cannot be used together");
  if (args.value_only && args.keys_only && !session.json())
    console.err
        << "snapctl: warning: --keys-only omits the value, so --value-only prints nothing\n";
  TRUSS_ASSIGN(Side source,
               open_side(session, args, args.file, args.at, args.revision, console, true));
  if (source.member) {
    tool::warn_of_ignored(console, "--skip-hash-check", "on an endpoint");
    return print_keys(session, args, source, range, shown, console);
  }
  TRUSS_TRY(check_no_connection_options(console));
  return print_keys_of_file(session, args, std::move(source), range, shown, console);
}

int run_get(Session& session, const GetArguments& args, tool::Console& console) {
  prepare_sources(session, args.place, {args.file}, console);
  const auto count = read_and_print(session, args, console);
  if (!count) return report(console, count.error());
  // A mistyped prefix must not look like the absence of unencrypted Secrets.
  if (count->matching == 0 &&
      (args.unencrypted || console.out_is_tty || !args.range.arguments.empty()))
    console.err << "snapctl: " << args.file << " holds no matching key"
                << (args.range.arguments.empty() ? "\n" : "; to select by prefix, use --prefix\n");
  if (count->matching > 0 && count->printed == 0)
    console.err << "snapctl: every matching key is encrypted (" << count->matching << " checked)\n";
  return exit_after_search(session, count->printed > 0);
}

}  // namespace

Holder add_get_command(tool::Command& root, Session& session) {
  auto args = std::make_shared<GetArguments>();
  tool::Command& command =
      root.command("get", "print the keys and values in a snapshot or a running cluster");
  command.argument("SOURCE", "snapshot, database file, data directory, backup archive or endpoint",
                   &args->file, tool::Hint::kFile);
  args->range.add_with_argument_to(command);
  command
      .option("--rev", "REVISION", "read the keys at this revision; 0 means the newest",
              &args->revision)
      .option("--at", "TIME", kAtHelp, &args->at)
      .flag("--keys-only", "print only the keys, without their values", &args->keys_only)
      .flag("--unencrypted", "print only the keys whose values Kubernetes has not encrypted",
            &args->unencrypted)
      .flag("--value-only", "print the raw value of a single key", &args->value_only)
      .flag("--redact", tool::kRedactHelp, &args->redact)
      .flag("--skip-hash-check", kSkipHelp, &args->skip_hash_check)
      .ignores("--value-only", "with -o json", [&session] { return session.json(); })
      .example("Print one JSON object per key:",
               "snapctl get backup.db --prefix /registry/pods/ -o json")
      .example("Print one value as it was at an earlier revision:",
               "snapctl get backup.db config --rev 4709 --value-only")
      .run([&session, args](tool::Console& c) { return run_get(session, *args, c); });
  args->place.add_to(command.add(args->place.wal_dir_option()));
  args->forms.add_to(command);
  session.member.add_to(command);
  session.member.add_consistency_to(command);
  command.ignores("--pretty,--objects", "with --keys-only or --value-only", [&session, args] {
    return !session.json() && (args->keys_only || args->value_only);
  });
  return args;
}

}  // namespace truss::snapctl
