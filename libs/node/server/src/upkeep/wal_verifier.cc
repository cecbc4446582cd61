#include "upkeep/wal_verifier.h"

#include <cerrno>

#include "truss/wal/resume.h"

namespace truss::server {
namespace {

/// The disk is left to the first requests for this long. It is also the pause before a retry.
constexpr Duration kWalVerifierDelay = std::chrono::seconds(5);
/// With the kernel's smallest usual readahead, this is one operation.
constexpr std::uint64_t kWalVerifierStepBytes = 128 << 10;

/// Verifies the older part of the WAL, which the start has skipped, in small steps that the
/// member's I/O budget paces. Each step schedules a copy of this object, so it needs no owner.
struct WalVerifier {
  void schedule(MonoTime when) const {
    executor.post_at(when, [self = *this]() mutable { self.step(); });
  }

  void step() {
    const MonoTime start = member.clock().now();
    const auto bytes =
        wal::verify_records(member.env.files, member.dir.wal, next, end, kWalVerifierStepBytes);
    if (!bytes) return failed(bytes.error());
    if (*bytes == 0) return member.logger().info("verified the older part of the WAL", {});
    const mvcc::IoCost cost{std::max<std::uint64_t>(*bytes / kWalVerifierStepBytes, 1), *bytes};
    schedule(member.io_budget->charge(mvcc::IoBudget::Priority::kRoutine, cost, start,
                                      member.clock().now()));
  }

  void failed(const Error& error) const {
    if (error.sys_errno == EMFILE || error.sys_errno == ENFILE || error.sys_errno == ENOMEM) {
      return schedule(member.clock().now() + kWalVerifierDelay);
    }
    writer.forget_resume_point();
    member.logger().error(
        "an older part of the WAL is unreadable; the database covers its entries; check the disk, "
        "and restart the member to repair the WAL",
        {{"error", error.message}});
  }

  ThisMember& member;
  Executor& executor;
  WalThread& writer;
  wal::ResumePoint end;
  wal::ResumePoint next{};
};

}  // namespace

void verify_skipped_wal(ThisMember& member, Executor& executor, WalThread& wal,
                        const wal::ResumePoint& end) {
  WalVerifier{member, executor, wal, end}.schedule(member.clock().now() + kWalVerifierDelay);
}

}  // namespace truss::server
