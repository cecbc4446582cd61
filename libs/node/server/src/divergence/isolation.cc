#include "divergence/isolation.h"

#include <algorithm>
#include <utility>

#include "truss/common/file_writes.h"

namespace truss::server {
namespace {

constexpr std::uint64_t kMaxDivergentMarkerBytes = 64;

}  // namespace

Isolation::Isolation(Dependencies dependencies)
    : p_(dependencies),
      member_(dependencies.member),
      executor_(dependencies.peer_rpc.executor()),
      serial_(static_cast<std::uint64_t>(member_.clock().wall().time_since_epoch().count())) {}

Result<> Isolation::start(bool has_new_data) {
  FileSystem& files = member_.env.files;
  if (exists(files, member_.dir.divergent())) {
    // A marker that is unreadable or incomplete counts as this member's.
    const std::string text =
        read_file(files, member_.dir.divergent(), kMaxDivergentMarkerBytes).value_or("");
    if (has_new_data || (text.ends_with('\n') && text != marker_text())) {
      TRUSS_TRY(remove_marker());
    } else {
      has_saved_marker_ = true;
      isolate(p_.store.current_revision());
      member_.health.set_state(ServingState::kNotServing);
    }
  }
  serve_extensions();
  return {};
}

void Isolation::serve_extensions() {
  p_.peer_rpc.handle(kDataReportExtension, [this](const std::string&, PeerRpcService::Reply reply) {
    report([respond = std::move(reply)](const DataReport& own) mutable { respond(own.encode()); });
  });
  p_.peer_rpc.handle(kDataVerdictExtension,
                     [this](const std::string& body, PeerRpcService::Reply reply) {
                       const auto verdict = DataVerdict::decode(body);
                       if (!verdict)
                         return reply(fail(Code::kInvalidArgument, "the verdict is malformed"));
                       accept(*verdict);
                       reply(std::string());
                     });
}

/// Only the apply executor sees an index together with its revision. They do not belong together
/// while the member replays its log, installs a snapshot or recovers lost data.
void Isolation::report(absl::AnyInvocable<void(DataReport)> done) {
  executor_.post([this, respond = std::move(done)]() mutable {
    DataReport own{member_.id, ++serial_, member_.health.is_isolated()};
    p_.apply_executor.post([this, own, deliver = std::move(respond)]() mutable {
      const LiveStatus& status = member_.status;
      if (status.may_serve && !status.applying_snapshot && status.applied > 0 &&
          status.applied == p_.backend.consistent_index()) {
        own.applied = status.applied_index();
        own.revision = p_.store.current_revision();
      }
      deliver(own);
    });
  });
}

void Isolation::accept(const DataVerdict& verdict) {
  executor_.post([this, verdict] {
    if (verdict.serial != serial_ || verdict.leader.value() != member_.status.leader) return;
    ++serial_;
    if (verdict.differs) {
      isolate(verdict.revision);
      save_marker();
    } else if (verdict.revision >= differs_at_) {
      release("its data agrees with the majority's again");
    }
  });
}

void Isolation::record_new_database() {
  executor_.post([this] {
    ++serial_;
    release("a snapshot from the leader has replaced its database");
  });
}

void Isolation::isolate(std::int64_t revision) {
  if (!member_.health.is_isolated()) {
    // If only the revision numbers have shown the difference, it may lie after `revision`.
    differs_at_ = p_.store.current_revision();
    member_.health.set_isolated(true);
    member_.logger().error(
        "this member's data differs from that of an identical majority, so it does not serve "
        "clients, lead or donate data; stop it, move its data directory aside, and start it with "
        "--rejoin (see docs/guides/troubleshooting.md)",
        {{"data-dir", member_.config.data_dir}, {"revision", revision}});
  }
  differs_at_ = std::max(differs_at_, revision);
}

/// After a failure, the verdict of the next comparison causes another attempt.
void Isolation::save_marker() {
  if (has_saved_marker_) return;
  const Result<> saved = replace_file(member_.env.files, member_.dir.divergent(), marker_text());
  has_saved_marker_ = saved.has_value();
  if (saved) return;
  member_.logger().warn("failed to record on disk that this member's data differs; retrying",
                        {{"path", member_.dir.divergent()}, {"error", saved.error().message}});
}

Result<> Isolation::remove_marker() {
  FileSystem& files = member_.env.files;
  has_saved_marker_ = false;
  if (exists(files, member_.dir.divergent())) TRUSS_TRY(files.remove(member_.dir.divergent()));
  return files.sync_dir(member_.dir.member);
}

/// After a failure, the member stays isolated until the next comparison.
void Isolation::release(std::string_view reason) {
  if (!member_.health.is_isolated()) return;
  if (const Result<> removed = remove_marker(); !removed) {
    return member_.logger().warn(
        "failed to remove the marker file of a member whose data differed; retrying",
        {{"path", member_.dir.divergent()}, {"error", removed.error().message}});
  }
  member_.health.set_isolated(false);
  member_.logger().info("this member's data no longer differs", {{"reason", reason}});
}

std::string Isolation::marker_text() const {
  return id_text(member_.id) + " " + id_text(member_.cluster) + "\n";
}

}  // namespace truss::server
