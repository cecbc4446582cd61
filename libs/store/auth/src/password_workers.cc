#include "truss/auth/password_workers.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

#include <algorithm>
#include <array>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "text_map.h"
#include "truss/common/check.h"
#include "truss/common/clock.h"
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

constexpr std::size_t kMaxKept = 65536;

/// The length prefix keeps different sequences of parts from giving the same text.
void append_part(std::string& out, std::string_view part) {
  out += std::to_string(part.size());
  out += ':';
  out += part;
}

/// Caches successful password checks for a short time, without storing the passwords.
/// Thread: not thread-safe, unless stated otherwise.
class PasswordCache {
 public:
  explicit PasswordCache(Duration remembered) : remembered_(remembered) {}
  ~PasswordCache() { OPENSSL_cleanse(key_.data(), key_.size()); }

  PasswordCache(const PasswordCache&) = delete;
  PasswordCache& operator=(const PasswordCache&) = delete;

  /// Returns the HMAC-SHA-256 of the arguments, under a key private to this object. Thread: any.
  std::string mac(std::string_view user, std::string_view hash, std::string_view password) const {
    // Generate the key on first use, because OpenSSL's random generator allocates 250 KiB and many
    // clusters have no users.
    std::call_once(key_made_, [this] {
      TRUSS_CHECK(RAND_bytes(key_.data(), static_cast<int>(key_.size())) == 1);
    });
    std::string text;
    text.reserve(user.size() + hash.size() + password.size() + 64);
    append_part(text, user);
    append_part(text, hash);
    append_part(text, password);
    std::string out(EVP_MAX_MD_SIZE, '\0');
    unsigned size = 0;
    HMAC(EVP_sha256(), key_.data(), static_cast<int>(key_.size()),
         reinterpret_cast<const unsigned char*>(text.data()), text.size(),
         reinterpret_cast<unsigned char*>(out.data()), &size);
    OPENSSL_cleanse(text.data(), text.size());
    out.resize(size);
    return out;
  }

  void add(const std::string& mac, MonoTime now) {
    if (until_.size() >= kMaxKept) {
      std::erase_if(until_, [now](const auto& entry) { return entry.second < now; });
    }
    if (until_.size() < kMaxKept) until_[mac] = now + remembered_;
  }

  /// Whether `mac` is cached. A hit renews the entry. Otherwise, a busy machine on which hashing
  /// all passwords takes longer than the cache lifetime would never catch up.
  bool holds(const std::string& mac, MonoTime now) {
    const auto it = until_.find(mac);
    if (it == until_.end()) return false;
    if (now < it->second) {
      it->second = now + remembered_;
      return true;
    }
    until_.erase(it);
    return false;
  }

 private:
  const Duration remembered_;
  mutable std::once_flag key_made_;
  mutable std::array<unsigned char, 32> key_{};
  TextMap<MonoTime> until_;
};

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
