#include "support.h"
#include "truss/test_support/source_dir.h"
#include "truss/test_support/tool_documents.h"

using namespace truss;

TEST_CASE("boltctl: manual and completions are those of the commands") {
  PosixFileSystem fs;
  SystemClock clock;
  test_support::check_tool_documents(boltctl::Commands({fs, clock}).root(),
                                     truss::test_support::source_dir() + "/docs/");
}
