#include "truss/bolttool/etcd.h"

#include <charconv>
#include <cinttypes>
#include <cstdio>

#include "auth_records.h"
#include "truss/common/coding.h"
#include "truss/common/format.h"
#include "truss/common/hex.h"
#include "truss/common/parse_number.h"
#include "truss/common/text.h"
#include "truss/common/unescape.h"
#include "truss/schema/buckets.h"
#include "truss/schema/key_value.h"
#include "truss/schema/records.h"
#include "truss/schema/revision.h"

namespace truss::bolttool {
namespace {

std::string hex16(std::uint64_t n) { return hex_text(n, 16); }

void append_number(std::string& out, std::int64_t n) {
  char text[24];
  out.append(text, std::to_chars(text, text + sizeof text, n).ptr);
}

void append_revision(std::string& out, const schema::DecodedRevision& r) {
  append_number(out, r.revision.main);
  out += '_';
  append_number(out, r.revision.sub);
  if (r.tombstone) out += 't';
}

struct Revised {
  schema::DecodedRevision revision;
  schema::KeyValueView kv;
};

std::optional<Revised> key_record(const bolt::KeyValue& kv) {
  auto revision = schema::decode_revision(kv.key);
  auto value = schema::decode_key_value(kv.value);
  if (!revision || !value) return std::nullopt;
  return Revised{*revision, *value};
}

bool is_number_key(ByteView key) {
  return key == schema::kConsistentIndexKey || key == schema::kTermKey ||
         key == schema::kAuthRevisionKey;
}

bool is_revision_key(ByteView key) {
  return key == schema::kScheduledCompactKey || key == schema::kFinishedCompactKey;
}

/// Values of the small buckets, as text; nullopt if unknown.
std::optional<std::string> small_value(ByteView bucket, const bolt::KeyValue& kv) {
  if ((bucket == "meta" || bucket == "auth") && is_number_key(kv.key)) {
    if (const auto n = schema::decode_u64(kv.value)) return std::to_string(*n);
  }
  if (bucket == "meta" && is_revision_key(kv.key)) {
    if (const auto r = schema::decode_revision(kv.value)) return std::to_string(r->revision.main);
  }
  if (bucket == "auth" && kv.key == schema::kAuthEnabledKey && kv.value.size() == 1) {
    return kv.value[0] == 1 ? "true" : "false";
  }
  if (bucket == "lease") {
    if (const auto l = schema::decode_lease(kv.value)) {
      return "TTL " + std::to_string(l->ttl) + " s" +
             (l->remaining_ttl == 0 ? ""
                                    : ", remaining " + std::to_string(l->remaining_ttl) + " s");
    }
  }
  return auth_text(bucket, kv);
}

std::optional<std::string> small_key(ByteView bucket, const bolt::KeyValue& kv) {
  if (bucket == "lease" && kv.key.size() == 8) return hex16(load_be64(kv.key.data()));
  if (bucket == "alarm") {
    if (const auto a = schema::decode_alarm(kv.key)) {
      const char* type = a->type == schema::AlarmType::kNoSpace   ? "NOSPACE"
                         : a->type == schema::AlarmType::kCorrupt ? "CORRUPT"
                                                                  : "NONE";
      return std::string(type) + " on member " + hex16(a->member_id);
    }
  }
  return std::nullopt;
}

void append_quoted(std::string& out, ByteView bytes) {
  out += '"';
  append_printable(out, bytes);
  out += '"';
}

void append_record(std::string& out, const Revised& r, const display::ValueDisplay& shown) {
  const schema::KeyValueView& kv = r.kv;
  if (r.revision.tombstone) {
    out += "deleted ";
    return append_quoted(out, kv.key);
  }
  append_quoted(out, kv.key);
  out += " = ";
  if (shown.values == tool::Values::kShown && !shown.readable) {
    append_quoted(out, kv.value);
  } else {
    out += shown.text(kv.key, kv.value, display::Quotes::kYes);
  }
  out += " (created ";
  append_number(out, kv.create_revision);
  out += ", modified ";
  append_number(out, kv.mod_revision);
  out += ", version ";
  append_number(out, kv.version);
  if (kv.lease != 0) out += ", lease " + hex16(static_cast<std::uint64_t>(kv.lease));
  out += ')';
  out += shown.object_text(kv.key, kv.value);
}

Result<std::string> unescaped_key(const std::string& text) {
  auto key = unescape(text);
  if (key) return key;
  return fail(Code::kInvalidArgument,
              "key " + truss::quoted(text) + " has an " + key.error().message);
}

Result<std::string> hex_key(const std::string& text) {
  if (auto key = from_hex(text)) return *std::move(key);
  return fail(Code::kInvalidArgument,
              "key " + truss::quoted(text) +
                  " is not valid with --hex-key: expected pairs of hexadecimal digits");
}

std::optional<std::string> parse_revision(std::string_view text) {
  schema::Revision revision;
  revision.main = take_number<std::int64_t>(text).value_or(-1);
  if (text.starts_with('_')) {
    text.remove_prefix(1);
    revision.sub = take_number<std::int64_t>(text).value_or(-1);
  }
  const bool tombstone = text == "t";
  if (revision.main < 0 || revision.sub < 0 || !(tombstone || text.empty())) return std::nullopt;
  return std::string(schema::RevisionKey(revision, tombstone).view());
}

}  // namespace

tool::Values shown_values(const bolt::KeyValue& kv, tool::Values wanted) {
  return holds_password(kv) ? tool::Values::kHidden : wanted;
}

PairText pair_text(const std::vector<ByteView>& buckets, const bolt::KeyValue& kv,
                   const display::ValueDisplay& shown) {
  PairText out;
  append_key_text(out.key, buckets, kv);
  append_value_text(out.value, buckets, kv, shown);
  return out;
}

void append_value_text(std::string& out, const std::vector<ByteView>& buckets,
                       const bolt::KeyValue& kv, const display::ValueDisplay& shown) {
  if (kv.is_bucket) {
    out += "(bucket)";
    return;
  }
  // The bucket of a free page is not known, but the page may hold Kubernetes objects.
  if (buckets.empty() ? shown.readable : buckets.size() == 1 && buckets[0] == "key") {
    if (const auto record = key_record(kv)) return append_record(out, *record, shown);
  }
  if (const auto small = buckets.size() == 1 ? small_value(buckets[0], kv) : std::nullopt) {
    out += *small;
  } else if (holds_password(kv)) {
    out += tool::hidden_value(kv.value);
  } else {
    out.append(shown.text(kv.key, kv.value)).append(shown.object_text(kv.key, kv.value));
  }
}

void append_key_text(std::string& out, const std::vector<ByteView>& buckets,
                     const bolt::KeyValue& kv) {
  const bool top = buckets.size() == 1 && !kv.is_bucket;
  if (top && buckets[0] == "key") {
    if (const auto revision = schema::decode_revision(kv.key))
      return append_revision(out, *revision);
  }
  const auto small = top ? small_key(buckets[0], kv) : std::nullopt;
  out += small ? *small : tool::printable(kv.key);
}

void write_decoded_key(tool::JsonWriter& json, const std::vector<ByteView>& buckets,
                       const bolt::KeyValue& kv) {
  if (buckets.size() != 1 || kv.is_bucket) return;
  if (buckets[0] != "key") {
    if (const auto key = small_key(buckets[0], kv)) json.field("decodedKey", *key);
    return;
  }
  const auto at = schema::decode_revision(kv.key);
  if (!at) return;
  json.field("revision", at->revision.main)
      .field("sub", at->revision.sub)
      .field("tombstone", at->tombstone);
}

void write_decoded(tool::JsonWriter& json, const std::vector<ByteView>& buckets,
                   const bolt::KeyValue& kv, const display::ValueDisplay& shown) {
  if (buckets.size() != 1 || kv.is_bucket) return;
  if (buckets[0] == "key") {
    const auto record = key_record(kv);
    if (!record) return;
    json.field("revision", record->revision.revision.main)
        .field("sub", record->revision.revision.sub)
        .field("tombstone", record->revision.tombstone);
    json.key("keyValue").begin_object();
    json.bytes("key", record->kv.key);
    if (!record->revision.tombstone) {
      json.field("createRevision", record->kv.create_revision)
          .field("modRevision", record->kv.mod_revision)
          .field("version", record->kv.version);
      tool::write_value(json, "value", record->kv.value, shown.values);
      json.field("lease", record->kv.lease);
      shown.write_decoded(json, record->kv.key, record->kv.value);
    }
    json.end_object();
    return;
  }
  if (write_auth(json, buckets[0], kv)) return;
  if (const auto key = small_key(buckets[0], kv)) json.field("decodedKey", *key);
  const auto value = small_value(buckets[0], kv);
  if (!value) return;
  json.field("decodedValue", *value);
  if (value->find_first_not_of("0123456789") == std::string::npos) json.key("number").raw(*value);
}

Result<std::string> parse_key(const std::vector<ByteView>& buckets, const std::string& text,
                              bool hex) {
  if (hex) return hex_key(text);
  if (buckets.size() == 1 && buckets[0] == "key") {
    if (auto revision = parse_revision(text)) return *std::move(revision);
  }
  if (buckets.size() == 1 && buckets[0] == "lease") {
    if (const auto id = parse_number<std::uint64_t>(text, 16)) {
      return schema::lease_key(static_cast<std::int64_t>(*id));
    }
  }
  return unescaped_key(text);
}

}  // namespace truss::bolttool
