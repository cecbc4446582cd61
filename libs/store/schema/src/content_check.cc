#include "truss/schema/content_check.h"

#include <absl/container/flat_hash_map.h>
#include <absl/container/flat_hash_set.h>

#include <algorithm>
#include <array>

#include "bucket_scan.h"
#include "truss/schema/auth.h"
#include "truss/schema/fingerprint.h"
#include "truss/schema/key_value.h"
#include "truss/schema/membership.h"
#include "truss/schema/meta.h"
#include "truss/schema/revision.h"

namespace truss::schema {
namespace {

using ContentReport = std::function<void(ContentFault)>;
using LeaseIds = absl::flat_hash_set<std::int64_t>;

/// Rebuilds the key index from the records of the bucket `key`, which it receives in order.
class RecordCheck {
 public:
  /// \param compacted  the revision of the last compaction, if it is known
  RecordCheck(std::optional<std::int64_t> compacted, const LeaseIds& leases,
              const ContentReport& report)
      : compacted_(compacted.value_or(INT64_MAX)),
        covered_(std::max<std::int64_t>(compacted_, 1)),
        leases_(leases),
        report_(report) {}

  void prefetch(const Fingerprint& key) { shard_of(key).live.prefetch(key); }

  /// Errors: kCorruption if the order of the records is lost.
  Result<> add(const ScannedRecord& record) {
    TRUSS_ASSIGN(const DecodedRevision at, decode_revision(record.key));
    if (at.revision <= at_) {
      return fail(Code::kCorruption, "revision " + text_of(at.revision) +
                                         " is out of order: it follows revision " + text_of(at_));
    }
    at_ = at.revision;
    check_no_revision_is_missing();
    ++counts_.records;
    counts_.tombstones += at.tombstone ? 1 : 0;
    if (record.value.empty()) {
      // A restore that bumps the revision writes an empty record, and marks it as compacted.
      if (at_.main > compacted_) say(FaultKind::kInvalid, "the record is empty");
      return {};
    }
    const auto& kv = record.kv;
    if (!kv) {
      skipped_record_ = true;
      say(FaultKind::kUnreadable, kv.error().message);
    } else if (check_encoding(*kv, record.value)) {
      at.tombstone ? add_tombstone(record.name) : add_put(*kv, record.name);
    }
    return {};
  }

  /// Returns nullopt if the key of a record is unknown.
  std::optional<RecordCounts> counts() const {
    if (skipped_record_) return std::nullopt;
    RecordCounts out = counts_;
    for (const Shard& shard : shards_) {
      out.keys += shard.live.size() + shard.deleted.size();
      out.live_keys += shard.live.size();
    }
    return out;
  }

  /// Reports the live keys whose lease is missing. Call it after the last record.
  Result<> check_leases(bolt::Tx& tx) {
    if (missing_leases_.empty()) return {};
    // The index has only fingerprints, so the names need a second scan.
    return scan_bucket(tx, BucketId::kKey, [&](ByteView, ByteView value) -> Result<> {
      const auto kv = decode_key_value(value);
      const auto found = kv ? missing_leases_.find(fingerprint(kv->key)) : missing_leases_.end();
      if (found == missing_leases_.end()) return {};
      report_({FaultKind::kMissingLease, "key",
               "the key " + truss::quoted(kv->key) + ", written at revision " +
                   std::to_string(found->second.mod) + ", is attached to lease " +
                   std::to_string(found->second.lease) + ", which is missing from the lease bucket",
               std::string(kv->key)});
      missing_leases_.erase(found);
      return {};
    });
  }

 private:
  /// The newest record of a live key.
  struct KeyState {
    std::int64_t create = 0, version = 0;
  };
  struct MissingLease {
    std::int64_t lease = 0, mod = 0;
  };
  /// A hash table briefly needs half as much memory again when it grows, so the index has many.
  struct Shard {
    absl::flat_hash_map<Fingerprint, KeyState, FingerprintHash> live;
    absl::flat_hash_set<Fingerprint, FingerprintHash> deleted;
  };

  Shard& shard_of(const Fingerprint& key) { return shards_[key.high % shards_.size()]; }

  static std::string text_of(Revision revision) {
    return std::to_string(revision.main) + "." + std::to_string(revision.sub);
  }
  void say(FaultKind kind, const std::string& what) {
    // The version that seems to be missing may be in the record that could not be read.
    if (kind == FaultKind::kMissingVersion && skipped_record_) return;
    report_({kind, "key", "revision " + text_of(at_) + ": " + what});
  }

