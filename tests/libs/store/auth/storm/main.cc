// Measures failover when many clients lose their member at the same time and log in at the others.
//
// Usage: truss_login_storm --clients N --users N --first HOST:PORT --then HOST:PORT[,HOST:PORT]
//
// The users are user0, user1 and so on. Each user's password is its name, and each may read the key
// "k". All clients log in at `first` and read, and the program prints "ready". A line on stdin
// signals that `first` is down. All clients then log in at the other members and read, retrying
// every 100 ms until they succeed. The program prints the time from that line to the last response,
// as JSON.
#include <condition_variable>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <memory>
#include <mutex>
#include <sstream>
#include <string>
#include <vector>

#include "truss/common/text.h"
#include "truss/net/channel.h"
#include "truss/proto/rpc.pb.h"

namespace truss::storm {
namespace {

namespace pb = ::etcdserverpb;

constexpr Duration kPause = std::chrono::milliseconds(100);
constexpr Duration kTimeout = std::chrono::seconds(10);
constexpr std::size_t kGentle = 64;  // concurrent logins during setup
constexpr std::size_t kThreads = 2;

struct Options {
  std::size_t clients = 10'000;
  std::size_t users = 100;
  std::string first;
  std::vector<std::string> others;
};

/// A countdown latch. wait() returns when the count reaches zero.
class Latch {
 public:
  explicit Latch(std::size_t count) : count_(count) {}
  void arrive() {
    const std::lock_guard lock(mutex_);
    if (--count_ == 0) zero_.notify_all();
  }
  void wait() {
    std::unique_lock lock(mutex_);
    zero_.wait(lock, [this] { return count_ == 0; });
  }

 private:
  std::mutex mutex_;
  std::condition_variable zero_;
  std::size_t count_;
};

SharedBytes encode(const google::protobuf::Message& message) {
  const std::string bytes = message.SerializeAsString();
  return SharedBytes::copy(bytes);
}

/// Counts the errors that clients received, by message.
class Refusals {
 public:
  void add(const std::string& why) {
    const std::lock_guard lock(mutex_);
    ++counts_[why];
  }
  void clear() {
    const std::lock_guard lock(mutex_);
    counts_.clear();
  }
  /// Returns the counts as JSON, such as `{"etcdserver: no leader":12}`.
  std::string json() const {
    const std::lock_guard lock(mutex_);
    std::string out = "{";
    for (const auto& [why, count] : counts_) {
      if (out.size() > 1) out += ',';
      append_json_string(out, why);
      out += ':' + std::to_string(count);
    }
    return out + '}';
  }

 private:
  mutable std::mutex mutex_;
  std::map<std::string, std::size_t> counts_;
};

/// One client: a connection to its first member, and one to another.
class Client {
 public:
  Client(net::IoThread& thread, Clock& clock, std::string user, const std::string& first,
         const std::string& other, Refusals& refusals)
      : thread_(thread),
        clock_(clock),
        user_(std::move(user)),
        refusals_(refusals),
        first_(thread, clock, first),
        other_(thread, clock, other) {}

  void log_in_first(Latch& served) { log_in(first_, served); }
  void log_in_again(Latch& served) { log_in(other_, served); }

 private:
  void log_in(net::Channel& channel, Latch& served) {
    pb::AuthenticateRequest request;
    request.set_name(user_);
    request.set_password(user_);
    channel.unary("/etcdserverpb.Auth/Authenticate", encode(request),
                  [this, &channel, &served](Result<SharedBytes> answer) {
                    pb::AuthenticateResponse response;
                    if (!answer || !response.ParseFromArray(answer->view().data(),
                                                            static_cast<int>(answer->size()))) {
                      return try_again(channel, served, answer);
                    }
                    read(channel, served, response.token());
                  },
                  {{}, kTimeout});
  }
  void read(net::Channel& channel, Latch& served, const std::string& token) {
    pb::RangeRequest request;
    request.set_key("k");
    channel.unary("/etcdserverpb.KV/Range", encode(request),
                  [this, &channel, &served](Result<SharedBytes> answer) {
                    answer ? served.arrive() : try_again(channel, served, answer);
                  },
                  {{{"token", token}}, kTimeout});
  }
  void try_again(net::Channel& channel, Latch& served, const Result<SharedBytes>& answer) {
    refusals_.add(answer ? "no token" : answer.error().message);
    thread_.post_at(clock_.now() + kPause, [this, &channel, &served] { log_in(channel, served); });
  }

  net::IoThread& thread_;
  Clock& clock_;
  std::string user_;
  Refusals& refusals_;
  net::Channel first_;
  net::Channel other_;
};

std::vector<std::string> split(const std::string& list) {
  std::vector<std::string> out;
  std::istringstream in(list);
  for (std::string part; std::getline(in, part, ',');) out.push_back(part);
  return out;
}

bool parse(int argc, char** argv, Options& out) {
  for (int i = 1; i + 1 < argc; i += 2) {
    const std::string flag = argv[i];
    const std::string value = argv[i + 1];
    if (flag == "--clients") out.clients = std::strtoul(value.c_str(), nullptr, 10);
    if (flag == "--users") out.users = std::strtoul(value.c_str(), nullptr, 10);
    if (flag == "--first") out.first = value;
    if (flag == "--then") out.others = split(value);
  }
  return out.clients > 0 && out.users > 0 && !out.first.empty() && !out.others.empty();
}

int run(const Options& options) {
  SystemClock clock;
  std::vector<std::unique_ptr<net::IoThread>> threads;
  for (std::size_t i = 0; i < kThreads; ++i) {
    threads.push_back(std::make_unique<net::IoThread>("storm", clock));
  }
  Refusals refusals;
  std::vector<std::unique_ptr<Client>> clients;
  for (std::size_t i = 0; i < options.clients; ++i) {
    clients.push_back(std::make_unique<Client>(
        *threads[i % kThreads], clock, "user" + std::to_string(i % options.users), options.first,
        options.others[i % options.others.size()], refusals));
  }
  for (std::size_t i = 0; i < clients.size(); i += kGentle) {
    const std::size_t end = std::min(i + kGentle, clients.size());
    Latch served(end - i);
    for (std::size_t j = i; j < end; ++j) clients[j]->log_in_first(served);
    served.wait();
  }
  std::printf("ready\n");
  std::fflush(stdout);
  if (std::getchar() == EOF) return 2;
  refusals.clear();
  const MonoTime start = clock.now();
  Latch served(clients.size());
  for (const auto& client : clients) client->log_in_again(served);
  served.wait();
  const double seconds = std::chrono::duration<double>(clock.now() - start).count();
  std::printf("{\"clients\":%zu,\"users\":%zu,\"seconds\":%.2f,\"refusals\":%s}\n", options.clients,
              options.users, seconds, refusals.json().c_str());
  return 0;
}

}  // namespace
}  // namespace truss::storm

int main(int argc, char** argv) {
  truss::storm::Options options;
  if (truss::storm::parse(argc, argv, options)) return truss::storm::run(options);
  std::fprintf(stderr,
               "usage: truss_login_storm --clients N --users N --first HOST:PORT --then "
               "HOST:PORT[,HOST:PORT]\n");
  return 2;
}
