#include "codec/kv_codec.h"

#include <absl/container/inlined_vector.h>

#include <array>

#include "codec/wire_write.h"
#include "truss/mvcc/request_codec.h"

namespace truss::api {
namespace {

template <class Request>
Result<Request> decode(ByteView bytes) {
  if (auto request = mvcc::decode<Request>(bytes)) return *std::move(request);
  return fail(Code::kInternal, "malformed request");
}

template <class Out>
void put_body(Out& out, const Header& header, const mvcc::RangeResult& r) {
  put_header(out, header);
  for (const mvcc::KeyValue& kv : r.kvs) out.element(2, kv.record);
  out.flag(3, r.more);
  out.number(4, r.count);
}

template <class Out>
void put_body(Out& out, const Header& header, const mvcc::KeyList& r) {
  put_header(out, header);
  for (const SharedBytes& block : r.blocks) out.fields(block.view());
  out.flag(3, r.more);
  out.number(4, r.count);
}

template <class Out>
void put_body(Out& out, const Header& header, const mvcc::PutResult& r) {
  put_header(out, header);
  if (r.prev_kv) out.element(2, r.prev_kv->record);
}

template <class Out>
void put_body(Out& out, const Header& header, const mvcc::DeleteRangeResult& r) {
  put_header(out, header);
  out.number(2, r.deleted);
  for (const mvcc::KeyValue& kv : r.prev_kvs) out.element(3, kv.record);
}

template <class Out>
void put_body(Out& out, const Header& header, const mvcc::TxnResult& r);

template <class Out>
void put_op(Out& out, const mvcc::ResponseOp& op) {
  const auto number = static_cast<std::uint32_t>(op.op.index() + 1);
  std::visit(
      [&](const auto& result) {
        const Header header{.revision = result.revision};
        out.message(number, [&](auto& o) { put_body(o, header, result); });
      },
      op.op);
}

template <class Out>
void put_body(Out& out, const Header& header, const mvcc::TxnResult& r) {
  put_header(out, header);
  out.flag(2, r.succeeded);
  for (const mvcc::ResponseOp& op : r.responses) {
    out.message(3, [&](auto& o) { put_op(o, op); });
  }
}

template <class R>
SharedBytes encode_result(Header header, const R& result) {
  header.revision = result.revision;
  return wire::encode([&](auto& out) { put_body(out, header, result); });
}

template <class R>
std::size_t result_size(Header header, const R& result) {
  header.revision = result.revision;
  wire::SizeSink size;
  put_body(size, header, result);
  return size.size();
}

template <class Out>
void put_event(Out& out, const mvcc::Event& e) {
  out.message(11, [&](auto& o) {
    o.number(1, static_cast<std::uint64_t>(e.type));
    o.element(2, e.kv.record);
    if (e.prev_kv) o.element(3, e.prev_kv->record);
  });
}

template <class Out>
void put_watch_id(Out& out, std::int64_t id) {
  out.number(2, id);
}

// What follows the id.
template <class Out>
void put_watch_tail(Out& out, const mvcc::WatchResponse& r, std::size_t first, std::size_t last,
                    bool fragment) {
  out.flag(3, r.created);
  out.flag(4, r.canceled);
  out.number(5, r.compact_revision);
  out.bytes(6, r.cancel_reason);
  out.flag(7, fragment);
  for (std::size_t i = first; i < last; ++i) put_event(out, r.events[i]);
}

template <class Out>
void put_watch(Out& out, const Header& header, const mvcc::WatchResponse& r, std::size_t first,
               std::size_t last, bool fragment) {
  put_header(out, header);
  put_watch_id(out, r.watch_id);
  put_watch_tail(out, r, first, last, fragment);
}

/// Calls visit(header revision, first, last) for the events [first, last) of each revision.
template <class Visit>
void for_each_revision(const mvcc::WatchResponse& r, Visit visit) {
  for (std::size_t first = 0, last = 0; first < r.events.size(); first = last) {
    const std::int64_t revision = r.events[first].kv->mod_revision;
    while (last < r.events.size() && r.events[last].kv->mod_revision == revision) ++last;
    visit(last < r.events.size() ? revision : r.revision, first, last);
  }
}

}  // namespace

Result<mvcc::RangeRequest> decode_range(ByteView bytes) {
  return decode<mvcc::RangeRequest>(bytes);
}
Result<mvcc::PutRequest> decode_put(ByteView bytes) { return decode<mvcc::PutRequest>(bytes); }
Result<mvcc::DeleteRangeRequest> decode_delete_range(ByteView bytes) {
  return decode<mvcc::DeleteRangeRequest>(bytes);
}
Result<mvcc::TxnRequest> decode_txn(ByteView bytes) { return decode<mvcc::TxnRequest>(bytes); }

SharedBytes encode_range(Header header, const mvcc::RangeResult& result) {
  return encode_result(header, result);
}
std::size_t range_size(Header header, const mvcc::RangeResult& result) {
  return result_size(header, result);
}
SharedBytes encode_range(Header header, const mvcc::KeyList& result) {
  return encode_result(header, result);
}
std::size_t range_size(Header header, const mvcc::KeyList& result) {
  return result_size(header, result);
}
std::size_t txn_size(Header header, const mvcc::TxnResult& result) {
  return result_size(header, result);
}
SharedBytes encode_put(Header header, const mvcc::PutResult& result) {
  return encode_result(header, result);
}
SharedBytes encode_delete_range(Header header, const mvcc::DeleteRangeResult& result) {
  return encode_result(header, result);
}
SharedBytes encode_txn(Header header, const mvcc::TxnResult& result) {
  return encode_result(header, result);
}

SharedBytes encode_watch(Header header, const mvcc::WatchResponse& response, std::size_t first,
                         std::size_t last, bool fragment) {
  header.revision = response.revision;
  return wire::encode([&](auto& out) { put_watch(out, header, response, first, last, fragment); });
}

WatchFrame encode_watch_frame(Header header, const mvcc::WatchResponse& response) {
  header.revision = response.revision;
  return {wire::encode([&](auto& out) { put_header(out, header); }), wire::encode([&](auto& out) {
            put_watch_tail(out, response, 0, response.events.size(), false);
          })};
}

SharedBytes encode_watch_revisions(Header header, const mvcc::WatchResponse& response) {
  constexpr std::size_t kListPrefix = net::MessageSeries::kListPrefixBytes;
  absl::InlinedVector<std::pair<std::size_t, std::size_t>, 32> sizes;
  std::size_t total = 0;
  for_each_revision(response, [&](std::int64_t revision, std::size_t first, std::size_t last) {
    header.revision = revision;
    wire::SizeSink head;
    wire::SizeSink tail;
    put_header(head, header);
    put_watch_tail(tail, response, first, last, false);
    sizes.emplace_back(head.size(), tail.size());
    total += kListPrefix + head.size() + tail.size();
  });
  return SharedBytes::build(total, [&](char* out) {
    auto next_size = sizes.begin();
    for_each_revision(response, [&](std::int64_t revision, std::size_t first, std::size_t last) {
      header.revision = revision;
      const auto [head_bytes, tail_bytes] = *next_size++;
      net::MessageSeries::write_list_prefix(out, head_bytes, tail_bytes);
      wire::ByteSink sink(out + kListPrefix);
      put_header(sink, header);
      put_watch_tail(sink, response, first, last, false);
      out += kListPrefix + head_bytes + tail_bytes;
    });
  });
}

std::size_t count_revisions(const mvcc::WatchResponse& response) {
  std::size_t count = 0;
  for_each_revision(response, [&count](auto...) { ++count; });
  return count;
}

void add_watch_id(net::MessageSeries::Marks& ids, std::int64_t id) {
  std::array<char, 11> field;  // a tag, and ten bytes of a negative id
  wire::SizeSink size;
  put_watch_id(size, id);
  wire::ByteSink sink(field.data());
  put_watch_id(sink, id);
  ids.add({field.data(), size.size()});
}

std::size_t watch_size(Header header, const mvcc::WatchResponse& response) {
  header.revision = response.revision;
  wire::SizeSink size;
  put_watch(size, header, response, 0, response.events.size(), false);
  return size.size();
}

std::size_t event_size(const mvcc::Event& event) {
  wire::SizeSink size;
  put_event(size, event);
  return size.size();
}

SharedBytes encode_header_only(Header header) {
  return wire::encode([&](auto& out) { put_header(out, header); });
}

}  // namespace truss::api
