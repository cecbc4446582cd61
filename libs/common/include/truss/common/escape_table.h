#pragma once

#include <array>
#include <cstdint>
#include <cstring>
#include <string>

#include "truss/common/bytes.h"
#include "truss/common/check.h"

namespace truss {

/// The text that each byte becomes in one form of quoting. A lookup costs the same for every byte,
/// so text with many escapes, such as JSON inside JSON, causes no mispredicted branches.
/// Thread: any.
class EscapeTable {
 public:
  /// `escape(std::string& out, char byte)` appends the text of a byte, which has at most 7 bytes.
  /// It appends nothing if that text depends on the following bytes.
  template <class Escape>
  explicit EscapeTable(const Escape& escape) {
    for (std::size_t byte = 0; byte < entries_.size(); ++byte) {
      std::string text;
      escape(text, static_cast<char>(byte));
      TRUSS_CHECK(text.size() <= kMaxText);
      Entry& entry = entries_[byte];
      entry.size = static_cast<std::uint8_t>(text.copy(entry.text.data(), kMaxText));
    }
  }

  /// Appends the texts of `bytes` up to the first byte that has none, and returns the other bytes.
  ByteView append(std::string& out, ByteView bytes) const {
    constexpr std::size_t kChunk = 256;
    char buffer[kChunk * sizeof(Entry)];
    while (!bytes.empty() && entry_of(bytes.front()).size != 0) {
      char* end = buffer;
      const ByteView chunk = bytes.substr(0, kChunk);
      const char* next = chunk.data();
#pragma GCC unroll 4
      for (const char* const last = next + chunk.size(); next != last; ++next) {
        const Entry& entry = entry_of(*next);
        const std::size_t size = entry.size;
        if (size == 0) break;
        std::memcpy(end, &entry, sizeof entry);  // The next text overwrites the excess.
        end += size;
      }
      out.append(buffer, static_cast<std::size_t>(end - buffer));
      bytes.remove_prefix(static_cast<std::size_t>(next - chunk.data()));
    }
    return bytes;
  }

 private:
  static constexpr std::size_t kMaxText = 7;
  struct Entry {
    std::array<char, kMaxText> text;
    std::uint8_t size;
  };

  const Entry& entry_of(char byte) const { return entries_[static_cast<unsigned char>(byte)]; }

  std::array<Entry, 256> entries_{};
};

}  // namespace truss
