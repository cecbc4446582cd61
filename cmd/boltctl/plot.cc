#include <algorithm>

#include "session.h"
#include "truss/bolttool/growth.h"
#include "truss/bolttool/page_map.h"
#include "truss/bolttool/svg.h"
#include "truss/tool/next.h"
#include "truss/tool/seconds_option.h"
#include "truss/waltool/output_path.h"

// plot: a map of the file, page by page from the top left, as an SVG picture.
namespace truss::boltctl {
namespace {

struct PlotWanted {
  std::string file;
  std::string to;
  bool force = false;
  std::uint64_t follow = 0;
  std::int64_t slot = -1;
};

Result<int> deliver(Session& session, const PlotWanted& wanted, const std::string& picture,
                    tool::Console& console) {
  if (wanted.to.empty()) {
    console.out << picture;
  } else {
    TRUSS_TRY(write_svg(session.files, wanted.to, picture));
  }
  return tool::kFine;
}

Result<int> plot_growth(Session& session, const PlotWanted& wanted, tool::Console& console) {
  constexpr std::uint64_t kMostSeconds = 1'000'000'000;  // nanoseconds must hold them
  const std::chrono::seconds length(std::min(wanted.follow, kMostSeconds));
  const tool::InterruptFlag interrupt;
  tool::Progress progress(console, session.clock, !session.output.no_progress, "following", 0);
  const auto go_on = [&](double done) {
    progress.update_share(done);
    return !interrupt.raised();
  };
  TRUSS_ASSIGN(const auto samples,
               follow_growth({session.files, session.clock, session.environment.threads,
                              session.environment.sleep},
                             wanted.file, length, go_on));
  const auto unknown = std::ranges::count_if(samples, [](const auto& s) { return !s.free_pages; });
  if (unknown > 0) {
    console.err << "boltctl: could not count the free pages in " << unknown << " of "
                << samples.size() << " samples: the file changed faster than it could be read\n";
  }
  return deliver(session, wanted, draw_growth(samples, wanted.file), console);
}

int run_plot(Session& session, const PlotWanted& wanted, tool::Console& console) {
  if (!wanted.to.empty()) {
    const auto allowed =
        waltool::check_output_path(session.files, wanted.to, {wanted.file}, ".boltctl-tmp");
    if (!allowed) return failed(session, console, allowed.error(), wanted.file);
  }
  if (!wanted.to.empty() && !wanted.force && exists(session.files, wanted.to)) {
    return failed(
        session, console,
        {Code::kFailedPrecondition, wanted.to + " already exists: use --force to overwrite it", 0,
         tool::retry_with({"--force"})},
        wanted.file);
  }
  if (wanted.follow > 0) {
    const auto code = plot_growth(session, wanted, console);
    return code ? *code : failed(session, console, code.error(), wanted.file);
  }
  return with_image(session, console, wanted.file,
                    [&](const Image& image) -> Result<int> {
                      const Census census = census_of(session, console, image);
                      const std::string picture = draw_map(image, census);
                      if (!wanted.to.empty() && image.moved_on()) return tool::kFoundWrong;
                      TRUSS_TRY(deliver(session, wanted, picture, console));
                      return verdict(session, console, census, image);
                    },
                    {.slot = static_cast<int>(wanted.slot)});
}

}  // namespace

void add_plot(tool::Command& root, Session& session) {
  auto wanted = std::make_shared<PlotWanted>();
  tool::Command& command =
      root.command("plot", "draw a map of the file: live data, history and free pages");
  command
      .describe(
          "Draws the pages of the file as an SVG image, in order from the top left. With "
          "--duration, "
          "the command instead charts file size, used pages and free pages over time. That mode "
          "takes no lock, so it works on a running member. To chart a synthetic workload, use "
          "`boltctl bench --plot`.")
      .argument("FILE", "bolt file or data directory", &wanted->file, tool::Hint::kFile)
      .option("--to", "FILE", "write the SVG image to this file instead of stdout", &wanted->to,
              tool::Hint::kFile)
      .add(tool::seconds_option("--duration",
                                "watch the file for this long, such as 10m, and chart its growth "
                                "instead of drawing its pages",
                                &wanted->follow))
      .ignores_with("--state", "--duration")
      .ignores_without("--force", "--to")
      .ignores("--output,--write-out", "on an SVG image")
      .flag("--force", "overwrite the output file (--to) if it already exists", &wanted->force)
      .example("See where the free space is:", "boltctl plot db --to db.svg")
      .example("Chart the growth of a member's database over ten minutes:",
               "boltctl plot /var/lib/etcd/default --duration 10m --to growth.svg")
      .run([&session, wanted](tool::Console& console) {
        if (wanted->to == "-") wanted->to.clear();
        return run_plot(session, *wanted, console);
      });
  add_state_option(command, &wanted->slot);
}

}  // namespace truss::boltctl
