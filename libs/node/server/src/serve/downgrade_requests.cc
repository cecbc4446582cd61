#include "serve/downgrade_requests.h"

#include "truss/apply/log_request.h"
#include "truss/server/errors.h"

namespace truss::server {
namespace {

/// Parses `3.5.1` or `3.5` and drops the patch number.
std::optional<Version> target_of(const std::string& text) {
  auto version = parse_version(text);
  if (!version) version = parse_version(text + ".0");
  if (version) version = version->minor_only();
  return version;
}

/// Formats the cluster version for a response: `3.5.0` up to level 3.5, and `3.6` at later levels.
std::string shown(const std::string& cluster_version, CompatLevel level) {
  if (level < CompatLevel::k36) return cluster_version;
  return cluster_version.substr(0, cluster_version.rfind('.'));
}

}  // namespace

void DowngradeRequests::downgrade(DowngradeAction action, const std::string& version,
                                  VersionCallback done, const Requester& requester) {
  if (member_.stopping) return done(Unexpected(errors::stopped()));
  const bool cancels = action == DowngradeAction::kCancel;
  const auto target = cancels ? Version{} : target_of(version);
  if (!target) return done(Unexpected(errors::downgrade_version_format()));
  // The checks below need the latest version and downgrade state.
  proposer_.linearizable_read_notify([this, action, cancels, requester, target = *target,
                                      done = std::move(done)](Result<> read) mutable {
    if (!read) return done(Unexpected(std::move(read).error()));
    const std::string present = shown(member_.membership.version(), member_.level);
    const auto allowed = check(action, target);
    // From 3.6 on, cancelling succeeds even if no downgrade is in progress.
    const bool done_already = !allowed && cancels && member_.level >= CompatLevel::k36;
    if (!allowed && !done_already) return done(Unexpected(allowed.error()));
    if (done_already || action == DowngradeAction::kValidate) return done(present);
    set(
        cancels ? std::string() : target.text(),
        [this, done = std::move(done)](const Result<ApplyResponse>& set) mutable {
          if (!set) return done(Unexpected(set.error()));
          done(shown(member_.membership.version(), member_.level));
        },
        requester);
  });
}

Result<> DowngradeRequests::check(DowngradeAction action, const Version& target) const {
  const bool under_way = member_.membership.downgrade().enabled;
  if (action == DowngradeAction::kCancel) {
    if (!under_way) return Unexpected(errors::no_downgrade());
    return {};
  }
  const auto present = parse_version(member_.membership.version());
  if (!present) return Unexpected(errors::downgrade_no_version());
  if (!is_release_before(target, *present)) return Unexpected(errors::downgrade_target());
  if (under_way) return Unexpected(errors::downgrade_in_process());
  return {};
}

void DowngradeRequests::set(const std::string& target, ApplyCallback done,
                            const Requester& requester) {
  const std::string body =
      encode_body(DowngradeInfoSet{{.target_version = target, .enabled = !target.empty()}});
  proposer_.propose(Op::kDowngradeInfoSet, body, {}, std::move(done), requester);
}

void DowngradeRequests::enabled(absl::AnyInvocable<void(Result<bool>)> done) {
  proposer_.linearizable_read_notify([this, done = std::move(done)](Result<> read) mutable {
    if (!read) return done(Unexpected(std::move(read).error()));
    done(member_.membership.downgrade().enabled);
  });
}

}  // namespace truss::server
