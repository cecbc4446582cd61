#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <memory>
#include <ostream>
#include <utility>

#include "entry_output.h"
#include "log_search.h"
#include "session.h"
#include "truss/common/random.h"
#include "truss/display/display_options.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/progress.h"
#include "truss/tool/report.h"
#include "truss/tool/seconds_option.h"
#include "truss/waltool/revisions.h"
#include "truss/waltool/write_totals.h"

namespace truss::walctl {
namespace {

using waltool::LogEntry;
using waltool::Operation;
using waltool::OperationKind;
using waltool::Touch;

constexpr auto kPollInterval = std::chrono::milliseconds(10);

/// True if the touched range and the keys with the prefix (or the one key) have one in common.
bool meets(const Touch& touch, ByteView key, bool exact) {
  return waltool::is_in_range(key, touch.key, touch.range_end) ||
         (!exact && touch.key.starts_with(key));
}

struct LogOptions {
  std::string dir;
  std::string key;                    ///< of `history`
  std::vector<std::string> prefixes;  ///< of `log`
  bool reads = false;
  bool follow = false;
  bool redact = false;
  display::DisplayOptions forms{"walctl"};
  std::optional<std::uint64_t> from_revision;
  std::uint64_t from_index = 0;
};

bool wanted(const LogOptions& options, const Operation& operation, ByteView key, bool exact) {
  return std::ranges::any_of(operation.touches, [&](const Touch& touch) {
    return (options.reads || touch.kind != OperationKind::kRange) && meets(touch, key, exact);
  });
}

/// True for what most entries are, without decoding them: a put, which is the first field of its
/// request, with `key` nowhere in it.
bool puts_another(const LogEntry& entry, ByteView key) {
  constexpr char kPutTag = 4 << 3 | 2;
  return entry.type == raft::EntryType::kNormal && entry.data.starts_with(kPutTag) &&
         entry.data.find(key) == ByteView::npos;
}

/// The first entry asked for; 0 if none was.
Result<raft::Index> first_of(Session& session, const LogOptions& options,
                             const datadir::DataDir& where) {
  const raft::Index index(options.from_index);
  if (!options.from_revision) return index;
  const auto revision = static_cast<std::int64_t>(*options.from_revision);
  TRUSS_ASSIGN(const raft::Index made,
               waltool::index_of_revision(session.files, where, revision, scratch_path()));
  return std::max(index, made);
}

/// Prints the entries that `log` was asked for.
struct LogPrinter {
  void print_wanted(const LogEntry& entry) {
    const auto is_elsewhere = [&](ByteView prefix) { return puts_another(entry, prefix); };
    if (entry.index < first || std::ranges::all_of(options.prefixes, is_elsewhere)) return;
    const Operation operation = search.decode(entry);
    const bool revokes = operation.kind == OperationKind::kLeaseRevoke;
    const auto selects = [&](ByteView prefix) {
      return wanted(options, operation, prefix, false) || (revokes && prefix.empty());
    };
    if (std::ranges::any_of(options.prefixes, selects)) {
      output.add(entry, operation);
    } else if (revokes && !std::exchange(skipped_revocation, true)) {
      search.coverage().add_note(
          "lease revocations, which name no keys, are not listed with a prefix; `walctl history` "
          "finds those that deleted a key");
    }
  }

