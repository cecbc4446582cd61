#include "truss/snaptool/undelete.h"

#include <span>
#include <utility>
#include <vector>

#include "truss/snaptool/diff.h"

namespace truss::snaptool {
namespace {

using client::Client;
using Kind = UndeleteStep::Kind;

// Below etcd's defaults for one transaction: 128 operations, 1.5 MiB.
constexpr std::size_t kMaxOps = 64;
constexpr std::uint64_t kMaxBytes = 512u << 10;

/// A write that waits for its transaction.
struct Write {
  Client::GuardedPut put;
  Kind kind = Kind::kRestore;
  bool had_lease = false;
};

/// Whether the member rejected a request for its size or its number of operations.
bool exceeds_limit(const Error& error) {
  const auto says = [&](const char* text) { return error.message.find(text) != std::string::npos; };
  return says("request is too large") || says("too many operations") || says("larger than max");
}

class Undeleter {
 public:
  Undeleter(const UndeleteSource& from, Client& to, const UndeleteOptions& options, bool writing,
            const UndeleteSink& sink)
      : from_(from), to_(to), options_(options), writing_(writing), sink_(sink) {}

  /// A: the file. B: the member.
  Result<> add(const Difference& d) {
    if (d.kind == Difference::Kind::kAdded) return {};  // the file knows nothing of it
    const bool absent = d.kind == Difference::Kind::kRemoved;
    Write write{{std::string(d.a.key), std::string(d.a.value), absent ? 0 : d.b.mod_revision},
                absent ? Kind::kRestore : Kind::kOverwrite,
                d.a.lease != 0};
    if (!absent && options_.if_changed != IfChanged::kOverwrite) {
      TRUSS_TRY(from_.unchanged());
      ++counts.changed;
      tell(write, Kind::kChanged);
      return {};
    }
    // The guard repeats the key.
    const std::uint64_t bytes = 2 * write.put.key.size() + write.put.value.size();
    if (batch_.size() == kMaxOps || bytes_ + bytes > kMaxBytes) TRUSS_TRY(flush());
    bytes_ += bytes;
    batch_.push_back(std::move(write));
    return {};
  }

  Result<> flush() {
    const std::vector<Write> batch = std::exchange(batch_, {});
    bytes_ = 0;
    TRUSS_TRY(from_.unchanged());  // nothing of a page that was written over goes to the cluster
    return batch.empty() ? Result<>() : write_batch(batch);
  }

  UndeleteCounts counts;

 private:
  void tell(const Write& write, Kind kind) {
    sink_({kind, write.put.key, write.put.value.size(), write.put.mod_revision});
  }
  void settle(const Write& write, bool done) {
    if (!done) {
      ++counts.raced;
      return tell(write, Kind::kRaced);
    }
    ++(write.kind == Kind::kRestore ? counts.restored : counts.overwritten);
    counts.had_lease += write.had_lease ? 1 : 0;
    tell(write, write.kind);
  }
  /// Halves a batch until its guards hold and it fits the member's limits, which may be lowered.
  Result<> write_batch(std::span<const Write> batch) {
    auto done = commit(batch);
    if (!done && exceeds_limit(done.error()) && batch.size() == 1 && options_.unguarded)
      done = put_unguarded(batch.front().put);
    if (!done && !exceeds_limit(done.error())) return Unexpected(done.error());
    if (batch.size() > 1 && !done.value_or(false)) {
      TRUSS_TRY(write_batch(batch.first(batch.size() / 2)));
      return write_batch(batch.subspan(batch.size() / 2));
    }
    if (done) {
      for (const Write& write : batch) settle(write, *done);
    } else {
      ++counts.too_large;
      tell(batch.front(), Kind::kTooLarge);
    }
    return {};
  }
  /// Returns the key at a revision. An absent key has the mod revision 0.
  Result<client::KeyValue> key_at(const std::string& key, std::int64_t revision) {
    TRUSS_ASSIGN(auto found, to_.range(key, {}, 0, revision));
    return found.kvs.empty() ? client::KeyValue() : std::move(found.kvs.front());
  }
  /// Checks the guard before and after a plain put, and returns whether the put stands.
  Result<bool> put_unguarded(const Client::GuardedPut& put) {
    TRUSS_ASSIGN(const auto before, key_at(put.key, 0));
    if (before.mod_revision != put.mod_revision) return false;
    TRUSS_ASSIGN(const client::Header header, to_.put(put.key, put.value));
    ++counts.transactions;
    counts.revision = header.revision;
    TRUSS_ASSIGN(const auto replaced, key_at(put.key, header.revision - 1));
    if (replaced.mod_revision == put.mod_revision || replaced.mod_revision == 0) return true;
    TRUSS_ASSIGN(const auto now, key_at(put.key, 0));
    if (now.mod_revision == header.revision)
      TRUSS_TRY(to_.put(put.key, replaced.value, replaced.lease));
    return false;
  }
  Result<bool> commit(std::span<const Write> batch) {
    if (!writing_) return true;
    std::vector<Client::GuardedPut> puts;
    for (const Write& write : batch) puts.push_back(write.put);
    TRUSS_ASSIGN(const auto header, to_.put_guarded(puts));
    if (!header) return false;
    ++counts.transactions;
    counts.revision = header->revision;
    return true;
  }

