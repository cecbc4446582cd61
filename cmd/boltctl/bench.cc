// `boltctl bench` runs one of three benchmarks on a temporary file, selected by its options:
// - bench_puts_and_reads(): puts and reads, with --write-mode or --read-mode.
// - bench_map_populate(): opening and reading a file, with --map-populate.
// - churn(): overwriting keys while readers keep old pages in use. This is the default.

#include "truss/bolttool/bench.h"

#include "session.h"
#include "truss/bolttool/svg.h"
#include "truss/tool/size_option.h"
#include "truss/tool/unfinished.h"
#include "truss/waltool/output_path.h"

namespace truss::boltctl {
namespace {

struct BenchWanted {
  std::string folder = ".";
  std::string no_freelist_sync;
  std::string map_populate;
  std::string write_mode;
  std::string read_mode;
  std::string freelist_type = "hashmap";
  std::string svg;
  ChurnOptions churn;
  std::uint64_t reads = 2000;
  bool sync = false;
};

constexpr const char* kFile = "boltctl-bench.db";

/// Returns a path in `folder` that no file has.
std::string unused_bench_path(FileSystem& fs, const std::string& folder) {
  const std::string first = join_path(folder, kFile);
  std::string path = first;
  for (int n = 1; exists(fs, path); ++n) path = first + "." + std::to_string(n);
  return path;
}

/// Removes the temporary file of a run, even if the run fails or is interrupted.
class Scratch {
 public:
  Scratch(FileSystem& fs, std::string path) : fs_(fs), path_(std::move(path)), unfinished_(path_) {}
  ~Scratch() { static_cast<void>(fs_.remove(path_)); }
  Scratch(const Scratch&) = delete;
  Scratch& operator=(const Scratch&) = delete;
  const std::string& path() const { return path_; }

