#include "truss/snaptool/key_source.h"

#include <algorithm>

#include "revision_of.h"
#include "truss/common/message.h"
#include "truss/common/prefix_end.h"
#include "truss/proto/rpc.pb.h"
#include "truss/schema/buckets.h"
#include "truss/snaptool/records.h"
#include "truss/tool/next.h"

namespace truss::snaptool {
namespace {

/// The fields of a RangeResponse that LiveKeys needs, as views into the message.
struct RangePage {
  std::int64_t revision = 0;
  std::vector<ByteView> kvs;
  bool more = false;
};

constexpr auto kRangePageLayout = [](auto& page, auto& field) {
  field(1, page.revision, [](auto& revision, auto& header) { header(3, revision); });
  field(2, page.kvs);
  field(3, page.more);
};

class LiveKeys final : public KeySource {
 public:
  LiveKeys(MemberReader member, const KeySet& keys, std::int64_t revision, Fields fields)
      : member_(member),
        unread_(keys.ranges().rbegin(), keys.ranges().rend()),
        revision_(revision),
        fields_(fields) {}

  Result<> fetch() {
    kvs_.clear();
    at_ = 0;
    message_ = {};
    auto page = read_page();
    // Large values that follow small ones can make a page too large or too slow.
    while (!page && limit_ > 1 &&
           (page.error().code == Code::kResourceExhausted ||
            page.error().code == Code::kDeadlineExceeded)) {
      limit_ = std::max<std::int64_t>(1, limit_ / 64);
      page = read_page();
    }
    TRUSS_ASSIGN(message_, std::move(page));
    const auto decoded = decode_proto<RangePage>(message_.view(), kRangePageLayout);
    if (!decoded || !take(decoded->kvs))
      return fail(Code::kInternal, "the member sent a malformed range response");
    if (revision_ == 0) revision_ = decoded->revision;
    if (decoded->more && !kvs_.empty()) {
      unread_.back().first = std::string(kvs_.back().key) + '\0';
      fit_limit(message_.view().size());
    } else {
      unread_.pop_back();
    }
    return {};
  }

  Result<std::optional<schema::KeyValueView>> next() override {
    while (at_ == kvs_.size()) {
      if (unread_.empty()) return std::nullopt;
      TRUSS_TRY(fetch());
    }
    return kvs_[at_++];
  }
  std::int64_t revision() const override { return revision_; }

 private:
  /// Returns false if a KeyValue is malformed.
  bool take(const std::vector<ByteView>& encoded) {
    for (const ByteView bytes : encoded) {
      const auto kv = schema::decode_key_value(bytes);
      if (!kv) return false;
      kvs_.push_back(*kv);
    }
    return true;
  }

  Result<SharedBytes> read_page() const {
    // etcd: an end of one zero byte is beyond the last key; a first key is never empty.
    const KeyRange& range = unread_.back();
    etcdserverpb::RangeRequest request;
    request.set_key(range.first.empty() ? std::string(1, '\0') : range.first);
    request.set_range_end(range.end.empty() ? std::string(1, '\0') : range.end);
    request.set_limit(limit_);
    request.set_revision(revision_);
    request.set_serializable(member_.serializable);
    request.set_keys_only(fields_ == Fields::kNoValues);
    return member_.client.call("/etcdserverpb.KV/Range", request.SerializeAsString());
  }

  /// Pages of a few MB, whatever the values' size.
  void fit_limit(std::size_t bytes) {
    const std::int64_t most = fields_ == Fields::kNoValues ? 16384 : 4096;
    if (bytes > 8u << 20) limit_ = std::max<std::int64_t>(1, limit_ / 4);
    if (bytes < 1u << 20) limit_ = std::min(most, limit_ * 2);
  }

  MemberReader member_;
  std::vector<KeyRange> unread_;  ///< in descending order
  std::int64_t revision_;
  Fields fields_;
  std::int64_t limit_ = 64;
  SharedBytes message_;
  std::vector<schema::KeyValueView> kvs_;  ///< views into `message_`
  std::size_t at_ = 0;
};

class FilteredKeys final : public KeySource {
 public:
  FilteredKeys(std::unique_ptr<KeySource> source,
               std::function<bool(const schema::KeyValueView&)> keep)
      : source_(std::move(source)), keep_(std::move(keep)) {}

  Result<std::optional<schema::KeyValueView>> next() override {
    while (true) {
      TRUSS_ASSIGN(const auto kv, source_->next());
      if (!kv || keep_(*kv)) return kv;
    }
  }
  std::int64_t revision() const override { return source_->revision(); }

 private:
  std::unique_ptr<KeySource> source_;
  std::function<bool(const schema::KeyValueView&)> keep_;
};

class MergedKeys final : public KeySource {
 public:
  MergedKeys(std::unique_ptr<KeySource> first, std::unique_ptr<KeySource> second)
      : first_{std::move(first)}, second_{std::move(second)} {}

