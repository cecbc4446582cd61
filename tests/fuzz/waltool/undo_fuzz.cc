#include "sim_names.h"
#include "truss/common/check.h"
#include "truss/common/crc32c.h"
#include "truss/common/format.h"
#include "truss/common/testing/sim_file_system.h"
#include "truss/waltool/remember.h"

// The input becomes the lines of an undo file that has a valid CRC. The directory has no WAL, so
// the undo must fail, either in the parser or after it, and must keep the file.

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace truss;
  static testing::SimFileSystem fs;
  static walctl_test::SimNames names(fs);
  static SystemProcess process;
  std::string text = "truss-remember 1\n" + std::string(data, data + size) + "\n";
  text += "crc " + hex_text(crc32c(text)) + "\n";
  {
    const auto file = fs.open("/undo", {.write = true, .create = true}).value();
    TRUSS_CHECK(file->truncate(0).has_value() && file->pwrite(text, 0).has_value());
  }
  const auto undone =
      waltool::undo_remember({fs, names, process}, waltool::DataDir::at("/data"), "/undo");
  TRUSS_CHECK(!undone && !undone.error().message.contains('\n'), "the error is not one line");
  TRUSS_CHECK(read_file(fs, "/undo").value() == text, "a failed undo has changed its file");
  return 0;
}
