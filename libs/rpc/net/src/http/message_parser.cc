#include "http/message_parser.h"

#include <boost/beast/http/basic_parser.hpp>
#include <limits>
#include <optional>
#include <utility>

#include "truss/common/check.h"
#include "truss/common/parse_number.h"
#include "truss/common/spelling.h"

namespace truss::net {
namespace {

/// Collects what Beast finds in one message.
///
/// The callbacks are not marked `override`, because only some versions of Beast declare
/// on_trailer_field_impl().
template <bool kIsRequest>
class BeastMessage final : public boost::beast::http::basic_parser<kIsRequest> {
 public:
  BeastMessage() {
    this->header_limit(std::numeric_limits<std::int32_t>::max());  // Beast adds to it later.
    this->body_limit(std::numeric_limits<std::uint64_t>::max());
  }

  Http1Head head;
  MessageParser::Part next = MessageParser::Part::kStartLine;
  std::uint64_t chunk_bytes = 0;
  bool has_other_encoding = false;

 private:
  using Part = MessageParser::Part;
  using Text = boost::beast::string_view;
  using Field = boost::beast::http::field;
  using ErrorCode = boost::beast::error_code;

  void on_request_impl(boost::beast::http::verb, Text method, Text target, int version,
                       ErrorCode&) {
    head.method.assign(method.data(), method.size());
    head.target.assign(target.data(), target.size());
    head.minor = version % 10;
    next = Part::kFields;
  }

  void on_response_impl(int status, Text /*reason*/, int version, ErrorCode&) {
    head.status = status;
    head.minor = version % 10;
    next = Part::kFields;
  }

  void on_field_impl(Field field, Text name, Text value, ErrorCode& error) {
    if (next != Part::kFields) return;  // Older versions of Beast report trailer fields here.
    const std::string_view text(value.data(), value.size());
    // Beast accepts lists in these two fields. Go does not, and a proxy might read them otherwise.
    if (field == Field::transfer_encoding && !equals_ignoring_case(text, "chunked")) {
      has_other_encoding = true;
      error = boost::beast::http::error::bad_transfer_encoding;
    }
    if (field == Field::content_length && !take_length(text)) {
      error = boost::beast::http::error::bad_content_length;
    }
    head.fields.emplace_back(ascii_lower({name.data(), name.size()}), text);
  }

  /// As in Go, a length is one number below 2^63, and a repeated field has the same text.
  bool take_length(std::string_view text) {
    if (length_text_.empty()) length_text_ = text;
    return parse_number<std::int64_t>(text) && text == length_text_;
  }

  void on_header_impl(ErrorCode&) {
    head.keep_alive = this->keep_alive();
    head.chunked = this->chunked();
    next = head.chunked ? Part::kChunkSize : Part::kData;
  }

  void on_chunk_header_impl(std::uint64_t size, Text /*extensions*/, ErrorCode&) {
    chunk_bytes = size;
    if (size > 0) next = Part::kData;
  }

  std::size_t on_chunk_body_impl(std::uint64_t remaining, Text data, ErrorCode&) {
    if (data.size() == remaining) next = Part::kChunkSize;
    return data.size();
  }

  void on_body_init_impl(const boost::optional<std::uint64_t>&, ErrorCode&) {}
  std::size_t on_body_impl(Text data, ErrorCode&) { return data.size(); }
  void on_trailer_field_impl(Field, Text /*name*/, Text /*value*/, ErrorCode&) {}
  void on_finish_impl(ErrorCode&) { next = Part::kNothing; }

  std::string length_text_;
};

template <bool kIsRequest>
class BeastParser final : public MessageParser {
 public:
  void begin(bool has_no_body) override { message_.emplace().skip(has_no_body); }
  Part next() const override { return message_->next; }

  Result<void> put_lines(ByteView lines) override {
    while (!lines.empty()) {
      boost::beast::error_code error;
      const std::size_t taken = put(lines, error);
      lines.remove_prefix(taken);
      if (message_->has_other_encoding) {
        return fail(Code::kUnimplemented, "Unsupported transfer encoding");
      }
      const bool goes_on = !error || error == boost::beast::http::error::need_more;
      if (!goes_on || taken == 0) return fail(Code::kInvalidArgument, "http: " + error.message());
    }
    return {};
  }

  ByteView put_data(ByteView bytes) override {
    boost::beast::error_code error;
    const std::size_t taken = put(bytes, error);
    TRUSS_CHECK(!error, "Beast rejected the data of a body");
    return bytes.substr(0, taken);
  }

  Http1Head take_head() override { return std::exchange(message_->head, {}); }
  std::uint64_t chunk_bytes() const override { return message_->chunk_bytes; }
  bool ends_with_connection() const override { return message_->need_eof(); }

 private:
  std::size_t put(ByteView bytes, boost::beast::error_code& error) {
    return message_->put(boost::asio::const_buffer(bytes.data(), bytes.size()), error);
  }

  std::optional<BeastMessage<kIsRequest>> message_;
};

}  // namespace

std::unique_ptr<MessageParser> MessageParser::create(Http1Parser::Kind kind) {
  if (kind == Http1Parser::Kind::kRequest) return std::make_unique<BeastParser<true>>();
  return std::make_unique<BeastParser<false>>();
}

}  // namespace truss::net
