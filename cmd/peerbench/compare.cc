#include "truss/peertool/compare.h"

#include "session.h"

namespace truss::peerbench {
namespace {

constexpr std::uint64_t kMaxReportBytes = 256U << 20;

int run_compare(Session& session, tool::Console& console) {
  const auto load = [&](const std::string& path) -> Result<peertool::Report> {
    TRUSS_ASSIGN(const std::string text, read_file(session.files, path, kMaxReportBytes));
    return peertool::from_json(text, path);
  };
  const auto earlier = load(session.earlier);
  if (!earlier) return failed(console, earlier.error());
  const auto later = load(session.later);
  if (!later) return failed(console, later.error());
  const auto comparison = peertool::compare(*earlier, *later);
  if (!comparison) return failed(console, comparison.error());
  console.out << peertool::render(*comparison, session.output.format());
  return peertool::any_slower(*comparison) || comparison->incomplete ? tool::kFoundWrong
                                                                     : tool::kFine;
}

}  // namespace

void add_compare(tool::Command& root, Session& session) {
  tool::Command& command =
      root.command("compare", "compare two saved reports, with confidence intervals");
  command.describe(
      "For each latency distribution in both reports, prints the ratio of the quantiles with a 95% "
      "confidence interval, computed by resampling each run's batches. A difference is significant "
      "if the interval excludes 1 and the change exceeds 5%. If either run was not steady, the "
      "verdict for such a difference is `can't tell`, unless the ratio is at least 10 or its whole "
      "interval is beyond 3. Reports of a link are also compared by throughput.");
  command.argument("EARLIER", "baseline report, saved with -o json", &session.earlier,
                   tool::Hint::kFile);
  command.argument("LATER", "report of the same kind to compare with the baseline", &session.later,
                   tool::Hint::kFile);
  command.example("Check whether a new version is slower:", "peerbench compare old.json new.json");
  command.exit_code(
      1, "a latency is significantly higher, or a throughput lower, in the later report");
  command.run([&session](tool::Console& console) { return run_compare(session, console); });
}

}  // namespace truss::peerbench
