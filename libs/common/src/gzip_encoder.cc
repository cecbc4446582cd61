#include "truss/common/gzip_encoder.h"

#include <isa-l/igzip_lib.h>

#include <array>
#include <cstddef>

#include "truss/common/check.h"

namespace truss {

struct GzipEncoder::State {
  isal_zstream stream;
  alignas(std::max_align_t) std::array<std::uint8_t, ISAL_DEF_LVL1_DEFAULT> tables;
};

GzipEncoder::GzipEncoder() : state_(std::make_unique<State>()) {
  isal_zstream& stream = state_->stream;
  isal_deflate_init(&stream);
  stream.gzip_flag = IGZIP_GZIP;
  stream.level = 1;
  stream.level_buf = state_->tables.data();
  stream.level_buf_size = ISAL_DEF_LVL1_DEFAULT;
}

GzipEncoder::~GzipEncoder() = default;

std::string GzipEncoder::add(ByteView bytes, bool last) {
  constexpr std::uint32_t kOutputStepBytes = 64U << 10;
  isal_zstream& stream = state_->stream;
  // ISA-L takes a non-const pointer to its input, but never writes through it.
  stream.next_in = reinterpret_cast<std::uint8_t*>(const_cast<char*>(bytes.data()));  // NOLINT
  stream.avail_in = static_cast<std::uint32_t>(bytes.size());
  stream.end_of_stream = last ? 1 : 0;
  std::string out;
  do {
    const std::size_t used = out.size();
    out.resize(used + kOutputStepBytes);
    stream.next_out = reinterpret_cast<std::uint8_t*>(out.data() + used);
    stream.avail_out = kOutputStepBytes;
    const int status = isal_deflate(&stream);
    TRUSS_CHECK(status == COMP_OK);
    out.erase(out.size() - stream.avail_out);
  } while (last ? stream.internal_state.state != ZSTATE_END
                : stream.avail_in > 0 || stream.avail_out == 0);
  return out;
}

}  // namespace truss