 private:
  FileSystem& fs_;
  const std::string path_;
  const tool::Unfinished unfinished_;
};

tool::Table churn_table() {
  return tool::Table({{"no-freelist-sync", "noFreelistSync"},
                      {"commits", "commits"},
                      {"seconds", "seconds"},
                      {"file bytes", "fileBytes"},
                      {"free pages", "freePages"},
                      {"pending pages", "pendingPages"},
                      {"pages per commit", "pagesPerCommit"},
                      {"p50 ms", "p50Ms"},
                      {"p99 ms", "p99Ms"}});
}

std::string draw(const std::vector<ChurnWindow>& windows, const std::string& title) {
  std::vector<double> x;
  std::vector<Curve> curves = {{"file size, MiB", "#2e86de", {}},
                               {"free and pending pages", "#e67e22", {}},
                               {"pages written per commit", "#8e44ad", {}},
                               {"commit p99, ms", "#c0392b", {}}};
  for (const ChurnWindow& w : windows) {
    x.push_back(static_cast<double>(w.commits));
    curves[0].y.push_back(static_cast<double>(w.file_bytes) / (1 << 20));
    curves[1].y.push_back(static_cast<double>(w.free_pages + w.pending_pages));
    curves[2].y.push_back(w.pages_per_commit);
    curves[3].y.push_back(w.p99_ms);
  }
  return draw_curves(title, "commits", x, curves);
}

/// Returns the path of a chart. If a run measures both settings, `.on` or `.off` is inserted before
/// the extension.
std::string svg_name(const std::string& to, const std::string& setting, bool both) {
  const std::size_t dot = to.rfind('.');
  if (!both || dot == std::string::npos) return to;
  return to.substr(0, dot) + "." + setting + to.substr(dot);
}

Result<int> churn(Session& session, const BenchWanted& wanted, tool::Console& console) {
  tool::Table table = churn_table();
  const bool both = wanted.no_freelist_sync.empty() || wanted.no_freelist_sync == "both";
  for (const char* setting : {"off", "on"}) {
    if (!both && wanted.no_freelist_sync != setting) continue;
    const Scratch file(session.files, unused_bench_path(session.files, wanted.folder));
    ChurnOptions options = wanted.churn;
    options.bolt.no_freelist_sync = std::string(setting) == "on";
    options.bolt.no_sync = !wanted.sync;
    options.bolt.freelist_type =
        wanted.freelist_type == "array" ? bolt::FreelistType::kArray : bolt::FreelistType::kHashMap;
    tool::Progress progress(console, session.clock, !session.output.no_progress,
                            std::string("NoFreelistSync ") + setting, 0);
    auto run =
        run_churn(session.files, session.clock, file.path(), options, [&](const ChurnWindow& w) {
          table.add({std::string(setting), w.commits, w.seconds, w.file_bytes, w.free_pages,
                     w.pending_pages, w.pages_per_commit, w.p50_ms, w.p99_ms});
          progress.update_share(static_cast<double>(w.commits) /
                                static_cast<double>(options.commits));
        });
    if (!run) return Unexpected(std::move(run).error());
    if (!wanted.svg.empty()) {
      const std::string chart_path = svg_name(wanted.svg, setting, both);
      TRUSS_TRY(waltool::check_output_path(session.files, chart_path));
      TRUSS_TRY(write_svg(session.files, chart_path,
                          draw(*run, std::string("NoFreelistSync ") + setting + ", freelist " +
                                         wanted.freelist_type)));
    }
  }
  console.out << table.render(session.output.format());
  return tool::kFine;
}

Result<int> bench_map_populate(Session& session, const BenchWanted& wanted,
                               tool::Console& console) {
  const Scratch file(session.files, unused_bench_path(session.files, wanted.folder));
  TRUSS_TRY(fill_file(session.files, file.path(), wanted.churn.keys, wanted.churn.value_bytes, {}));
  tool::Table table({{"map-populate", "mapPopulate"},
                     {"open ms", "openMs"},
                     {"first read p50 us", "firstP50Us"},
                     {"first read p99 us", "firstP99Us"},
                     {"second read p50 us", "againP50Us"},
                     {"second read p99 us", "againP99Us"},
                     {"resident", "resident"}});
  for (const bool on : {false, true}) {
    const bool both = wanted.map_populate == "both";
    if (!both && (wanted.map_populate == "on") != on) continue;
    TRUSS_ASSIGN(const MapRun run,
                 run_map(session.files, session.clock, file.path(), on, wanted.churn.keys,
                         wanted.reads, session.environment.resident));
    table.add({std::string(on ? "on" : "off"), run.open_ms, run.first_p50_us, run.first_p99_us,
               run.again_p50_us, run.again_p99_us, run.resident});
  }
  console.out << table.render(session.output.format());
  return tool::kFine;
}

/// Measures puts and then reads, and prints one row for each.
Result<int> bench_puts_and_reads(Session& session, const BenchWanted& wanted,
                                 tool::Console& console) {
  const Scratch file(session.files, unused_bench_path(session.files, wanted.folder));
  PlainOptions options{.keys = wanted.churn.keys,
                       .value_bytes = wanted.churn.value_bytes,
                       .batch = wanted.churn.batch,
                       .random_writes = wanted.write_mode == "rnd",
                       .random_reads = wanted.read_mode == "rnd",
                       .bolt = {}};
  options.bolt.no_sync = !wanted.sync;
  TRUSS_ASSIGN(const PlainRun run, run_plain(session.files, session.clock, file.path(), options));
  tool::Table table({{"what", "what"},
                     {"mode", "mode"},
                     {"keys", "keys"},
                     {"seconds", "seconds"},
                     {"ns per key", "nsPerKey"},
                     {"keys/s", "keysPerSecond"},
                     {"file bytes", "fileBytes"}});
  const auto add = [&](const char* what, bool random, double seconds) {
    const auto keys = static_cast<double>(options.keys);
    table.add({std::string(what), std::string(random ? "rnd" : "seq"), options.keys, seconds,
               seconds * 1e9 / keys, seconds > 0 ? keys / seconds : 0.0, run.file_bytes});
  };
  add("write", options.random_writes, run.write_seconds);
  add("read", options.random_reads, run.read_seconds);
  console.out << table.render(session.output.format());
  return tool::kFine;
}

Result<int> run_bench(Session& session, const BenchWanted& wanted, tool::Console& console) {
  if (!wanted.write_mode.empty() || !wanted.read_mode.empty())
    return bench_puts_and_reads(session, wanted, console);
  if (!wanted.map_populate.empty()) return bench_map_populate(session, wanted, console);
  return churn(session, wanted, console);
}

Result<> check_numbers(const BenchWanted& w) {
  if (w.churn.keys > 0 && w.churn.value_bytes > 0 && w.churn.commits > 0 && w.churn.batch > 0)
    return {};
  return fail(Code::kInvalidArgument,
              "--keys, --value-bytes, --commits and --batch must be greater than 0");
}

}  // namespace

void add_bench(tool::Command& root, Session& session) {
  auto wanted = std::make_shared<BenchWanted>();
  const auto is_plain = [wanted] {
    return !wanted->write_mode.empty() || !wanted->read_mode.empty();
  };
  const auto is_populate = [wanted, is_plain] {
    return !is_plain() && !wanted->map_populate.empty();
  };
  const std::string churn_only =
      "--no-freelist-sync,--freelist-type,--commits,--readers,--hold,--windows,--plot";
  tool::Command& command =
      root.command("bench", "benchmark the bolt storage engine and its options");
  command
      .describe(
          "With --no-freelist-sync, this command runs the rewrite benchmark, which overwrites "
          "random keys of a small database while long-running readers prevent the reuse of old "
          "pages. The report shows file size, free pages and commit latency over time. With "
          "--map-populate, the command measures how MAP_POPULATE affects open time, first reads "
          "and resident memory. With --write-mode or --read-mode, the command measures plain puts "
          "and reads, like `bbolt bench`.")
      .optional_argument("DIR",
                         "directory for the temporary database file, which is deleted afterwards",
                         &wanted->folder, tool::Hint::kFolder)
      .choice("--no-freelist-sync", "WHICH",
              "benchmark overwriting keys with bolt's NoFreelistSync option on, off or both; when "
              "the option is on, commits do not write the list of free pages to the file",
              &wanted->no_freelist_sync, {"on", "off", "both"})
      .choice("--map-populate", "WHICH",
              "benchmark opening and reading a file with MAP_POPULATE on, off or both; "
              "MAP_POPULATE loads the whole file into memory when the file is opened",
              &wanted->map_populate, {"on", "off", "both"})
      .choice("--write-mode", "MODE",
              "benchmark puts in sequential or random key order, then read the keys back",
              &wanted->write_mode, {"seq", "rnd"})
      .choice("--read-mode", "MODE", "benchmark reading all keys sequentially or by random lookups",
              &wanted->read_mode, {"seq", "rnd"})
      .choice("--freelist-type", "TYPE", "data structure that tracks free pages in memory",
              &wanted->freelist_type, {"hashmap", "array"})
      .option("--keys", "N", "number of keys in the benchmark database", &wanted->churn.keys)
      .add(tool::size_option("--value-bytes", "N", "size of each value, in bytes",
                             &wanted->churn.value_bytes))
      .option("--commits", "N",
              "number of commits in the key-overwrite benchmark (--no-freelist-sync)",
              &wanted->churn.commits)
      .option("--batch", "N", "number of keys written per commit", &wanted->churn.batch)
      .option("--readers", "N",
              "number of read transactions kept open during the key-overwrite benchmark "
              "(--no-freelist-sync)",
              &wanted->churn.readers)
      .option("--hold", "N",
              "how long each read transaction stays open, counted in commits, in the key-overwrite "
              "benchmark (--no-freelist-sync)",
              &wanted->churn.hold)
      .option("--windows", "N",
              "number of rows in the report of the key-overwrite benchmark (--no-freelist-sync); "
              "the commits are divided evenly among the rows",
              &wanted->churn.windows)
      .option("--random-reads", "N",
              "number of random reads in the file-opening benchmark (--map-populate)",
              &wanted->reads)
      .flag("--sync", "sync each commit to disk, as a member does", &wanted->sync)
      .option("--svg", "FILE",
              "write an SVG chart to this file, showing file size and commit latency in the "
              "key-overwrite benchmark (--no-freelist-sync)",
              &wanted->svg, tool::Hint::kFile)
      .ignores(churn_only + ",--map-populate,--random-reads", "with --write-mode or --read-mode",
               is_plain)
      .ignores(churn_only + ",--batch,--sync", "with --map-populate", is_populate)
      .ignores_without("--random-reads", "--map-populate")
      .example(
          "Compare file growth and commit latency with and without NoFreelistSync:",
          "boltctl bench /tmp --no-freelist-sync=both --commits 5000 --hold 2000 --plot growth.svg")
      .example("Measure the effect of MAP_POPULATE on a 1 GiB file:",
               "boltctl bench /tmp --map-populate=both --keys 1400000")
      .example("Measure random puts and reads:",
               "boltctl bench /tmp --write-mode rnd --read-mode rnd --keys 100000 --batch 1000")
      .run([&session, wanted](tool::Console& console) {
        auto checked = check_numbers(*wanted);
        if (!checked) return failed(session, console, checked.error(), wanted->folder);
        auto code = run_bench(session, *wanted, console);
        return code ? *code : failed(session, console, code.error(), wanted->folder);
      });
}

}  // namespace truss::boltctl
