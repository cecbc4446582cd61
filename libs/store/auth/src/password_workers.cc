#include "truss/auth/password_workers.h"

#include <openssl/crypto.h>

#include <algorithm>
#include <mutex>
#include <optional>
#include <system_error>
#include <utility>
#include <vector>

#include "password_cache.h"
#include "text_map.h"
#include "truss/common/round_robin_queue.h"

/// A request becomes a Job in one fair queue, from which each worker takes one job at a time. A job
/// either hashes a password or checks one. Only a check has a `mac`, which identifies its user,
/// hash and password. Identical checks wait in `waiters` for the same job.
namespace truss::auth {
namespace {

Unexpected too_many() { return fail(Code::kResourceExhausted, "etcdserver: too many requests"); }
Unexpected timed_out() { return fail(Code::kUnavailable, "etcdserver: request timed out"); }
Unexpected stopped() { return fail(Code::kUnavailable, "etcdserver: server stopped"); }

/// Returns a hash that matches no password, but takes as long to check as a real hash of this cost.
std::string dummy_hash(int cost) {
  const std::string digits = std::to_string(cost);
  return "$2a$" + std::string(digits.size() < 2 ? "0" : "") + digits + "$CCCCCCCCCCCCCCCCCCCCC." +
         std::string(31, '.');
}

/// bcrypt uses kMaxPasswordBytes at most, and one more byte shows that a password is too long.
std::string significant_part(const std::string& password) {
  return password.substr(0, kMaxPasswordBytes + 1);
}

int usable(int cost) {
  return cost < kMinBcryptCost || cost > kMaxBcryptCost ? kDefaultBcryptCost : cost;
}

}  // namespace

struct PasswordWorkers::Impl {
  struct Waiter {
    CheckDone done;
    Duration* work;
  };
  using CheckDones = std::vector<Waiter>;
  struct Job {
    std::string password;
    std::string hash;  ///< the hash to check against; empty for a hashing job
    std::string mac;   ///< for a check, the key in `waiters`
    HashDone hashed;
    MonoTime since;
    Duration* work = nullptr;  ///< receives the time that a hashing job took
  };
  using Jobs = RoundRobinQueue<Job, 2>;  ///< by client address and user
  struct Worker {
    std::unique_ptr<Executor> loop;
    bool busy = false;
    bool yields = false;  ///< the current job runs at a low priority
  };

  Impl(Runtime& runtime, PasswordOptions given)
      : options(std::move(given)), clock(runtime.clock()), cache(options.remembered) {
    options.cost = usable(options.cost);
    for (std::size_t i = 0; i < std::max<std::size_t>(options.threads, 1); ++i) {
      workers.push_back({runtime.make_executor("password-" + std::to_string(i))});
    }
  }

  /// Queues a job. Requires the mutex. If there is no room, returns the job that must be rejected.
  std::optional<Job> enqueue(const Jobs::Path& path, Job job) {
    if (stopping) return job;
    job.since = clock.now();
    jobs.push(path, std::move(job));
    if (jobs.size() > options.max_waiting) return jobs.evict();
    const auto idle = std::find_if(workers.begin(), workers.end(),
                                   [](const Worker& worker) { return !worker.busy; });
    if (idle != workers.end()) {
      idle->busy = true;
      idle->loop->post([this, worker = &*idle] { work(*worker); });
    }
    return std::nullopt;
  }

  void reject(Job& job, const Unexpected& error) {
    OPENSSL_cleanse(job.password.data(), job.password.size());
    job.mac.empty() ? job.hashed(error) : answer(job.mac, error);
  }

  void work(Worker& worker) {
    Job job;
    {
      const std::lock_guard lock(mutex);
      if (jobs.empty()) {
        worker.busy = false;
        taken_in_a_row = 0;
        return;
      }
      job = jobs.pop();
      worker.yields = ++taken_in_a_row > options.flood_after && &worker != &workers.front();
    }
    const bool late = clock.now() - job.since > options.patience;
    if (late) {
      reject(job, timed_out());
    } else if (job.mac.empty()) {
      Result<std::string> hash;
      const MonoTime start = clock.now();
      compute(worker, [&] { hash = hash_password(job.password, options.cost); });
      if (job.work != nullptr) *job.work += clock.now() - start;
      job.hashed(std::move(hash));
    } else {
      compare(worker, job);
    }
    OPENSSL_cleanse(job.password.data(), job.password.size());
    worker.loop->post([this, &worker] { work(worker); });
  }

