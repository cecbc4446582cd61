#include "truss/apply/proposal.h"

#include <cstring>

#include "truss/common/coding.h"

namespace truss::apply {
namespace {

constexpr std::uint32_t kHeaderField = 100;

std::uint64_t bytes_tag(std::uint32_t field) { return field << 3 | 2; }

std::size_t bytes_field_size(std::uint32_t field, std::size_t size) {
  return varint_size(bytes_tag(field)) + varint_size(size) + size;
}

char* write_bytes_head(char* p, std::uint32_t field, std::size_t size) {
  return write_varint(write_varint(p, bytes_tag(field)), size);
}

char* write_op(char* p, std::uint32_t field, ByteView body) {
  p = write_bytes_head(p, field, body.size());
  if (!body.empty()) std::memcpy(p, body.data(), body.size());
  return p + body.size();
}

/// RequestHeader {1 ID, 2 username, 3 auth_revision}; the id is never zero.
std::size_t header_size(std::uint64_t id, const auth::AuthInfo& by) {
  return 1 + varint_size(id) + (by.user.empty() ? 0 : bytes_field_size(2, by.user.size())) +
         (by.revision == 0 ? 0 : 1 + varint_size(by.revision));
}

char* write_header(char* p, std::uint64_t id, const auth::AuthInfo& by) {
  p = write_bytes_head(p, kHeaderField, header_size(id, by));
  *p++ = 0x08;
  p = write_varint(p, id);
  if (!by.user.empty()) p = write_op(p, 2, by.user);
  if (by.revision == 0) return p;
  *p++ = 0x18;
  return write_varint(p, by.revision);
}

}  // namespace

SharedBytes encode_internal_request(Op op, ByteView body, std::uint64_t id,
                                    const auth::AuthInfo& by) {
  const auto field = static_cast<std::uint32_t>(op);
  const std::size_t size =
      bytes_field_size(field, body.size()) + bytes_field_size(kHeaderField, header_size(id, by));
  return SharedBytes::build(size, [&](char* p) {
    if (field > kHeaderField) {
      write_op(write_header(p, id, by), field, body);
    } else {
      write_header(write_op(p, field, body), id, by);
    }
  });
}

SharedBytes encode_legacy_put(std::uint64_t id, std::string_view path, std::string_view value) {
  std::string out;
  PbWriter pb(out);
  pb.put_varint(1, id);
  pb.put_bytes(2, "PUT");
  pb.put_bytes(3, path);
  pb.put_bytes(4, value);
  pb.put_varint(5, 0);
  pb.put_bytes(6, {});
  pb.put_varint(7, 0);
  for (std::uint32_t field = 9; field <= 16; ++field) pb.put_varint(field, 0);
  return SharedBytes::copy(out);
}

}  // namespace truss::apply
