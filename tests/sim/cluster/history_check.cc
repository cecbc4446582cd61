#include <algorithm>
#include <set>

#include "history.h"
#include "trace.h"

namespace truss::simulator {
namespace {

using Finding = std::optional<Violation>;

std::string describe_operation(const Operation& operation) {
  return "\"" + describe(operation.request) + "\", sent to " + operation.member + " at " +
         time_text(operation.sent) + ",";
}

/// A quick filter: whether some step of the request could have made this change.
bool may_cause(const Request& request, const Record& change) {
  const auto matches = [&](const Step& step) {
    return change.version == 0
               ? step.kind == Step::Kind::kDelete && in_range(change.key, step.key, step.range_end)
               : step.value == change.value;
  };
  return std::ranges::any_of(request.success, matches) ||
         std::ranges::any_of(request.failure, matches);
}

class HistoryCheck {
 public:
  explicit HistoryCheck(const History& history) : history_(history) {}

  Finding run() {
    if (Finding found = replay()) return found;
    for (const Operation& operation : history_.operations) {
      if (!operation.response) {
        unanswered_.push_back(&operation);
      } else if (Finding found = check_response(operation)) {
        return found;
      }
    }
    for (const auto& [number, revision] : history_.revisions) {
      if (Finding found = check_cause(number)) return found;
    }
    for (const WatchLog& watch : history_.watches) {
      if (Finding found = check_watch(watch)) return found;
    }
    for (const auto& [id, lease] : history_.leases) {
      if (Finding found = check_lease(id, lease)) return found;
    }
    return std::nullopt;
  }

 private:
  std::int64_t last_revision() const { return std::ssize(states_) - 1; }

  Finding replay() {
    states_.resize(2);  // An empty store has revision 1.
    for (const auto& [number, revision] : history_.revisions) {
      if (number != last_revision() + 1) {
        return Violation{"watch", "no member sent the events of revision " +
                                      std::to_string(last_revision() + 1)};
      }
      states_.push_back(states_.back());
      states_.back().commit(revision.changes);
    }
    return std::nullopt;
  }

  Finding check_response(const Operation& operation) {
    const Request& request = operation.request;
    const Response& response = *operation.response;
    const auto wrong = [&](const char* check, const std::string& why) {
      return Violation{check,
                       describe_operation(operation) + " returned " + describe(response) + why};
    };
    const std::int64_t at = request.revision > 0 ? request.revision : response.revision;
    if (at < 1 || at > last_revision()) return wrong("wrong data", ", which no member applied");

    const Model::Effect write = states_[at - 1].evaluate(request);
    const bool wrote = !write.changes.empty() && write.response == response &&
                       write.changes == history_.revisions.at(at).changes &&
                       history_.revisions.at(at).first_seen >= operation.sent &&
                       claimed_.insert(at).second;
    if (!wrote) {
      Model::Effect read = states_[at].evaluate(request);
      if (request.revision > 0) read.response.revision = response.revision;
      if (!read.changes.empty()) {
        return wrong("wrong write", ", but that revision is " + describe_revision(at) +
                                        " and the model returns " + describe(write.response));
      }
      if (read.response != response) {
        return wrong("wrong data", ", but the model returns " + describe(read.response));
      }
    }
    if (!request.serializable && response.revision - wrote < operation.acknowledged_before) {
      return wrong("linearizability", ", although revision " +
                                          std::to_string(operation.acknowledged_before) +
                                          " had been acknowledged");
    }
    return std::nullopt;
  }

  std::string describe_revision(std::int64_t number) const {
    const auto it = history_.revisions.find(number);
    return it == history_.revisions.end() ? "empty" : describe(it->second.changes);
  }

  /// Returns the lease whose end would make exactly this revision, or 0.
  std::int64_t lease_ended_by(std::int64_t number) const {
    const Records& changes = history_.revisions.at(number).changes;
    const Record* before = states_[number - 1].find(changes.front().key);
    const bool fits = before && states_[number - 1].revoke(before->lease) == changes;
    return fits ? before->lease : 0;
  }