  const LogOptions& options;
  raft::Index first;
  LogSearch& search;
  EntryOutput& output;
  bool skipped_revocation = false;
};

/// Returns the width to which `log` fits its text, or 0 if the output is not text on a terminal.
std::size_t terminal_columns(const Session& session, const tool::Console& console) {
  return session.format() == tool::Format::kText ? console.columns : 0;
}

Result<int> follow(Session& session, const LogOptions& options, tool::Console& console) {
  if (session.format() == tool::Format::kTable)
    return fail(Code::kInvalidArgument,
                "--follow cannot be used with -o table: use -o text or -o json");
  TRUSS_ASSIGN(const auto where, session.locate(options.dir));
  TRUSS_ASSIGN(const raft::Index first, first_of(session, options, where));
  const tool::InterruptFlag interrupt;
  waltool::Follower follower(session.files, where, first);
  TRUSS_ASSIGN(const auto shown, options.forms.open(session, console, options.redact));
  LogSearch search(session, where, console, true);
  waltool::ReadableRequests requests(session.files, where, shown, search.coverage());
  EntryOutput output(session.format(), console.out, requests,
                     {.live = true,
                      .prefixes = options.prefixes,
                      .terminal_columns = terminal_columns(session, console)});
  LogPrinter printer{options, first, search, output};
  bool checked = false;
  while (!interrupt.raised() && console.out) {
    const auto polled = search.poll(follower, [&](const LogEntry& entry) {
      printer.print_wanted(entry);
      return !interrupt.raised();
    });
    output.flush();
    TRUSS_TRY(polled);
    if (!std::exchange(checked, true)) TRUSS_TRY(search.check_followable());
    session.environment.sleep(kPollInterval);
  }
  TRUSS_TRY(search.finish(true, first));
  return tool::kInterrupted;
}

Result<int> log(Session& session, const LogOptions& options, tool::Console& console) {
  if (options.follow) return follow(session, options, console);
  TRUSS_ASSIGN(const auto where, session.locate(options.dir));
  TRUSS_ASSIGN(const raft::Index first, first_of(session, options, where));
  TRUSS_ASSIGN(const auto shown, options.forms.open(session, console, options.redact));
  LogSearch search(session, where, console);
  waltool::ReadableRequests requests(session.files, where, shown, search.coverage());
  const std::size_t columns = terminal_columns(session, console);
  waltool::EntryEffects revisions;  // Without a readable database, all revisions are unknown.
  if (columns > 0) revisions = waltool::entry_effects(session.files, where).value_or(revisions);
  EntryOutput output(
      session.format(), console.out, requests,
      {.prefixes = options.prefixes, .terminal_columns = columns, .revisions = &revisions});
  LogPrinter printer{options, first, search, output};
  TRUSS_TRY(search.each_entry([&](const LogEntry& entry) {
    printer.print_wanted(entry);
    return true;
  }));
  output.finish();
  return search.finish(!output.empty(), first);
}

/// Follows the value of one key through its history.
class KeyEffects {
 public:
  KeyEffects(waltool::ReadableRequests& requests, ByteView key) : requests_(requests), key_(key) {}

  /// The result views `event` and earlier events.
  Effect next(const waltool::KeyEvent& event, const Operation& operation) {
    Effect effect{event.revision, "", key_, value_, std::nullopt};
    const auto writes = event.deleted ? Writes(1) : writes_of(event, operation);
    for (const auto& value : writes) {
      if (value)
        effect.value += (effect.value.empty() ? "" : " or ") + requests_.shown().text(key_, *value);
    }
    if (writes.empty()) return effect;
    value_ = writes.size() == 1 ? writes.front() : std::nullopt;
    if (exists_) effect.after = value_;
    exists_ = value_ || writes.size() > 1;
    return effect;
  }

 private:
  using Writes = std::vector<std::optional<ByteView>>;

  /// The output for scripts lists the puts of both branches.
  Writes writes_of(const waltool::KeyEvent& event, const Operation& operation) {
    if (requests_.shown().readable) return requests_.possible_writes(event.entry(), key_);
    Writes out;
    for (const Touch& touch : operation.touches) {
      if (touch.kind == OperationKind::kPut && touch.key == key_ && !touch.keeps_value)
        out.emplace_back(touch.value);
    }
    return out;
  }

