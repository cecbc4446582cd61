#include "format/fingerprint.h"

#include "format/crypto.h"
#include "format/records.h"

// Digests by which an archiver recognizes its cluster.
namespace truss::archive {
namespace {

constexpr std::size_t kMaxWindowBytes = 1024 * kShortDigestBytes;
constexpr std::size_t kMaxUidBytes = 64;

std::string varints(std::initializer_list<std::int64_t> numbers) {
  std::string bytes;
  for (const std::int64_t number : numbers)
    PbWriter(bytes).put_varint(1, static_cast<std::uint64_t>(number));
  return bytes;
}

std::string metadata_of_put(const schema::KeyValueView& kv) {
  return varints({std::ssize(kv.key) + std::ssize(kv.value), kv.create_revision, kv.mod_revision,
                  kv.version, kv.lease});
}

constexpr auto kWindowLayout = [](auto& window, auto& field) {
  field(1, window.from);
  field(2, window.to);
  field(3, window.digests);
};
constexpr auto kFingerprintLayout = [](auto& fingerprint, auto& field) {
  field(1, fingerprint.oldest_keys, kWindowLayout);
  field(2, fingerprint.oldest_puts, kWindowLayout);
  field(3, fingerprint.newest_puts, kWindowLayout);
};
constexpr auto kRestoreMarkerLayout = [](auto& marker, auto& field) {
  field(1, marker.timeline_uid);
  field(2, marker.steady_time);
  field(3, marker.revision);
};

bool is_valid_window(const DigestWindow& window) {
  return window.from >= 0 && window.to >= 0 && window.digests.size() <= kMaxWindowBytes &&
         window.digests.size() % kShortDigestBytes == 0;
}

}  // namespace

std::string revision_digest(ByteView records, Detail detail) {
  if (detail == Detail::kContent) return short_digest({}, records);
  std::string metadata;
  for (FieldReader in(records); in.next();) {
    const bool put = static_cast<Tag>(in.field()) == Tag::kPut;
    const ByteView bytes = in.bytes();
    metadata +=
        put ? metadata_of_put(schema::decode_key_value(bytes).value_or(schema::KeyValueView{}))
            : varints({std::ssize(bytes)});
  }
  return short_digest({}, metadata);
}

std::string put_digest(const schema::KeyValueView& kv, Detail detail) {
  const std::string metadata = metadata_of_put(kv);
  if (detail == Detail::kMetadata) return short_digest({}, metadata);
  return sha256({metadata, varints({std::ssize(kv.key)}), kv.key, kv.value})
      .substr(0, kShortDigestBytes);
}

std::string key_digest(const schema::KeyValueView& kv, Detail detail) {
  const std::string metadata = varints({kv.create_revision, std::ssize(kv.key)});
  return short_digest({}, detail == Detail::kMetadata ? metadata : metadata + std::string(kv.key));
}

std::size_t DigestWindow::size() const { return digests.size() / kShortDigestBytes; }

bool DigestWindow::contains(ByteView digest) const {
  for (std::size_t at = 0; at < digests.size(); at += kShortDigestBytes) {
    if (digests.compare(at, kShortDigestBytes, digest) == 0) return true;
  }
  return false;
}

void DigestWindow::add(std::int64_t revision, ByteView digest, std::size_t capacity) {
  if (revision < from || contains(digest)) return;
  if (size() < capacity) {
    digests += digest;
    to = revision;
  } else if (revision == to && to > 0) {
    --to;  // The window lacks an item of this revision, so it no longer covers the revision.
  }
}

std::string encode_fingerprint(const Fingerprint& fingerprint) {
  return encode_proto(fingerprint, kFingerprintLayout);
}

Result<Fingerprint> decode_fingerprint(ByteView bytes) {
  auto out = decode_proto<Fingerprint>(bytes, kFingerprintLayout);
  if (out && is_valid_window(out->oldest_keys) && is_valid_window(out->oldest_puts) &&
      is_valid_window(out->newest_puts)) {
    return *std::move(out);
  }
  return fail(Code::kCorruption,
              "the record that identifies the archived cluster cannot be decoded");
}

std::string encode_restore_marker(const RestoreMarker& marker) {
  return encode_proto(marker, kRestoreMarkerLayout);
}

std::optional<RestoreMarker> decode_restore_marker(ByteView bytes) {
  const auto out = decode_proto<RestoreMarker>(bytes, kRestoreMarkerLayout);
  const bool valid = out && !out->timeline_uid.empty() &&
                     out->timeline_uid.size() <= kMaxUidBytes && out->steady_time >= Time();
  return valid ? out : std::nullopt;
}

}  // namespace truss::archive
