#include "truss/net/message_series.h"

#include <algorithm>

#include "truss/common/check.h"
#include "truss/common/coding.h"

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
      count_(static_cast<std::uint32_t>(marks.count_)) {
  TRUSS_CHECK(count_ > 0);
}

ByteView MessageSeries::take_mark(std::size_t& place) const {
  if (marks_.empty()) return {};
  const ByteView packed = marks_.view().substr(place);
  const ByteView mark = packed.substr(1, static_cast<unsigned char>(packed.front()));
  place += 1 + mark.size();
  return mark;
}

void MessageSeries::write_list_prefix(char* out, std::size_t head_bytes, std::size_t tail_bytes) {
  store_le(out, static_cast<std::uint32_t>(head_bytes));
  store_le(out + sizeof(std::uint32_t), static_cast<std::uint32_t>(tail_bytes));
}

MessageSeries MessageSeries::from_list(SharedBytes list, std::size_t count, const Marks& marks) {
  TRUSS_CHECK(count > 0 && marks.count_ == 1);
  MessageSeries series({}, marks, std::move(list));
  series.count_ = static_cast<std::uint32_t>(count);
  series.is_list_ = true;
  return series;
}

MessageSeries::Message MessageSeries::take_message(std::size_t& place) const {
  if (!is_list_) return {head(), take_mark(place), tail()};
  const char* const prefix = tail().data() + place;
  const ByteView own_head(prefix + kListPrefixBytes, load_le<std::uint32_t>(prefix));
  const ByteView own_tail(own_head.data() + own_head.size(),
                          load_le<std::uint32_t>(prefix + sizeof(std::uint32_t)));
  place += kListPrefixBytes + own_head.size() + own_tail.size();
  return {own_head, marks_.view().substr(1), own_tail};
}

SharedBytes MessageSeries::spell(const Message& message) const {
  if (!is_list_ && message.size() == tail_.size()) return tail_;
  return SharedBytes::build(message.size(), [&](char* out) {
    for (const ByteView part : {message.head, message.mark, message.tail}) {
      out = std::copy(part.begin(), part.end(), out);
    }
  });
}

}  // namespace truss::net