  waltool::ReadableRequests& requests_;
  ByteView key_;
  std::optional<ByteView> value_;
  bool exists_ = false;
};

Result<int> history(Session& session, const LogOptions& options, tool::Console& console) {
  TRUSS_ASSIGN(const auto where, session.locate(options.dir));
  TRUSS_ASSIGN(const auto shown, options.forms.open(session, console, options.redact));
  LogSearch search(session, where, console);
  waltool::ReadableRequests requests(session.files, where, shown, search.coverage());
  TRUSS_ASSIGN(const std::uint64_t total, session.log_bytes(where));
  std::optional<tool::Progress> progress(std::in_place, console, session.clock,
                                         !session.output.no_progress, "reading", total);
  const auto touches = [&](const LogEntry& entry) {
    return !puts_another(entry, options.key) &&
           wanted(options, search.decode(entry), options.key, true);
  };
  TRUSS_ASSIGN(const auto events,
               waltool::key_history(
                   session.files, where, options.key, touches,
                   [&](std::uint64_t done) { progress->update(done); }, search.coverage()));
  progress.reset();
  EntryOutput output(session.format(), console.out, requests, {.effects = true});
  KeyEffects effects(requests, options.key);
  for (const waltool::KeyEvent& event : events) {
    const auto operation = waltool::decode_operation(raft::EntryType::kNormal, event.data);
    const Effect effect = effects.next(event, operation);
    output.add(event.entry(), operation, nullptr, &effect);
  }
  output.finish();
  return search.finish(!output.empty());
}

struct TopOptions {
  std::string dir;
  std::string by = "prefix";
  std::uint64_t limit = 20;
  std::uint64_t seconds = 0;  ///< to watch a running member; 0: sum up what the log holds
};

/// Counts what is appended from now on.
Result<> watch(Session& session, const datadir::DataDir& where, const TopOptions& options,
               LogSearch& search, const LogSearch::Visit& count, tool::Console& console) {
  const tool::InterruptFlag interrupt;
  waltool::Follower follower(session.files, where);
  TRUSS_TRY(follower.poll([](const LogEntry&) { return true; }));  // what is there already
  TRUSS_TRY(search.check_followable());
  const MonoTime begin = session.clock.now();
  const Duration length = std::chrono::seconds(options.seconds);
  tool::Progress progress(console, session.clock, !session.output.no_progress, "watching", 0);
  while (!interrupt.raised() && session.clock.now() - begin < length) {
    session.environment.sleep(kPollInterval);
    TRUSS_TRY(search.poll(follower, count));
    progress.update_share(std::chrono::duration<double>(session.clock.now() - begin) / length);
  }
  return {};
}

Result<int> top(Session& session, const TopOptions& options, tool::Console& console) {
  TRUSS_ASSIGN(const auto where, session.locate(options.dir));
  waltool::WriteTotals totals(options.by);
  LogSearch search(session, where, console);
  bool has_transactions = false;
  const auto count = [&](const LogEntry& entry) {
    const Operation operation = search.decode(entry);
    has_transactions |= operation.kind == OperationKind::kTxn;
    totals.add(entry, operation);
    return true;
  };
  if (options.seconds > 0) {
    TRUSS_TRY(watch(session, where, options, search, count, console));
  } else {
    TRUSS_TRY(search.each_entry(count));
  }
  if (has_transactions && (options.by == "key" || options.by == "prefix")) {
    search.coverage().add_note(
        "the figures count requested writes, including both branches of each transaction, because "
        "the WAL does not record which branch ran");
  }
  console.out << totals.table(options.limit).render(session.format());
  return search.finish();
}

}  // namespace

void add_history(tool::Command& root, Session& session) {
  auto options = std::make_shared<LogOptions>();
  tool::Command& log_command =
      root.command("log", "print or follow the WAL entries that affect keys with a given prefix");
  log_command
      .describe(
          "On a terminal, each entry has its log index, which is its position in the WAL, and the "
          "revision that it created. Other commands, such as `snapctl undelete --deleted-at`, need "
          "the "
          "revision. It is shown as \"-\" if the entry changed nothing or the database does not "
          "reveal it, and --follow omits it. In a pipe, the columns are the raft term, the log "
          "index, the entry's type and the operation.")
      .argument("DIR", "data directory, member directory or WAL directory", &options->dir,
                tool::Hint::kFolder)
      .option("--prefix", "PREFIX",
              "print only entries that affect keys starting with PREFIX; may be repeated (default "
              "all keys)",
              &options->prefixes)
      .option("--from-rev", "REV",
              "start at the entry that created revision REV; requires the member's database, and "
              "may replay the WAL into a temporary database in $TMPDIR or /var/tmp",
              &options->from_revision)
      .option("--from-index", "N", "start at the entry with index N", &options->from_index)
      .flag("--reads", "also print read (range) requests, if the WAL contains any", &options->reads)
      .flag("-f,--follow",
            "keep printing new entries as the member writes them; the output starts at the newest "
            "WAL file unless --from-rev or --from-index is set",
            &options->follow)
      .flag("--redact", tool::kRedactHelp, &options->redact)
      .advanced("--reads")
      .example("Show the writes under a prefix:",
               "walctl log --prefix /registry/leases/ /var/lib/etcd/default")
      .example("Follow writes as they happen:",
               "walctl log -f --prefix /registry/ -o json /var/lib/etcd/default")
      .run([&session, options](tool::Console& console) {
        if (options->prefixes.empty()) options->prefixes.emplace_back();
        return session.run(console, [&] { return log(session, *options, console); });
      });
  options->forms.add_to(log_command);
  auto one = std::make_shared<LogOptions>();
  tool::Command& history_command =
      root.command("history", "print every write to one key that the WAL still contains");
  history_command
      .describe(
          "Prints each entry with the value that it wrote, the revision that it created, and its "
          "user if authentication was enabled. Deletions of a range and revocations of the key's "
          "lease are included. "
          "Revisions "
          "come from the database. The revision is shown as \"-\" if the entry changed nothing, is "
          "not "
          "applied yet, has been compacted, or cannot be matched to a single revision. For "
          "all keys with a prefix, use `walctl log --prefix` or `snapctl history --prefix`.")
      .argument("DIR", "data directory, member directory or WAL directory", &one->dir,
                tool::Hint::kFolder)
      .argument("KEY", "the key whose history to print", &one->key)
      .flag("--redact", tool::kRedactHelp, &one->redact)
      .example("Find out when a key was deleted:",
               "walctl history /var/lib/etcd/default /registry/pods/default/web")
      .run([&session, one](tool::Console& console) {
        return session.run(console, [&] { return history(session, *one, console); });
      });
  one->forms.add_with_changes_to(history_command);
  auto most = std::make_shared<TopOptions>();
  root.command("top", "show the most written prefixes or keys, and their users")
      .describe(
          "By default, top summarizes the whole WAL. With --duration, it watches a running member "
          "and "
          "counts "
          "only new writes. The figures include requests that failed, and both branches of a "
          "transaction. The USERS column lists the users who sent the requests; it is empty "
          "unless authentication is enabled. To see what fills the database, use `boltctl top`.")
      .argument("DIR", "data directory, member directory or WAL directory", &most->dir,
                tool::Hint::kFolder)
      .choice("--by", "WHAT", "group the writes by this attribute", &most->by,
              {"prefix", "key", "operation", "user"})
      .option("--limit", "N", "print at most N rows", &most->limit)
      .add(tool::seconds_option(
          "--duration",
          "watch a running member for this long, such as 10s, and count only new writes (default: "
          "summarize the writes that are already in the WAL)",
          &most->seconds))
      .example("Show the ten prefixes with the most bytes written:",
               "walctl top --limit 10 /var/lib/etcd/default")
      .example("Show which keys are written in the next ten seconds:",
               "walctl top --duration 10s --by key /var/lib/etcd/default")
      .run([&session, most](tool::Console& console) {
        return session.run(console, [&] { return top(session, *most, console); });
      });
}

}  // namespace truss::walctl
