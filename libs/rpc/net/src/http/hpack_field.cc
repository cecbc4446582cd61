#include "http/hpack_field.h"

#include <array>
#include <cstdint>

namespace truss::net {
namespace {

/// The length in bits of each byte's Huffman code, from appendix B of RFC 7541. The code is
/// canonical, so the lengths determine it.
constexpr std::array<std::uint8_t, 256> kHuffmanBits = {
    13, 23, 28, 28, 28, 28, 28, 28, 28, 24, 30, 28, 28, 30, 28, 28, 28, 28, 28, 28, 28, 28, 30, 28,
    28, 28, 28, 28, 28, 28, 28, 28, 6,  10, 10, 12, 13, 6,  8,  11, 10, 10, 8,  11, 8,  6,  6,  6,
    5,  5,  5,  6,  6,  6,  6,  6,  6,  6,  7,  8,  15, 6,  12, 10, 13, 6,  7,  7,  7,  7,  7,  7,
    7,  7,  7,  7,  7,  7,  7,  7,  7,  7,  7,  7,  7,  7,  7,  7,  8,  7,  8,  13, 19, 13, 14, 6,
    15, 5,  6,  5,  6,  5,  6,  6,  6,  5,  7,  7,  6,  6,  6,  5,  6,  7,  6,  5,  5,  6,  7,  7,
    7,  7,  7,  15, 11, 14, 13, 28, 20, 22, 20, 20, 22, 22, 22, 23, 22, 23, 23, 23, 23, 23, 24, 23,
    24, 24, 22, 23, 24, 23, 23, 23, 23, 21, 22, 23, 22, 23, 23, 24, 22, 21, 20, 22, 22, 23, 23, 21,
    23, 22, 22, 24, 21, 22, 23, 23, 21, 21, 22, 21, 23, 22, 23, 23, 20, 22, 22, 22, 23, 22, 22, 23,
    26, 26, 20, 19, 22, 23, 22, 25, 26, 26, 26, 27, 27, 26, 24, 25, 19, 21, 26, 27, 27, 26, 27, 24,
    21, 21, 26, 26, 28, 27, 27, 27, 20, 24, 20, 21, 22, 21, 21, 23, 22, 22, 25, 25, 24, 24, 26, 23,
    26, 27, 26, 26, 27, 27, 27, 27, 27, 28, 27, 27, 27, 27, 27, 26};
constexpr unsigned kMaxHuffmanBits = 30;

/// The codes of one length are consecutive numbers, in the order of their symbols.
struct HuffmanTable {
  struct Length {
    std::uint32_t first_code = 0;
    std::uint32_t count = 0;
    std::uint32_t first_symbol = 0;  ///< an index of `symbols`
  };

  constexpr HuffmanTable() {
    std::uint32_t code = 0;
    std::uint32_t next = 0;
    for (unsigned bits = 1; bits <= kMaxHuffmanBits; ++bits) {
      Length& length = lengths[bits] = {.first_code = code, .first_symbol = next};
      for (std::size_t symbol = 0; symbol < kHuffmanBits.size(); ++symbol) {
        if (kHuffmanBits[symbol] == bits) symbols[next++] = static_cast<char>(symbol);
      }
      length.count = next - length.first_symbol;
      code = (code + length.count) << 1U;
    }
  }

  std::array<Length, kMaxHuffmanBits + 1> lengths{};
  std::array<char, 256> symbols{};
};

std::optional<std::string> decode_huffman(ByteView data) {
  static constexpr HuffmanTable kTable;
  std::string out;
  std::uint32_t code = 0;
  unsigned bits = 0;
  for (const char byte : data) {
    for (unsigned mask = 0x80; mask != 0; mask >>= 1U) {
      code = code << 1U | ((static_cast<unsigned char>(byte) & mask) != 0 ? 1U : 0U);
      if (++bits > kMaxHuffmanBits) return std::nullopt;
      const HuffmanTable::Length& length = kTable.lengths[bits];
      if (code - length.first_code >= length.count) continue;
      out += kTable.symbols[length.first_symbol + code - length.first_code];
      code = bits = 0;
    }
  }
  // The data must end with fewer than 8 bits, all of them ones.
  const bool is_padding = bits < 8 && code == (1U << bits) - 1;
  if (!is_padding) return std::nullopt;
  return out;
}

/// Removes an integer from the start of `in`. Its first byte holds `prefix_bits` bits of it.
std::optional<std::uint64_t> take_hpack_integer(ByteView& in, unsigned prefix_bits) {
  const auto take = [&] {
    const std::uint64_t byte = static_cast<unsigned char>(in.front());
    in.remove_prefix(1);
    return byte;
  };
  if (in.empty()) return std::nullopt;
  const std::uint64_t mask = (1U << prefix_bits) - 1;
  std::uint64_t value = take() & mask;
  if (value < mask) return value;
  for (unsigned shift = 0; shift <= 28 && !in.empty(); shift += 7) {
    const std::uint64_t byte = take();
    value += (byte & 0x7fU) << shift;
    if (byte < 0x80) return value;
  }
  return std::nullopt;
}

bool take_hpack_string(ByteView& in, HpackString& out) {
  const ByteView start = in;
  const auto length = take_hpack_integer(in, 7);
  if (!length || *length > in.size()) return false;
  out.data = in.substr(0, *length);
  in.remove_prefix(*length);
  out.encoded = start.substr(0, start.size() - in.size());
  return true;
}

}  // namespace

std::optional<std::string> HpackString::decode() const {
  const bool is_huffman = !encoded.empty() && static_cast<unsigned char>(encoded.front()) >= 0x80;
  return is_huffman ? decode_huffman(data) : std::string(data);
}

std::optional<HpackField> first_hpack_field(ByteView block) {
  if (block.empty()) return std::nullopt;
  // The leading bits are 1 (indexed), 01 (literal to index), 001 (table size) or 000 (literal).
  const auto first = static_cast<unsigned char>(block.front());
  const unsigned prefix_bits = first >= 0x80 ? 7 : first >= 0x40 ? 6 : first >= 0x20 ? 5 : 4;
  ByteView rest = block;
  const auto index = take_hpack_integer(rest, prefix_bits);
  if (!index) return std::nullopt;
  HpackField field{.index = block.substr(0, block.size() - rest.size()), .name = {}, .value = {}};
  // An indexed field and a table size update have no strings.
  if (prefix_bits == 7 || prefix_bits == 5) return field;
  if (*index == 0 && !take_hpack_string(rest, field.name)) return std::nullopt;
  if (!take_hpack_string(rest, field.value)) return std::nullopt;
  return field;
}

}  // namespace truss::net
