#include "truss/schema/key_value.h"

#include <cstring>

#include "truss/common/message.h"
#include "truss/common/plain_fields.h"

namespace truss::schema {
namespace {

std::size_t bytes_field_size(ByteView v) {
  return v.empty() ? 0 : 1 + varint_size(v.size()) + v.size();
}
std::size_t number_field_size(std::int64_t v) {
  return v == 0 ? 0 : 1 + varint_size(static_cast<std::uint64_t>(v));
}

char* write_bytes_field(char* out, int field, ByteView v) {
  if (v.empty()) return out;
  *out++ = static_cast<char>(field << 3 | 2);
  out = write_varint(out, v.size());
  if (!v.empty()) std::memcpy(out, v.data(), v.size());
  return out + v.size();
}
char* write_number_field(char* out, int field, std::int64_t v) {
  if (v == 0) return out;
  *out++ = static_cast<char>(field << 3);
  return write_varint(out, static_cast<std::uint64_t>(v));
}

constexpr auto kKeyValueLayout = [](auto& kv, auto& field) {
  field(1, kv.key);
  field(2, kv.create_revision);
  field(3, kv.mod_revision);
  field(4, kv.version);
  field(5, kv.value);
  field(6, kv.lease);
};

/// Decodes a record that is not in the canonical form, in which every etcd writes records.
[[gnu::noinline]] Result<KeyValueView> decode_irregular_key_value(ByteView bytes) {
  if (auto kv = decode_proto<KeyValueView>(bytes, kKeyValueLayout, {}, Numbers::kVarintOrFixed))
    return *kv;
  return fail(Code::kCorruption, "malformed KeyValue of " + std::to_string(bytes.size()) +
                                     " bytes, starting " + to_hex(bytes.substr(0, 32)));
}

}  // namespace

std::size_t key_value_size(const KeyValueView& kv) {
  return bytes_field_size(kv.key) + number_field_size(kv.create_revision) +
         number_field_size(kv.mod_revision) + number_field_size(kv.version) +
         bytes_field_size(kv.value) + number_field_size(kv.lease);
}

char* write_key_value(char* out, const KeyValueView& kv) {
  out = write_bytes_field(out, 1, kv.key);
  out = write_number_field(out, 2, kv.create_revision);
  out = write_number_field(out, 3, kv.mod_revision);
  out = write_number_field(out, 4, kv.version);
  out = write_bytes_field(out, 5, kv.value);
  return write_number_field(out, 6, kv.lease);
}

SharedBytes encode_key_value(const KeyValueView& kv) {
  return SharedBytes::build(key_value_size(kv), [&](char* out) { write_key_value(out, kv); });
}

Result<KeyValueView> decode_key_value(ByteView bytes) {
  KeyValueView kv;
  PlainFields plain(bytes);
  plain.bytes(1, kv.key);
  plain.varint(2, kv.create_revision);
  plain.varint(3, kv.mod_revision);
  plain.varint(4, kv.version);
  plain.bytes(5, kv.value);
  plain.varint(6, kv.lease);
  if (plain.whole()) return kv;
  return decode_irregular_key_value(bytes);
}

}  // namespace truss::schema