  /// Every revision after the last compaction changed a key. A lost page write leaves a gap.
  void check_no_revision_is_missing() {
    if (at_.main - 1 > covered_) {
      const std::string first = std::to_string(covered_ + 1), last = std::to_string(at_.main - 1);
      report_({FaultKind::kMissingRevisions, "key",
               first == last ? "revision " + first + " is missing"
                             : "revisions " + first + " to " + last + " are missing"});
    }
    covered_ = std::max(covered_, at_.main);
  }

  /// Returns whether the record has a key.
  bool check_encoding(const KeyValueView& kv, ByteView stored) {
    encoded_.resize(key_value_size(kv));
    write_key_value(encoded_.data(), kv);
    if (encoded_ != stored) {
      say(FaultKind::kInvalid,
          "the record is not in etcd's standard encoding, so `etcdctl endpoint hashkv` would "
          "report a different hash");
    }
    if (!kv.key.empty()) return true;
    skipped_record_ = true;
    say(FaultKind::kInvalid, "the record has no key");
    return false;
  }

  void add_tombstone(const Fingerprint& key) {
    Shard& shard = shard_of(key);
    if (shard.live.erase(key) == 0 && at_.main > compacted_)
      say(FaultKind::kMissingVersion, "the record deletes a key that does not exist");
    shard.deleted.insert(key);
    missing_leases_.erase(key);
  }

  void add_put(const KeyValueView& kv, const Fingerprint& key) {
    check_numbers(kv);
    Shard& shard = shard_of(key);
    const auto [it, was_absent] = shard.live.try_emplace(key);
    const bool was_deleted = was_absent && shard.deleted.erase(key) > 0;
    KeyState& newest = it->second;
    if (!was_absent) {
      if (kv.version < 1 || kv.version - 1 != newest.version ||
          kv.create_revision != newest.create) {
        say(FaultKind::kMissingVersion,
            "version " + std::to_string(kv.version) + " with create_revision " +
                std::to_string(kv.create_revision) + " cannot follow version " +
                std::to_string(newest.version) + " with create_revision " +
                std::to_string(newest.create));
      }
    } else if (kv.version != 1 && (was_deleted || at_.main > compacted_)) {
      say(FaultKind::kMissingVersion, "the record has version " + std::to_string(kv.version) +
                                          ", but the key did not exist before");
    }
    newest = {kv.create_revision, kv.version};
    if (kv.lease == 0 || leases_.contains(kv.lease)) {
      missing_leases_.erase(key);
    } else {
      missing_leases_[key] = {kv.lease, at_.main};
    }
  }

  void check_numbers(const KeyValueView& kv) {
    const auto invalid = [&](const char* what, std::int64_t number) {
      say(FaultKind::kInvalid, std::string("the record has ") + what + std::to_string(number));
    };
    if (kv.mod_revision != at_.main) invalid("the wrong mod_revision ", kv.mod_revision);
    if (kv.version < 1) invalid("the invalid version ", kv.version);
    if (kv.create_revision < 1 || kv.create_revision > at_.main) {
      invalid("the invalid create_revision ", kv.create_revision);
    } else if (kv.version == 1 && kv.create_revision != at_.main) {
      invalid("version 1 but a different create_revision, ", kv.create_revision);
    }
  }

  const std::int64_t compacted_;
  std::int64_t covered_;  ///< Every revision up to this one is compacted, seen or reported.
  const LeaseIds& leases_;
  const ContentReport& report_;
  Revision at_{-1, 0};  ///< the revision of the current record
  bool skipped_record_ = false;
  RecordCounts counts_;
  std::string encoded_;
  std::array<Shard, 64> shards_;
  absl::flat_hash_map<Fingerprint, MissingLease, FingerprintHash> missing_leases_;
};

class ContentCheck {
 public:
  ContentCheck(bolt::Tx& tx, const ContentReport& report) : tx_(tx), report_(report) {}

  Result<Contents> run() {
    for (const BucketId id : {BucketId::kKey, BucketId::kMeta})
      TRUSS_TRY(note(id, check_exists(id)));
    TRUSS_TRY(note(BucketId::kMeta, check_meta()));
    TRUSS_TRY(note(BucketId::kLease, check_leases()));
    TRUSS_TRY(note(BucketId::kMembers, check_members()));
    TRUSS_TRY(note(BucketId::kAlarm, read_alarms(tx_)));
    TRUSS_TRY(note(BucketId::kAuth, read_auth_enabled(tx_)));
    TRUSS_TRY(note(BucketId::kAuthUsers, check_decodes(BucketId::kAuthUsers, decode_auth_user)));
    TRUSS_TRY(note(BucketId::kAuthRoles, check_decodes(BucketId::kAuthRoles, decode_auth_role)));
    // check_records() meets the same corruption as a failed search for the newest record.
    out_.revision = newest_revision().value_or(std::nullopt);
    TRUSS_TRY(note(BucketId::kKey, check_records()));
    return std::move(out_);
  }

