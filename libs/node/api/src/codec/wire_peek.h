#pragma once

#include <cstdint>
#include <optional>

#include "truss/common/coding.h"

/// Reads single fields of an encoded message without decoding it or allocating memory. The message
/// must be canonical (as etcd's encoder writes it), because a field's first occurrence is returned.
namespace truss::api {

inline std::optional<ByteView> peek_bytes(ByteView message, std::uint32_t field) {
  for (PbReader in(message); in.next();) {
    if (in.field() == field && in.type() == WireType::kBytes) return in.bytes();
  }
  return std::nullopt;
}

/// Returns an empty view if the field is absent.
inline ByteView peek_text(ByteView message, std::uint32_t field) {
  return peek_bytes(message, field).value_or(ByteView());
}

/// Returns 0 if the field is absent.
inline std::int64_t peek_number(ByteView message, std::uint32_t field) {
  for (PbReader in(message); in.next();) {
    if (in.field() == field && in.type() == WireType::kVarint) {
      return static_cast<std::int64_t>(in.varint());
    }
  }
  return 0;
}

}  // namespace truss::api
