#include <algorithm>
#include <cerrno>
#include <charconv>
#include <iomanip>
#include <iostream>
#include <thread>
#include <vector>

#include "campaign.h"

namespace truss::simulator {
namespace {

constexpr const char* kUsage = R"(Usage: scripts/simulate [OPTION...]

Runs whole clusters in simulated time, with one configuration and fault schedule per seed.

  --first-seed N   the first seed to run (default 1)
  --seeds M        the number of seeds to run (default 100)
  --seed N         run only seed N
  --trace          print the timeline of the seed given with --seed
  --faults LIST    the fault classes, separated by commas (default "default"). Each seed draws
                   from the classes in "default" or "all", and always enables a class given by name.
                   Some classes need others: orphaned-alarm occurs only with full-disk.
                   "none" runs every seed without faults, under a production load. Adding "nearby"
                   turns off distant peers, limited disks and the occasional seed without faults
  --list-faults    print the fault classes and exit
  --keep-going     report every failing seed instead of stopping at the first
  --jobs N         the number of seeds to run concurrently (default: one per core)

The exit code is 0 if all seeds pass, 1 if a seed fails, and 2 for any other error.
)";

struct Arguments {
  CampaignOptions campaign;
  std::string faults = "default";
  bool help = false;
  bool list_faults = false;
};

Result<std::uint64_t> parse_number(const std::string& option, const std::string& text,
                                   std::uint64_t least) {
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error == std::errc() && end == text.data() + text.size() && number >= least) return number;
  return fail(Code::kInvalidArgument, option + " needs an integer of at least " +
                                          std::to_string(least) + ", not \"" + text + "\"");
}

Result<Arguments> parse_arguments(const std::vector<std::string>& words) {
  Arguments out;
  CampaignOptions& campaign = out.campaign;
  bool one_seed = false;
  campaign.jobs = std::max(1U, std::thread::hardware_concurrency());
  for (std::size_t i = 0; i < words.size(); ++i) {
    const std::size_t equals = words[i].find('=');
    const std::string option = words[i].substr(0, equals);
    const auto value = [&] {
      if (equals != std::string::npos) return words[i].substr(equals + 1);
      return ++i < words.size() ? words[i] : "";
    };
    if (option == "--first-seed" || option == "--seed") {
      TRUSS_ASSIGN(campaign.first_seed, parse_number(option, value(), 0));
      one_seed = option == "--seed";
      if (one_seed) campaign.seeds = 1;
    } else if (option == "--seeds") {
      TRUSS_ASSIGN(campaign.seeds, parse_number(option, value(), 1));
    } else if (option == "--jobs") {
      TRUSS_ASSIGN(campaign.jobs, parse_number(option, value(), 1));
    } else if (option == "--faults") {
      out.faults = value();
    } else if (option == "--trace") {
      campaign.trace = true;
    } else if (option == "--keep-going") {
      campaign.keep_going = true;
    } else if (option == "--list-faults") {
      out.list_faults = true;
    } else if (option == "--help" || option == "-h") {
      out.help = true;
    } else {
      return fail(Code::kInvalidArgument, "unknown option " + option + "; see --help");
    }
  }
  if (campaign.seeds != 1 && one_seed) {
    return fail(Code::kInvalidArgument, "--seed runs one seed; use --first-seed with --seeds");
  }
  if (campaign.trace && campaign.seeds != 1) {
    return fail(Code::kInvalidArgument, "--trace needs a single seed; add --seed N");
  }
  TRUSS_ASSIGN(campaign.faults, parse_faults(out.faults));
  return out;
}

void print_fault_classes() {
  for (const FaultClass& c : fault_classes()) {
    std::cout << std::left << std::setw(28) << c.name
              << (c.survived ? "default" : "outside the fault model") << '\n';
  }
}

void print_coverage(const Statistics& statistics, const FaultSelection& faults) {
  for (std::size_t i = 0; i < rare_states().size(); ++i) {
    if (statistics.states[i] == 0) std::cout << "never reached: " << rare_states()[i].name << '\n';
  }
  for (std::size_t i = 0; i < kFaultCount; ++i) {
    if (!faults.allowed[i] || statistics.faults[i] > 0) continue;
    std::cout << "never injected: " << fault_classes()[i].name << '\n';
  }
}

/// The output for a single seed contains no measurements, so it is identical on every run.
void print_result(const Arguments& arguments, const CampaignResult& result) {
  const CampaignOptions& campaign = arguments.campaign;
  std::cout << std::fixed << std::setprecision(1);
  if (campaign.seeds > 1 && result.seeds == campaign.seeds) {
    print_coverage(result.statistics, campaign.faults);
    std::cout << static_cast<double>(result.seeds) / result.cpu_seconds
              << " seeds per CPU-second, at most " << (result.peak_memory_bytes >> 20)
              << " MiB per process\n";
  }
  for (const auto& [seed, failure] : result.failures) {
    std::cout << "seed " << seed << " failed: " << failure << '\n';
    if (!campaign.keep_going) break;
  }
  if (!result.failures.empty() && !campaign.trace) {
    std::cout << "replay with: scripts/simulate --faults " << arguments.faults << " --seed "
              << result.failures.begin()->first << " --trace\n";
  }
  std::cout << result.seeds << (result.seeds == 1 ? " seed, " : " seeds, ")
            << result.failures.size() << " failed, " << result.statistics.simulated_ms / 1000
            << " s simulated, " << result.statistics.responses << " responses checked, "
            << result.statistics.total_faults() << " faults injected\n";
}

Result<int> run_command(const std::vector<std::string>& words) {
  TRUSS_ASSIGN(const Arguments arguments, parse_arguments(words));
  if (arguments.help) std::cout << kUsage;
  if (arguments.list_faults) print_fault_classes();
  if (arguments.help || arguments.list_faults) return 0;
  TRUSS_ASSIGN(const CampaignResult result, run_campaign(arguments.campaign));
  print_result(arguments, result);
  return result.failures.empty() ? 0 : 1;
}

}  // namespace
}  // namespace truss::simulator

int main(int argc, char** argv) {
  auto exit_code = truss::simulator::run_command({argv + 1, argv + argc});
  if (exit_code && !std::cout.flush()) exit_code = truss::fail_errno("write the output", errno);
  if (!exit_code) std::cerr << "simulate: " << exit_code.error().message << '\n';
  return exit_code.value_or(2);
}