  /// Returns the earliest time at which the lease was allowed to end.
  MonoTime earliest_end(std::int64_t id) const {
    const auto it = history_.leases.find(id);
    if (it == history_.leases.end()) return MonoTime::max();
    MonoTime latest;
    for (const LeaseLog::Promise& promise : it->second.promises) {
      MonoTime end = promise.sent + promise.ttl;
      for (const auto& [from, to] : history_.cluster_pauses) {
        if (from >= promise.sent && from < end) end += to - from;
      }
      latest = std::max(latest, end);
    }
    return std::min(latest, it->second.revoke_sent);
  }

  Violation ended_early(std::int64_t id, MonoTime ended) const {
    return {"lease", "lease " + std::to_string(id) + " had ended at " + time_text(ended) +
                         ", but it was promised until " + time_text(earliest_end(id))};
  }

  Finding check_cause(std::int64_t number) {
    if (claimed_.contains(number)) return std::nullopt;
    const Revision& revision = history_.revisions.at(number);
    const std::int64_t lease = lease_ended_by(number);
    if (lease != 0 && revision.first_seen >= earliest_end(lease)) return std::nullopt;
    std::set<const Operation*> visited;
    if (assign_cause(number, visited)) return std::nullopt;
    if (lease != 0) return ended_early(lease, revision.first_seen);
    return Violation{"wrong write", "no request explains " + describe(revision.changes) +
                                        ", which " + revision.member + " applied at " +
                                        time_text(revision.first_seen)};
  }

  /// Finds an unanswered request that makes this revision. Several deletes can explain the same
  /// revision, so this is a step of a bipartite matching: it may reassign an earlier revision.
  bool assign_cause(std::int64_t number, std::set<const Operation*>& visited) {
    const Revision& revision = history_.revisions.at(number);
    for (const Operation* operation : unanswered_) {
      if (operation->sent > revision.first_seen) break;
      if (!may_cause(operation->request, revision.changes.front()) ||
          states_[number - 1].evaluate(operation->request).changes != revision.changes ||
          !visited.insert(operation).second) {
        continue;
      }
      const auto taken = effects_.find(operation);
      if (taken != effects_.end() && !assign_cause(taken->second, visited)) continue;
      effects_[operation] = number;
      return true;
    }
    return false;
  }

  Finding check_watch(const WatchLog& watch) const {
    Records expected;
    for (const auto& [number, revision] : history_.revisions) {
      if (number < watch.first_revision || number > watch.complete_through) continue;
      for (const Record& change : revision.changes) {
        if (in_range(change.key, watch.key, watch.range_end)) expected.push_back(change);
      }
    }
    if (expected == watch.events) return std::nullopt;
    const auto [want, got] = std::ranges::mismatch(expected, watch.events);
    return Violation{
        "watch", "the watch from revision " + std::to_string(watch.first_revision) + " received " +
                     (got == watch.events.end() ? "nothing" : describe(Records{*got})) +
                     " instead of " +
                     (want == expected.end() ? "nothing" : describe(Records{*want}))};
  }

  Finding check_lease(std::int64_t id, const LeaseLog& lease) const {
    if (lease.reported_missing < earliest_end(id)) return ended_early(id, lease.reported_missing);
    const MonoTime ended = std::min(lease.reported_missing, lease.revoke_acknowledged);
    if (lease.last_confirmed > ended) {
      return Violation{"lease", "lease " + std::to_string(id) + " had ended at " +
                                    time_text(ended) + ", but a request that was sent at " +
                                    time_text(lease.last_confirmed) + " found it alive"};
    }
    if (lease.revoked_at > 0 && lease.revoked_at <= last_revision() &&
        !states_[lease.revoked_at].revoke(id).empty()) {
      return Violation{"lease", "lease " + std::to_string(id) + " kept keys after its revocation"};
    }
    return std::nullopt;
  }

  const History& history_;
  std::vector<Model> states_;       ///< indexed by revision
  std::set<std::int64_t> claimed_;  ///< the revisions made by acknowledged requests
  std::vector<const Operation*> unanswered_;
  std::map<const Operation*, std::int64_t> effects_;  ///< the revisions of unanswered requests
};

}  // namespace

std::optional<Violation> check_history(const History& history) {
  return HistoryCheck(history).run();
}

}  // namespace truss::simulator
