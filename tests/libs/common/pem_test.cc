#include "truss/common/pem.h"

#include <doctest/doctest.h>

#include <string>
#include <utility>

namespace truss {
namespace {

const std::string kFirstBlock = "-----BEGIN A-----\nYWJj\nZA==\n-----END A-----\n";
const std::string kSecondBlock = "-----BEGIN B C-----\neA==\n-----END B C-----\n";

std::string summary_of(const PemFile& pem) {
  std::string out;
  for (const PemBlock& block : pem.blocks) out += block.label + "=" + block.bytes + ";";
  return out + pem.skipped;
}

TEST_CASE("PEM: the layout of a file does not change its blocks") {
  const std::string bom = "\xef\xbb\xbf";
  for (const std::string& text :
       {kFirstBlock + kSecondBlock,
        "Subject: x\n" + kFirstBlock + "\n\ntext\n" + kSecondBlock + "end",
        bom + kFirstBlock + bom + kSecondBlock + std::string(1, '\0'),
        "-----BEGIN A----- \r\nYWJj\r\nZA==\t\r\n-----END A-----\r\n" + kSecondBlock,
        "-----BEGIN A-----\n\n  YW Jj\n\nZ\nA==\n\n-----END A-----\n" + kSecondBlock,
        "-----BEGIN A-----\nName: value\nYWJjZA==\n-----END A-----\n" + kSecondBlock,
        kFirstBlock + "# -----BEGIN A-----\n# eA==\n# -----END A-----\n" + kSecondBlock,
        kFirstBlock + "-----BEGIN B C-----\neA==\n-----END B C-----"}) {
    CAPTURE(text);
    CHECK(summary_of(decode_pem(text)) == "A=abcd;B C=x;");
  }
}

TEST_CASE("PEM: a malformed part is reported, and hides no other block") {
  const std::pair<std::string, std::string> cases[] = {
      {"-----BEGIN A-----\nYWJj\n", "line 5: the block has no END line"},
      {"-----BEGIN A-----\nYW!j\n-----END A-----\n", "line 5: the block is not valid base64"},
      {"-----BEGIN A-----\nYWJj\n-----END B-----\n", "line 7: the END line does not match"},
      {"-----BEGIN A-----\n-----END A----------BEGIN A-----\n", "line 6: the END line does not"},
      {"-----BEGIN A----\nYWJj\n-----END A-----\n", "line 5: the BEGIN line is malformed"},
      {" -----BEGIN A-----\n YWJj\n -----END A-----\n", "line 5: the block does not start with"},
      {"YWJj\n-----END A-----\n", "line 6: the block does not start with"},
      {"0\x82\x01\x06\n", "line 5: the data is binary"}};
  for (const auto& one : cases) {
    std::string text = kFirstBlock;
    const std::string summary = summary_of(decode_pem(text.append(one.first).append(kSecondBlock)));
    CAPTURE(summary);
    CHECK(summary.starts_with("A=abcd;B C=x;" + one.second));
  }
}

}  // namespace
}  // namespace truss
