// Control records that are accepted encode to the same bytes, wherever the input is split.
#include "../../../libs/tools/peertool/src/remote/control.h"
#include "truss/common/check.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace control = truss::peertool::control;
  const truss::ByteView input(reinterpret_cast<const char*>(data), size);
  control::Reader reader;
  std::string encoded;
  for (const truss::ByteView piece : {input.substr(0, size / 3), input.substr(size / 3)}) {
    const auto records = reader.read(piece);
    if (!records) return 0;
    for (const control::Record& record : *records) control::append(record, encoded);
  }
  TRUSS_CHECK(encoded == input.substr(0, size - size % control::kRecordBytes));
  return 0;
}
