#pragma once

#include <string>
#include <vector>

#include "getter.h"
#include "metrics_text.h"
#include "truss/peertool/doctor.h"

namespace truss::peertool {

/// What the members of a cluster say of themselves in their /metrics, before and after the other
/// tests: GET requests only. Blocks. Thread: one.
class MemberWatch {
 public:
  /// Each of `options.peers` that answers names the members of its cluster and their client URLs.
  MemberWatch(Runtime& runtime, const DoctorOptions& options);

  void begin();
  /// One of each member, this machine's included. Empty if no peer named any.
  std::vector<MemberFindings> end();
  /// Valid after begin(). There is more than one entry if the peers disagree.
  const std::vector<ClusterFindings>& clusters() const { return clusters_; }

 private:
  struct Subject {
    std::uint64_t id = 0;
    MemberFindings findings;
    MetricsReader before;
    MonoTime read_at;
  };
  void meet_members();
  void read(Subject& subject);

  Clock& clock_;
  Getter getter_;
  const std::vector<std::string> peers_;
  std::vector<Subject> subjects_;
  std::vector<ClusterFindings> clusters_;
};

/// Adds the view of one peer to the entry of its cluster. The member lists of one cluster differ
/// during a membership change, so only lists without a common member count as different.
void add_cluster(ClusterFindings seen, std::vector<ClusterFindings>& clusters);

/// What two readings, so many seconds apart, say. Pure.
void compare_readings(const MetricsReader& before, const MetricsReader& after, MemberFindings& out);

}  // namespace truss::peertool
