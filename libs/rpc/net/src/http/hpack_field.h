#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "truss/common/bytes.h"

/// The parts of HPACK (RFC 7541) that need no header table.
namespace truss::net {

/// A string literal of a field. All views are empty if the field takes the string from a table.
struct HpackString {
  ByteView encoded;  ///< the length, followed by `data`
  ByteView data;

  /// Returns nullopt if the Huffman code is invalid.
  std::optional<std::string> decode() const;
};

/// One field representation or table size update. The three parts are adjacent.
struct HpackField {
  ByteView index;
  HpackString name;
  HpackString value;

  std::size_t size() const { return index.size() + name.encoded.size() + value.encoded.size(); }
};

/// Returns the field at the start of `block`, or nullopt if it is incomplete or an integer in it
/// has more than five continuation bytes.
std::optional<HpackField> first_hpack_field(ByteView block);

}  // namespace truss::net
