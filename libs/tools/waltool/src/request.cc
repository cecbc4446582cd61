#include "request.h"

#include <array>

#include "truss/common/field_reader.h"
#include "truss/mvcc/request_codec.h"

namespace truss::waltool {
namespace {

/// Reads integer fields 1 to 3 of a nested message. The result is indexed by field number.
std::array<std::int64_t, 4> small_numbers(FieldReader& in) {
  std::array<std::int64_t, 4> out{};
  FieldReader inner(in.bytes(), in);
  while (inner.next())
    if (inner.field() < out.size()) out.at(inner.field()) = inner.int64();
  return out;
}

template <class T>
T keyed_request(FieldReader& in) {
  T out;
  mvcc::read(out, in.bytes(), in);
  return out;
}

LoggedRequest request_of(FieldReader& in) {
  constexpr std::uint32_t kFirstAuth = 1000;
  constexpr std::uint32_t kAuthEnd = 1300;
  switch (in.field()) {
    case 4:
      return keyed_request<mvcc::PutRequest>(in);
    case 5:
      return keyed_request<mvcc::DeleteRangeRequest>(in);
    case 6:
      return keyed_request<mvcc::TxnRequest>(in);
    case 7:
      return CompactRequest{small_numbers(in)[1]};
    case 8: {
      const auto numbers = small_numbers(in);
      return GrantRequest{numbers[1], numbers[2]};
    }
    case 9:
      return RevokeRequest{small_numbers(in)[1]};
    case 10: {
      const auto numbers = small_numbers(in);
      return AlarmChange{numbers[1], numbers[2], numbers[3]};
    }
    default:
      return in.field() >= kFirstAuth && in.field() < kAuthEnd ? LoggedRequest(AuthChange())
                                                               : LoggedRequest();
  }
}

}  // namespace

LoggedRequest decode_request(ByteView data) {
  LoggedRequest out;
  FieldReader in(data);
  while (in.next()) {
    LoggedRequest one = request_of(in);
    if (!std::holds_alternative<std::monostate>(one)) out = std::move(one);
  }
  return in.ok() ? std::move(out) : LoggedRequest();
}

}  // namespace truss::waltool
