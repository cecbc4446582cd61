#include "truss/tool/checked_output.h"

#include <ostream>
#include <utility>

// CheckedOutput replaces the stream buffer of `console.out`. It collects text in `held_`, and
// release() passes whole lines to the original buffer only while `is_valid_` confirms that the
// input is unchanged. After the first failed check, all output is dropped.
namespace truss::tool {

CheckedOutput::CheckedOutput(Console& console, std::function<bool()> is_valid)
    : console_(console), is_valid_(std::move(is_valid)), target_(console.out.rdbuf(this)) {}

CheckedOutput::~CheckedOutput() {
  release(held_.size());
  console_.out.rdbuf(target_);
  if (write_failed_) console_.out.setstate(std::ios::badbit);
}

bool CheckedOutput::release(std::size_t bytes) {
  if (bytes > 0 && !invalid_ && !write_failed_) {
    const auto size = static_cast<std::streamsize>(bytes);
    invalid_ = !is_valid_();
    write_failed_ = !invalid_ && (target_->sputn(held_.data(), size) != size);
  }
  held_.erase(0, bytes);
  return !invalid_ && !write_failed_;
}

std::streamsize CheckedOutput::xsputn(const char* bytes, std::streamsize size) {
  constexpr std::size_t kChunkBytes = 64 << 10;
  constexpr std::size_t kLongestLine = 16 << 20;
  const std::size_t before = held_.size();
  held_.append(bytes, static_cast<std::size_t>(size));
  if (held_.size() < kChunkBytes && !console_.out_is_tty) return size;
  std::size_t ready = held_.find('\n', before) == std::string::npos ? 0 : held_.rfind('\n') + 1;
  if (held_.size() > kLongestLine) ready = held_.size();
  return release(ready) ? size : 0;
}

CheckedOutput::int_type CheckedOutput::overflow(int_type c) {
  if (traits_type::eq_int_type(c, traits_type::eof())) return traits_type::not_eof(c);
  const char byte = traits_type::to_char_type(c);
  return xsputn(&byte, 1) == 1 ? c : traits_type::eof();
}

int CheckedOutput::sync() {
  if (!release(held_.size())) return -1;
  write_failed_ = target_->pubsync() != 0;
  return write_failed_ ? -1 : 0;
}

}  // namespace truss::tool