  /// Runs bcrypt. A thread cannot raise its priority again, so a worker that yields uses a
  /// temporary thread instead of lowering the priority of a pooled one.
  void compute(const Worker& worker, const std::function<void()>& bcrypt) {
    if (!worker.yields) return bcrypt();
    try {
      Thread("password", [&] {
        options.on_spare_thread();
        bcrypt();
      }).join();
    } catch (const std::system_error&) {
      bcrypt();  // The process has reached its limit of threads.
    }
  }

  void compare(const Worker& worker, const Job& job) {
    bool matches = false;
    const MonoTime start = clock.now();
    compute(worker, [&] { matches = password_matches(job.hash, job.password); });
    if (matches) {
      const std::lock_guard lock(mutex);
      cache.add(job.mac, clock.now());
    }
    answer(job.mac, matches, clock.now() - start);
  }

  /// Passes `result` to all callers that wait for this check, and divides `took` among them.
  void answer(const std::string& mac, const Result<bool>& result, Duration took = {}) {
    CheckDones notified;
    {
      const std::lock_guard lock(mutex);
      const auto it = waiters.find(mac);
      if (it == waiters.end()) return;
      notified = std::move(it->second);
      waiters.erase(it);
    }
    for (Waiter& waiter : notified) {
      if (waiter.work != nullptr) *waiter.work += took / std::ssize(notified);
      waiter.done(result);
    }
  }

  PasswordOptions options;
  Clock& clock;
  std::mutex mutex;
  bool stopping = false;
  PasswordCache cache;
  Jobs jobs;
  std::size_t taken_in_a_row = 0;  ///< jobs taken since a worker last found the queue empty
  TextMap<CheckDones> waiters;     ///< the callbacks waiting for each check, by MAC
  std::vector<Worker> workers;     // declared last, because its threads use the members above
};

PasswordWorkers::PasswordWorkers(Runtime& runtime, PasswordOptions options)
    : impl_(std::make_unique<Impl>(runtime, std::move(options))) {}

PasswordWorkers::~PasswordWorkers() { stop(); }

void PasswordWorkers::hash(std::string password, HashDone done, Duration* work) {
  std::unique_lock lock(impl_->mutex);
  auto rejected =
      impl_->enqueue({}, {significant_part(password), {}, {}, std::move(done), {}, work});
  const bool stopping = impl_->stopping;
  lock.unlock();
  OPENSSL_cleanse(password.data(), password.size());
  if (rejected) impl_->reject(*rejected, stopping ? stopped() : too_many());
}

void PasswordWorkers::check(std::string_view user, std::string_view hash, std::string password,
                            CheckDone done, std::string_view host, Duration* work) {
  const std::string stored = hash.empty() ? dummy_hash(impl_->options.cost) : std::string(hash);
  const std::string mac = impl_->cache.mac(user, stored, password);
  const std::hash<std::string_view> hash_of;
  std::optional<Impl::Job> rejected;
  std::unique_lock lock(impl_->mutex);
  const bool is_cached = impl_->cache.holds(mac, impl_->clock.now());
  if (!is_cached && !impl_->waiters.contains(mac)) {
    rejected = impl_->enqueue({hash_of(host), hash_of(user)},
                              {significant_part(password), stored, mac, {}, {}});
  }
  OPENSSL_cleanse(password.data(), password.size());
  if (is_cached) {
    lock.unlock();
    return done(true);
  }
  impl_->waiters[mac].push_back({std::move(done), work});
  const bool stopping = impl_->stopping;
  lock.unlock();
  if (rejected) impl_->reject(*rejected, stopping ? stopped() : too_many());
}

void PasswordWorkers::stop() {
  Impl::Jobs jobs;
  {
    const std::lock_guard lock(impl_->mutex);
    impl_->stopping = true;
    std::swap(jobs, impl_->jobs);
  }
  while (!jobs.empty()) {
    Impl::Job job = jobs.pop();
    impl_->reject(job, stopped());
  }
  for (Impl::Worker& worker : impl_->workers) worker.loop->stop();
}

}  // namespace truss::auth