  Result<std::optional<schema::KeyValueView>> next() override {
    for (Input* input : {&first_, &second_}) {
      if (!input->taken) continue;
      TRUSS_ASSIGN(input->head, input->source->next());
    }
    const auto& a = first_.head;
    const auto& b = second_.head;
    first_.taken = a && (!b || a->key <= b->key);
    second_.taken = b && (!a || b->key <= a->key);
    return first_.taken ? a : b;
  }
  std::int64_t revision() const override { return first_.source->revision(); }

 private:
  struct Input {
    std::unique_ptr<KeySource> source;
    std::optional<schema::KeyValueView> head{};
    bool taken = true;
  };
  Input first_;
  Input second_;
};

}  // namespace

KeySet KeySet::of(std::vector<KeyRange> ranges) {
  std::ranges::sort(ranges, {}, &KeyRange::first);
  KeySet out(ranges.at(0));
  for (KeyRange& range : ranges) {
    std::string& end = out.ranges_.back().end;
    if (end.empty()) break;
    if (range.first > end) {
      out.ranges_.push_back(std::move(range));
    } else if (range.end.empty() || range.end > end) {
      end = range.end;
    }
  }
  return out;
}

bool KeySet::contains(ByteView key) const {
  const auto after = std::ranges::partition_point(
      ranges_, [&](const KeyRange& range) { return range.first <= key; });
  return after != ranges_.begin() && std::prev(after)->contains(key);
}

KeyRange prefix_range(const std::string& prefix) {
  const std::string end = prefix_end(prefix);
  return {prefix, end == kOpenRangeEnd ? "" : end};
}

KeyRange single_key(const std::string& key) { return {key, key + '\0'}; }

Result<std::int64_t> revision_of(bolt::Tx& tx, std::int64_t wanted) {
  TRUSS_ASSIGN(const Revisions revisions, read_revisions(tx));
  if (wanted == 0) return revisions.current;
  if (wanted > revisions.current) {
    return fail(Code::kOutOfRange, "revision " + std::to_string(wanted) +
                                       " is a future revision: the newest revision is " +
                                       std::to_string(revisions.current));
  }
  if (wanted >= revisions.compact) return wanted;
  return fail(Code::kOutOfRange, "revision " + std::to_string(wanted) +
                                     " has been compacted: the oldest available revision is " +
                                     std::to_string(revisions.compact));
}

Result<bolt::Bucket> key_bucket(DbFile& file) {
  TRUSS_ASSIGN(auto bucket, file.tx().bucket(schema::bucket_name(schema::BucketId::kKey)));
  if (bucket) return std::move(*bucket);
  return fail(Code::kFailedPrecondition,
              file.path() + ": not an etcd database: it has no bucket named \"key\"",
              tool::suggest({"boltctl", "buckets", file.path()}));
}

Result<std::unique_ptr<KeySource>> live_keys(MemberReader member, const KeySet& keys,
                                             std::int64_t revision, Fields fields) {
  auto out = std::make_unique<LiveKeys>(member, keys, revision, fields);
  TRUSS_TRY(out->fetch());
  return out;
}

Result<client::Header> current_header(MemberReader member, const KeySet& keys) {
  const std::string& first = keys.ranges().front().first;
  TRUSS_ASSIGN(const auto read, member.client.range(first.empty() ? std::string(1, '\0') : first,
                                                    {}, 0, 0, member.serializable));
  return read.header;
}

KeyReader key_reader(DbFile& file) {
  return [&file](const KeySet& keys, std::int64_t revision, Fields fields) {
    return file_keys(file, keys, revision, fields);
  };
}

KeyReader key_reader(MemberReader member) {
  return [member](const KeySet& keys, std::int64_t revision, Fields fields) {
    return live_keys(member, keys, revision, fields);
  };
}

Result<> for_each_key(KeySource& source,
                      const std::function<Result<>(const schema::KeyValueView&)>& visit) {
  while (true) {
    TRUSS_ASSIGN(const auto kv, source.next());
    if (!kv) return {};
    TRUSS_TRY(visit(*kv));
  }
}

std::unique_ptr<KeySource> filtered_keys(std::unique_ptr<KeySource> source,
                                         std::function<bool(const schema::KeyValueView&)> keep) {
  return std::make_unique<FilteredKeys>(std::move(source), std::move(keep));
}

std::unique_ptr<KeySource> merged_keys(std::unique_ptr<KeySource> first,
                                       std::unique_ptr<KeySource> second) {
  return std::make_unique<MergedKeys>(std::move(first), std::move(second));
}

}  // namespace truss::snaptool
