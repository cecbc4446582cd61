#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "truss/common/clock.h"

/// What the page /ui shows, as plain values. Names and keys are whatever users gave: any bytes.
namespace truss::ui {

/// How long something took lately. Seconds.
struct Latency {
  std::uint64_t count = 0;  ///< 0: it didn't happen
  double half = 0;          ///< half of them took no longer
  double most = 0;          ///< 99 % of them took no longer
};

struct Member {
  std::string id{};                    ///< hexadecimal
  std::string name{};                  ///< empty: never started
  std::vector<std::string> clients{};  ///< client URLs
  bool self = false;
  bool leader = false;
  bool learner = false;
  bool connected = true;  ///< to this member
  /// Entries of the leader's log that it lacks; only the leader knows of others.
  std::optional<std::uint64_t> lag{};
  std::string lag_reason{};          ///< one sentence; empty: none
  Latency round_trip{};              ///< from this member
  std::vector<std::string> peers{};  ///< peer URLs
  std::string page{};                ///< URL of its /ui; empty: not known
};

enum class AlarmKind : std::uint8_t { kNoSpace, kCorrupt, kOther };
struct Alarm {
  AlarmKind kind = AlarmKind::kOther;
  std::string member{};  ///< its name, or id
};

/// Keys that begin alike.
struct KeyGroup {
  std::string prefix{};
  std::uint64_t keys = 0;
  std::uint64_t bytes = 0;  ///< estimated from a few of them
};

struct Space {
  std::uint64_t file_bytes = 0;
  std::uint64_t used_bytes = 0;   ///< the rest of the file is free for new data
  std::uint64_t quota_bytes = 0;  ///< 0: none
  std::uint64_t keys = 0;
  std::int64_t revision = 0;
  std::int64_t compacted = 0;  ///< history before it is gone
  bool compacts_itself = false;
  std::vector<KeyGroup> groups{};  ///< largest first; one without a prefix is all the rest
  bool groups_hidden = false;      ///< from this visitor
  bool disk_low = false;           ///< soon full
  bool disk_full = false;          ///< only the member's reserve is left
  std::uint64_t disk_free_bytes = 0;
};

/// One moment of the last half hour.
struct Moment {
  double writes = 0;    ///< a second
  double reads = 0;     ///< a second
  double log_sync = 0;  ///< seconds, 99 %
  std::uint64_t file_bytes = 0;
};

struct Overview {
  std::string self{};     ///< name of this member
  std::string cluster{};  ///< id
  std::string release{};  ///< of etcd, as presented
  std::string time{};     ///< of the day, UTC
  Duration moment_length{};
  std::vector<Moment> moments{};  ///< oldest first

  std::uint64_t term = 0;
  std::string no_leader_reason{};  ///< one sentence; empty if there is a leader
  std::vector<Member> members{};
  std::vector<Alarm> alarms{};

  Latency log_sync{};  ///< of the write-ahead log
  Latency commit{};    ///< of the database
  Duration heartbeat_interval{};
  Duration election_timeout{};
  std::uint64_t late_heartbeats = 0;  ///< lately
  std::uint64_t leader_changes = 0;   ///< lately
  std::uint64_t slow_applies = 0;     ///< lately

  Space space{};
  std::uint64_t watches = 0;
  std::uint64_t watch_streams = 0;
  std::uint64_t slow_watches = 0;
  std::uint64_t pending_events = 0;
  std::uint64_t leases = 0;
  std::uint64_t leases_expired = 0;  ///< lately

  std::string log_dir{};  ///< holds the write-ahead log
};

/// Something to know about, and what to do.
struct Finding {
  enum class Weight : std::uint8_t { kStopped, kDanger, kNotice };
  Weight weight = Weight::kNotice;
  std::string what{};
  std::string why{};
  std::string todo{};                   ///< in words
  std::vector<std::string> commands{};  ///< to type, in order
};

/// Worst first. Pure.
std::vector<Finding> findings(const Overview& now);

/// The whole page, as UTF-8. Everything from outside the program is text in it. Pure.
std::string page(const Overview& now);

}  // namespace truss::ui
