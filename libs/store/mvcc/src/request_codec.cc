#include "truss/mvcc/request_codec.h"

#include "truss/common/message.h"

namespace truss::mvcc {
namespace {

constexpr auto kRangeLayout = [](auto& range, auto& field) {
  field(1, range.key);
  field(2, range.range_end);
  field(3, range.limit);
  field(4, range.revision);
  field(5, range.sort_order);
  field(6, range.sort_target);
  field(7, range.serializable);
  field(8, range.keys_only);
  field(9, range.count_only);
  field(10, range.min_mod_revision);
  field(11, range.max_mod_revision);
  field(12, range.min_create_revision);
  field(13, range.max_create_revision);
};
constexpr auto kPutLayout = [](auto& put, auto& field) {
  field(1, put.key);
  field(2, put.value);
  field(3, put.lease);
  field(4, put.prev_kv);
  field(5, put.ignore_value);
  field(6, put.ignore_lease);
};
constexpr auto kDeleteRangeLayout = [](auto& deletion, auto& field) {
  field(1, deletion.key);
  field(2, deletion.range_end);
  field(3, deletion.prev_kv);
};

/// Field number of the union member that belongs to a compare target; 0 for unknown targets.
std::uint32_t union_field_of(CompareTarget target) {
  switch (target) {
    case CompareTarget::kVersion:
      return 4;
    case CompareTarget::kCreate:
      return 5;
    case CompareTarget::kMod:
      return 6;
    case CompareTarget::kValue:
      return 7;
    case CompareTarget::kLease:
      return 8;
  }
  return 0;
}

void read(Compare& out, ByteView bytes, FieldReader& outer) {
  FieldReader in(bytes, outer);
  std::uint32_t union_field = 0;
  std::int64_t number = 0;
  ByteView value;
  while (in.next()) {
    FieldDecoder field(in);
    field(1, out.result);
    field(2, out.target);
    field(3, out.key);
    field(4, number);
    field(5, number);
    field(6, number);
    field(7, value);
    field(8, number);
    field(64, out.range_end);
    if (in.field() >= 4 && in.field() <= 8) union_field = in.field();
  }
  if (union_field != union_field_of(out.target)) return;
  if (union_field == 7) {
    out.value = value;
  } else {
    out.number = number;
  }
}

template <class T>
void read_member(RequestOp& out, FieldReader& in) {
  if (!std::holds_alternative<T>(out.op)) out.op = T{};
  read(std::get<T>(out.op), in.bytes(), in);
}

void read(RequestOp& out, ByteView bytes, FieldReader& outer) {
  FieldReader in(bytes, outer);
  while (in.next()) {
    if (in.field() == 1) read_member<RangeRequest>(out, in);
    if (in.field() == 2) read_member<PutRequest>(out, in);
    if (in.field() == 3) read_member<DeleteRangeRequest>(out, in);
    if (in.field() == 4) read_member<TxnRequest>(out, in);
  }
}

}  // namespace

void read(RangeRequest& out, ByteView bytes, FieldReader& outer) {
  merge_proto(out, kRangeLayout, bytes, outer);
}

void read(PutRequest& out, ByteView bytes, FieldReader& outer) {
  merge_proto(out, kPutLayout, bytes, outer);
}

void read(DeleteRangeRequest& out, ByteView bytes, FieldReader& outer) {
  merge_proto(out, kDeleteRangeLayout, bytes, outer);
}

void read(TxnRequest& out, ByteView bytes, FieldReader& outer) {
  FieldReader in(bytes, outer);
  while (in.next()) {
    if (in.field() == 1) read(out.compare.emplace_back(), in.bytes(), in);
    if (in.field() == 2) read(out.success.emplace_back(), in.bytes(), in);
    if (in.field() == 3) read(out.failure.emplace_back(), in.bytes(), in);
  }
}

void read(TxnLevel& out, ByteView bytes, FieldReader& outer) {
  FieldReader in(bytes, outer);
  const auto read_op = [&](RequestOp& op, std::vector<ByteView>& nested) {
    FieldReader member(in.bytes(), in);
    if (!member.next() || member.field() != 4) return read(op, in.bytes(), in);
    op.op = TxnRequest{};
    nested.push_back(member.bytes());
  };
  while (in.next()) {
    if (in.field() == 1) read(out.txn.compare.emplace_back(), in.bytes(), in);
    if (in.field() == 2) read_op(out.txn.success.emplace_back(), out.in_success);
    if (in.field() == 3) read_op(out.txn.failure.emplace_back(), out.in_failure);
  }
}

}  // namespace truss::mvcc