 private:
  /// Reports corruption as a fault, and returns any other error.
  template <class T>
  Result<> note(BucketId id, const Result<T>& result) {
    if (result) return {};
    if (result.error().code != Code::kCorruption) return Unexpected(result.error());
    report_({FaultKind::kUnreadable, bucket_name(id), result.error().message});
    return {};
  }

  Result<> check_exists(BucketId id) {
    TRUSS_ASSIGN(const auto bucket, tx_.bucket(bucket_name(id)));
    if (bucket) return {};
    report_({FaultKind::kInvalid, bucket_name(id),
             "this bucket is missing, so the file is not an etcd database"});
    return {};
  }

  Result<> check_meta() {
    TRUSS_ASSIGN(const Meta meta, read_meta(tx_));
    const std::int64_t scheduled = meta.scheduled_compact.value_or(-1);
    const std::int64_t finished = meta.finished_compact.value_or(-1);
    out_.compact_revision = meta.compacted().value_or(-1);
    if (finished <= scheduled) return {};
    report_({FaultKind::kContradiction, "meta",
             "the finished compaction, at revision " + std::to_string(finished) +
                 ", is later than the last scheduled compaction, at revision " +
                 std::to_string(scheduled)});
    return {};
  }

  /// A client may choose any lease ID except 0, even a negative one.
  Result<> check_leases() {
    TRUSS_ASSIGN(const auto leases, read_leases(tx_));
    out_.leases = leases.size();
    for (const LeaseRecord& lease : leases) {
      lease_ids_.insert(lease.id);
      if (lease.id == 0) report_({FaultKind::kInvalid, "lease", "a lease has no ID"});
      if (lease.ttl > 0 && lease.remaining_ttl >= 0 && lease.remaining_ttl <= lease.ttl) continue;
      report_({FaultKind::kInvalid, "lease",
               "lease " + std::to_string(lease.id) + " has invalid times: TTL " +
                   std::to_string(lease.ttl) + " s, remaining " +
                   std::to_string(lease.remaining_ttl) + " s"});
    }
    return {};
  }

  Result<> check_members() {
    TRUSS_ASSIGN(Membership all, read_membership(tx_));
    for (const cluster::Member& member : all.members) {
      if (std::ranges::count(all.removed, member.id) == 0) continue;
      report_({FaultKind::kContradiction, "members",
               "member " + member_key(member.id) +
                   " is listed as both a current and a removed member"});
    }
    out_.members = std::move(all.members);
    return {};
  }

  template <class Decode>
  Result<> check_decodes(BucketId id, Decode decode) {
    return scan_bucket(tx_, id, [&](ByteView key, ByteView value) -> Result<> {
      if (decode(value)) return {};
      report_({FaultKind::kUnreadable, bucket_name(id),
               "key " + truss::quoted(key) + ": malformed protobuf"});
      return {};
    });
  }

  Result<std::optional<std::int64_t>> newest_revision() {
    TRUSS_ASSIGN(const auto bucket, tx_.bucket(bucket_name(BucketId::kKey)));
    if (!bucket) return std::nullopt;
    TRUSS_ASSIGN(const auto last, bucket->cursor().last());
    if (!last) return 0;
    TRUSS_ASSIGN(const DecodedRevision newest, decode_revision(last->key));
    return newest.revision.main;
  }

  Result<> check_records() {
    // The kernel maps 64 KiB around each page, so this keeps at most 32 MiB resident.
    constexpr std::uint64_t kBytesBetweenDrops = 2 << 20;
    RecordCheck records(out_.compact_revision, lease_ids_, report_);
    std::uint64_t bytes = 0;
    const auto prefetch = [&](const Fingerprint& key) { records.prefetch(key); };
    TRUSS_TRY(scan_records(tx_, prefetch, [&](const ScannedRecord& record) {
      if ((bytes += record.key.size() + record.value.size()) >= kBytesBetweenDrops) {
        bytes = 0;
        tx_.drop_resident();
      }
      return records.add(record);
    }));
    if (out_.revision) out_.counts = records.counts();
    // An unreadable lease or a later unreadable record would make a lease look missing.
    return out_.counts && out_.leases ? records.check_leases(tx_) : Result<>();
  }

  bolt::Tx& tx_;
  const ContentReport& report_;
  Contents out_;
  LeaseIds lease_ids_;
};

}  // namespace

Result<Contents> check_contents(bolt::Tx& tx, const ContentReport& report) {
  return ContentCheck(tx, report).run();
}

}  // namespace truss::schema
