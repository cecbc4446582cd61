#include "profiles.h"

#include <dlfcn.h>
#include <execinfo.h>
#include <signal.h>
#include <sys/time.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <initializer_list>
#include <iterator>
#include <sstream>
#include <string>
#include <vector>

#include "truss/common/error.h"
#include "truss/common/parse_number.h"

/// Provided by jemalloc; null if jemalloc is not linked.
extern "C" __attribute__((weak)) void malloc_stats_print(void (*write)(void*, const char*),
                                                         void* to, const char* options);

namespace truss::member {
namespace {

constexpr std::string_view kRoot = "/debug/pprof/";
constexpr int kLongestSeconds = 600;

constexpr std::string_view kIndex =
    "<html><head><title>/debug/pprof/</title></head><body><p>Profiles of this member</p><ul>"
    "<li><a href=\"profile?seconds=30\">profile</a>: 30-second CPU profile, for go tool pprof"
    "</li><li><a href=\"threadcreate?debug=1\">threadcreate</a>: threads and their CPU time</li>"
    "<li><a href=\"heap?debug=1\">heap</a>: memory allocator statistics</li>"
    "<li><a href=\"cmdline\">cmdline</a>: the command line</li>"
    "<li>symbol: function names for addresses</li></ul></body></html>";

// The CPU profiler samples: a timer sends SIGPROF, and the handler appends the stack to a buffer.
// The output is a sequence of machine words: a header with the sampling period, one record per
// sample (count, depth, addresses), and a trailer. The text of /proc/self/maps follows.

constexpr int kPeriodMicros = 10'000;
constexpr int kMaxDepth = 64;
/// The number of stack frames that belong to the signal handler and the kernel's trampoline.
constexpr int kOwnFrames = 2;
constexpr std::size_t kMaxWords = 4u << 20;

/// The sample buffer. It is global because a signal handler has no other way to reach its data.
struct Samples {
  std::vector<std::uintptr_t> words;
  std::atomic<std::size_t> used{0};
};
std::atomic<Samples*> running{nullptr};

/// Returns a buffer that is never freed, because a late signal may still write to it.
Samples& sample_buffer() {
  static Samples samples;
  return samples;
}

/// The SIGPROF handler. It must not take a lock or allocate memory.
void sample_stack(int /*signal*/) {
  const int saved = errno;
  Samples* samples = running.load(std::memory_order_acquire);
  std::array<void*, kMaxDepth + kOwnFrames> frames{};
  const int depth = ::backtrace(frames.data(), static_cast<int>(frames.size())) - kOwnFrames;
  if (samples != nullptr && depth > 0) {
    const auto size = static_cast<std::size_t>(depth) + 2;  // with the count and the depth
    const std::size_t at = samples->used.fetch_add(size);
    if (at + size <= samples->words.size()) {
      samples->words[at] = 1;  // sample count
      samples->words[at + 1] = size - 2;
      for (std::size_t i = 2; i < size; ++i) {
        samples->words[at + i] = reinterpret_cast<std::uintptr_t>(frames[kOwnFrames + i - 2]);
      }
    }
  }
  errno = saved;
}

void set_timer(int micros) {
  const itimerval every{{0, micros}, {0, micros}};
  ::setitimer(ITIMER_PROF, &every, nullptr);
}

void put_words(std::string& out, std::initializer_list<std::uintptr_t> words) {
  for (const std::uintptr_t word : words) {
    out.append(reinterpret_cast<const char*>(&word), sizeof(word));
  }
}

/// Starts sampling the running thread's stack 100 times per second of CPU time.
/// Errors: kAlreadyExists if a profile is already being recorded.
Result<> begin_cpu_profile() {
  // `begun` excludes concurrent callers until `running` is set.
  static std::atomic<bool> begun{false};
  if (running.load() != nullptr || begun.exchange(true)) {
    return fail(Code::kAlreadyExists, "another CPU profile is already being recorded");
  }
  Samples& samples = sample_buffer();
  samples.words.resize(kMaxWords);
  samples.used = 0;
  void* first = nullptr;
  ::backtrace(&first, 1);  // loads the unwinder now, because that is unsafe in a signal handler
  running = &samples;
  begun = false;
  struct sigaction action {};
  action.sa_handler = sample_stack;
  action.sa_flags = SA_RESTART;
  ::sigaction(SIGPROF, &action, nullptr);
  set_timer(kPeriodMicros);
  return {};
}

/// Stops sampling and returns the profile in gperftools' format, which `go tool pprof` reads.
std::string end_cpu_profile() {
  set_timer(0);
  ::signal(SIGPROF, SIG_IGN);
  const Samples* const samples = running.load();
  std::string out;
  put_words(out, {0, 3, 0, kPeriodMicros, 0});  // the header
  const std::size_t used = std::min(samples->used.load(), samples->words.size());
  for (std::size_t at = 0; at + 2 <= used;) {
    const std::uintptr_t depth = samples->words[at + 1];
    if (depth == 0 || at + 2 + depth > used) break;  // the last sample did not fit
    out.append(reinterpret_cast<const char*>(&samples->words[at]),
               (depth + 2) * sizeof(std::uintptr_t));
    at += depth + 2;
  }
  put_words(out, {0, 1, 0});  // the trailer
  running = nullptr;
  std::ostringstream maps;
  maps << std::ifstream("/proc/self/maps").rdbuf();
  return out + maps.str();
}

std::string read_all(const std::string& path) {
  std::ostringstream out;
  out << std::ifstream(path).rdbuf();
  return out.str();
}

/// Lists each thread with its CPU time. After the name in parentheses, the stat file has the user
/// time at index 11 and the system time at index 12.
std::string threads_text() {
  std::string out = "thread\tname\tuser ticks\tsystem ticks\n";
  std::error_code failed;
  for (const auto& entry : std::filesystem::directory_iterator("/proc/self/task", failed)) {
    const std::string stat = read_all(entry.path().string() + "/stat");
    const std::size_t open = stat.find('(');
    const std::size_t close = stat.rfind(')');
    if (close == std::string::npos) continue;  // the thread has just exited
    std::istringstream fields(stat.substr(close + 2));
    const std::vector<std::string> all{std::istream_iterator<std::string>(fields), {}};
    if (all.size() < 13) continue;
    out += entry.path().filename().string() + "\t" + stat.substr(open + 1, close - open - 1) +
           "\t" + all[11] + "\t" + all[12] + "\n";
  }
  return out;
}

std::string heap_text() {
  if (malloc_stats_print == nullptr)
    return "heap statistics are unavailable: this build does not use jemalloc\n";
  std::string out;
  malloc_stats_print([](void* to, const char* text) { *static_cast<std::string*>(to) += text; },
                     &out, "a");
  return out;
}

/// Resolves addresses of the form `0x1234+0x5678` to symbol names, one per line.
std::string names_of(std::string_view addresses) {
  std::string out = "num_symbols: 1\n";
  while (!addresses.empty()) {
    std::string_view one = addresses.substr(0, addresses.find('+'));
    addresses.remove_prefix(std::min(addresses.size(), one.size() + 1));
    const std::string text(one);
    if (one.starts_with("0x")) one.remove_prefix(2);
    const auto address = leading_number<std::uintptr_t>(one, 16).value_or(0);
    Dl_info info{};
    const bool known = ::dladdr(reinterpret_cast<void*>(address), &info) != 0;
    if (known && info.dli_sname != nullptr) out += text + "\t" + info.dli_sname + "\n";
  }
  return out;
}

void send_text(net::HttpReply reply, int status, std::string text) {
  reply.send(status, {{"Content-Type", "text/plain; charset=utf-8"}}, std::move(text));
}

int seconds_of(const net::HttpRequest& request) {
  const int seconds = leading_number<int>(request.query_value("seconds")).value_or(30);
  return std::clamp(seconds, 1, kLongestSeconds);
}

}  // namespace

Profiles::Profiles(Runtime& runtime)
    : clock_(runtime.clock()), loop_(runtime.make_executor("profiles")) {}

Profiles::~Profiles() { loop_->stop(); }

void Profiles::install(net::Server& server) {
  server.add_http({.path = std::string(kRoot),
                   .handler = [this](const net::HttpRequest& request, const net::HttpReply& reply) {
                     answer(request, reply);
                   }});
}

void Profiles::answer(const net::HttpRequest& request, net::HttpReply reply) {
  const std::string_view what = std::string_view(request.path).substr(kRoot.size());
  if (what.empty()) {
    return reply.send(200, {{"Content-Type", "text/html; charset=utf-8"}}, std::string(kIndex));
  }
  if (what == "profile") return sample(request, reply);
  if (what == "cmdline") return send_text(reply, 200, read_all("/proc/self/cmdline"));
  if (what == "threadcreate" || what == "goroutine") return send_text(reply, 200, threads_text());
  if (what == "heap" || what == "allocs") return send_text(reply, 200, heap_text());
  if (what == "symbol") {
    return send_text(reply, 200, names_of(request.method == "POST" ? request.body : request.query));
  }
  send_text(reply, 404, "Unknown profile\n");
}

void Profiles::sample(const net::HttpRequest& request, const net::HttpReply& reply) {
  if (const auto begun = begin_cpu_profile(); !begun) {
    return send_text(reply, 500, "Could not enable CPU profiling: " + begun.error().message + "\n");
  }
  const int seconds = seconds_of(request);
  loop_->post_at(clock_.now() + std::chrono::seconds(seconds),
                 [answer = net::HttpReply(reply)]() mutable {
                   answer.send(200,
                               {{"Content-Type", "application/octet-stream"},
                                {"Content-Disposition", "attachment; filename=\"profile\""}},
                               end_cpu_profile());
                 });
}

}  // namespace truss::member
