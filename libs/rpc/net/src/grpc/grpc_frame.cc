#include "truss/net/grpc_frame.h"

#include <algorithm>
#include <array>

#include "truss/common/check.h"
#include "truss/net/gzip.h"

namespace truss::net {
namespace {

constexpr std::size_t kPrefixBytes = GrpcDeframer::kPrefixBytes;

std::array<char, kPrefixBytes> prefix_of(std::size_t length, bool compressed) {
  return {compressed ? '\x01' : '\0', static_cast<char>(length >> 24),
          static_cast<char>(length >> 16), static_cast<char>(length >> 8),
          static_cast<char>(length)};
}

}  // namespace

Result<void> GrpcDeframer::check_flag() const {
  const unsigned flag = prefix_[0];
  if (flag == 0 || (flag == 1 && gzip_)) return {};
  if (flag == 1) {
    return fail(Code::kInternal, "grpc: compressed flag set with identity or empty encoding");
  }
  return fail(Code::kInternal, "grpc: received unexpected payload format " + std::to_string(flag));
}

Result<SharedBytes> GrpcDeframer::unpacked(const SharedBytes& message) const {
  auto text = gunzip(message.view(), max_message_bytes_);
  if (text) return SharedBytes::copy(*text);
  if (text.error().code == Code::kResourceExhausted) {
    return fail(Code::kResourceExhausted,
                "grpc: received message after decompression larger than max " +
                    std::to_string(max_message_bytes_));
  }
  return fail(Code::kInternal, "grpc: failed to decompress the message: " + text.error().message);
}

Result<void> GrpcDeframer::read_prefix(ByteView& input) {
  while (prefix_size_ < kPrefixBytes && !input.empty()) {
    prefix_[prefix_size_++] = static_cast<unsigned char>(input.front());
    input.remove_prefix(1);
  }
  if (prefix_size_ < kPrefixBytes) return {};
  length_ = (std::size_t{prefix_[1]} << 24) | (std::size_t{prefix_[2]} << 16) |
            (std::size_t{prefix_[3]} << 8) | std::size_t{prefix_[4]};
  if (length_ > max_message_bytes_) {
    return fail(Code::kResourceExhausted, "grpc: received message larger than max (" +
                                              std::to_string(length_) + " vs. " +
                                              std::to_string(max_message_bytes_) + ")");
  }
  return check_flag();
}

void GrpcDeframer::finish_message() {
  prefix_size_ = 0;
  length_ = held_ = 0;
  whole_ = SharedBytes();
  if (partial_.capacity() > 0) std::string().swap(partial_);
}

void GrpcDeframer::hold(ByteView piece) {
  if (piece.empty()) return;
  if (length_ > at_once_bytes_) {
    partial_.append(piece);
  } else {
    if (held_ == 0) whole_ = SharedBytes::build(length_, [this](char* out) { rest_ = out; });
    rest_ = std::copy(piece.begin(), piece.end(), rest_);
  }
  held_ += piece.size();
}

SharedBytes GrpcDeframer::complete(ByteView last) {
  if (held_ == 0) return SharedBytes::copy(last);
  if (length_ <= at_once_bytes_) {
    hold(last);
    return std::move(whole_);
  }
  return SharedBytes::build(length_, [&](char* out) {
    std::copy(last.begin(), last.end(), std::copy(partial_.begin(), partial_.end(), out));
  });
}

Result<bool> GrpcDeframer::next(ByteView& input, SharedBytes& message) {
  if (prefix_size_ < kPrefixBytes) {
    TRUSS_TRY(read_prefix(input));
    if (prefix_size_ < kPrefixBytes) return false;
  }
  const ByteView piece = input.substr(0, length_ - held_);
  input.remove_prefix(piece.size());
  if (held_ + piece.size() < length_) {
    hold(piece);
    return false;
  }
  message = complete(piece);
  const bool packed = prefix_[0] == 1;
  finish_message();
  if (packed) {
    TRUSS_ASSIGN(message, unpacked(message));
  }
  return true;
}

void GrpcOutBody::push(MessageSeries messages) {
  size_bytes_ += messages.size_bytes() + messages.count() * prefix_bytes_;
  queue_.push_back(std::move(messages));
}

void GrpcOutBody::pop_front() {
  queue_[head_++] = MessageSeries(SharedBytes());
  mark_ = 0;
  if (head_ == queue_.size()) {
    queue_.clear();
    head_ = 0;
  } else if (head_ >= 64 && head_ * 2 >= queue_.size()) {
    queue_.erase(queue_.begin(), queue_.begin() + static_cast<std::ptrdiff_t>(head_));
    head_ = 0;
  }
}

void GrpcOutBody::write(std::size_t count, std::string& out) {
  TRUSS_CHECK(count <= size_bytes_);
  size_bytes_ -= count;
  while (count > 0) count -= write_message(count, out);
}

/// Appends at most `limit` bytes of the first message, and what follows if that is cheap.
std::size_t GrpcOutBody::write_message(std::size_t limit, std::string& out) {
  const MessageSeries& series = queue_[head_];
  std::size_t next_mark = mark_;
  const MessageSeries::Message message = series.take_message(next_mark);
  const std::size_t size = message.size();
  const auto prefix = prefix_of(size, compressed_);
  const std::size_t before = out.size();
  std::size_t skip = offset_;
  for (const ByteView part :
       {ByteView(prefix.data(), prefix_bytes_), message.head, message.mark, message.tail}) {
    const std::size_t from = std::min(skip, part.size());
    out.append(part.substr(from, limit - (out.size() - before)));
    skip -= from;
  }
  std::size_t written = out.size() - before;
  offset_ += written;
  if (offset_ < prefix_bytes_ + size) return written;
  const bool whole = written == offset_;
  offset_ = 0;
  mark_ = next_mark;
  if (whole && !series.is_list() && !series.over(mark_))
    written += repeat_message(written, limit - written, out);
  if (series.over(mark_)) pop_front();
  return written;
}

/// Goes on after a message of `size` bytes that `out` ends with: as long as marks are of the same
/// size nothing else differs.
std::size_t GrpcOutBody::repeat_message(std::size_t size, std::size_t limit, std::string& out) {
  const MessageSeries& series = queue_[head_];
  const std::size_t mark_size = size - prefix_bytes_ - series.head().size() - series.tail().size();
  std::size_t written = 0;
  while (!series.over(mark_) && written + size <= limit) {
    std::size_t next_mark = mark_;
    const ByteView mark = series.take_mark(next_mark);
    if (mark.size() != mark_size) break;
    out.append(out, out.size() - size, size);
    std::copy(mark.begin(), mark.end(),
              out.end() - static_cast<std::ptrdiff_t>(series.tail().size() + mark_size));
    mark_ = next_mark;
    written += size;
  }
  return written;
}

void GrpcOutBody::clear() {
  queue_.clear();
  head_ = mark_ = offset_ = size_bytes_ = 0;
}

}  // namespace truss::net
