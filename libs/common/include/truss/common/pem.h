#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace truss {

struct PemBlock {
  std::string label;     ///< for example `CERTIFICATE`
  std::string bytes;     ///< the decoded content, usually DER
  std::size_t line = 0;  ///< the number of the BEGIN line, from 1
};

struct PemFile {
  std::vector<PemBlock> blocks;
  /// Describes the first part of the file that was skipped although it is not plain text, as in
  /// `line 12: the block has no END line`. Empty if there is none.
  std::string skipped;
};

/// Finds the blocks that Go's pem.Decode finds. It ignores text between blocks, header lines and
/// whitespace in the base64 data, and skips malformed blocks. Unlike Go, it also accepts a UTF-8
/// byte-order mark before a BEGIN line, and invisible characters at the end of any line.
PemFile decode_pem(std::string_view text);

}  // namespace truss
