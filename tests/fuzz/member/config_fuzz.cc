// Any config file is rejected with a line number, or yields only settings that are valid.
#include <cstdint>

#include "config_file.h"
#include "truss/common/check.h"

using namespace truss;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  member::Settings settings;
  const auto read = member::read_config({reinterpret_cast<const char*>(data), size}, settings);
  if (!read) {
    TRUSS_CHECK(read.error().message.starts_with("line "), read.error().message);
    return 0;
  }
  for (const auto& [name, text] : settings.all()) {
    const member::Flag* const flag = member::find_flag(name);
    TRUSS_CHECK(flag != nullptr && member::Settings::check(*flag, text), name);
  }
  return 0;
}