  const UndeleteSource& from_;
  Client& to_;
  const UndeleteOptions& options_;
  const bool writing_;
  const UndeleteSink& sink_;
  std::vector<Write> batch_;
  std::uint64_t bytes_ = 0;
};

Result<UndeleteCounts> pass(const UndeleteSource& from, Client& to, const UndeleteOptions& options,
                            bool writing, const UndeleteSink& sink) {
  auto opened = from.open();
  TRUSS_TRY(from.unchanged());
  TRUSS_ASSIGN(const auto source, std::move(opened));
  TRUSS_ASSIGN(const auto member, live_keys(to, options.range, 0));
  Undeleter undeleter(from, to, options, writing, sink);
  undeleter.counts.revision = member->revision();
  const auto restore_all = [&]() -> Result<> {
    const auto compared = diff_sources(*source, *member, false,
                                       [&](const Difference& d) { return undeleter.add(d); });
    TRUSS_TRY(from.unchanged());
    TRUSS_TRY(compared);
    undeleter.counts.source_has_keys = compared->a_has_keys;
    return undeleter.flush();
  };
  const Result<> done = restore_all();
  if (done) return undeleter.counts;
  const std::uint64_t written = undeleter.counts.restored + undeleter.counts.overwritten;
  if (!writing || written == 0) return Unexpected(done.error());
  return fail("stopped after restoring " + std::to_string(written) + " keys", done.error());
}

}  // namespace

Result<UndeleteCounts> undelete(const UndeleteSource& from, client::Client& to,
                                const UndeleteOptions& options, const UndeleteSink& sink) {
  if (options.if_changed == IfChanged::kRefuse || options.dry_run) {
    // A look first: a changed key means that nothing is written.
    const UndeleteSink quiet = [](const UndeleteStep&) {};
    TRUSS_ASSIGN(UndeleteCounts seen,
                 pass(from, to, options, false, options.dry_run ? sink : quiet));
    seen.refused = options.if_changed == IfChanged::kRefuse && seen.changed > 0;
    if (options.dry_run) return seen;
    if (seen.refused) {
      TRUSS_ASSIGN(seen, pass(from, to, options, false, [&](const UndeleteStep& step) {
                     if (step.kind == Kind::kChanged) sink(step);
                   }));
      seen.refused = true;
      seen.restored = seen.overwritten = seen.had_lease = 0;
      return seen;
    }
  }
  return pass(from, to, options, true, sink);
}

}  // namespace truss::snaptool
