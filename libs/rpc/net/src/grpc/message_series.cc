#include "truss/net/message_series.h"

#include <algorithm>

#include "truss/common/check.h"

namespace truss::net {

void MessageSeries::Marks::add(ByteView mark) {
  TRUSS_CHECK(mark.size() <= kMaxBytes);
  packed_ += static_cast<char>(mark.size());
  packed_ += mark;
  ++count_;
}

MessageSeries::MessageSeries(SharedBytes head, const Marks& marks, SharedBytes tail)
    : head_(std::move(head)),
      marks_(SharedBytes::copy(marks.packed_)),
      tail_(std::move(tail)),
      count_(marks.count_) {
  TRUSS_CHECK(count_ > 0);
}

ByteView MessageSeries::take_mark(std::size_t& place) const {
  if (marks_.empty()) return {};
  const ByteView packed = marks_.view().substr(place);
  const ByteView mark = packed.substr(1, static_cast<unsigned char>(packed.front()));
  place += 1 + mark.size();
  return mark;
}

SharedBytes MessageSeries::spell(ByteView mark) const {
  if (head_.empty() && mark.empty()) return tail_;
  return SharedBytes::build(head_.size() + mark.size() + tail_.size(), [&](char* out) {
    for (const ByteView part : {head(), mark, tail()}) {
      out = std::copy(part.begin(), part.end(), out);
    }
  });
}

}  // namespace truss::net
