#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <type_traits>
#include <vector>

#include "truss/common/field_reader.h"

/// Encodes and decodes a struct as a proto3 message. One layout serves both directions:
///
///   constexpr auto kLeaseLayout = [](auto& lease, auto& field) {
///     field(1, lease.id);                           // a number, enum, time point or string
///     field(2, lease.keys);                         // a std::vector is a repeated field
///     field(3, lease.owner, kOwnerLayout);          // a nested message
///     field(4, lease.grants, kGrantLayout, kLimit); // more than kLimit elements are malformed
///     field.required(5, lease.ttl);                 // written even if it is zero or empty
///     field.custom(6, lease.peers, read_peers);     // read_peers(lease.peers, FieldReader&)
///     decodes
///   };
///
/// Zero numbers, empty strings and empty messages are not written, unless a std::optional or a
/// std::vector holds them. A message that needs checks between its fields is decoded in a loop
/// around FieldDecoder. Thread: any.
namespace truss {

/// The layout of a field that is not a message.
struct Scalar {};

template <class T, class Layout>
std::string encode_proto(const T& message, const Layout& layout);

/// Merges the nested message `bytes` into `message`, and marks `outer` as bad if it is malformed.
template <class T, class Layout>
void merge_proto(T& message, const Layout& layout, ByteView bytes, FieldReader& outer);

namespace message_detail {

struct Encoder {
  template <class T, class Layout = Scalar>
  void operator()(std::uint32_t number, const T& value, const Layout& layout = {}) {
    put(number, value, layout, false);
  }
  template <class T, class Layout = Scalar>
  void operator()(std::uint32_t number, const std::optional<T>& value, const Layout& layout = {}) {
    if (value) put(number, *value, layout, true);
  }
  template <class T, class Layout = Scalar>
  void operator()(std::uint32_t number, const std::vector<T>& values, const Layout& layout = {},
                  std::size_t /*limit*/ = 0) {
    for (const T& value : values) put(number, value, layout, true);
  }
  template <class T, class Layout = Scalar>
  void required(std::uint32_t number, const T& value, const Layout& layout = {}) {
    put(number, value, layout, true);
  }

  template <class T, class Read>
  void custom(std::uint32_t number, const T& value, Read /*read*/) {
    (*this)(number, value);
  }

  template <class T, class Layout>
  void put(std::uint32_t number, const T& value, const Layout& layout, bool always) {
    if constexpr (!std::is_same_v<Layout, Scalar>) {
      put(number, encode_proto(value, layout), Scalar(), always);
    } else if constexpr (std::is_same_v<T, SharedBytes>) {
      put(number, value.view(), layout, always);
    } else if constexpr (std::is_convertible_v<const T&, ByteView>) {
      if (always || !value.empty()) out.put_bytes(number, value);
    } else if constexpr (requires { value.time_since_epoch(); }) {
      put(number, value.time_since_epoch().count(), layout, always);
    } else if constexpr (requires { value.value(); }) {
      put(number, value.value(), layout, always);
    } else if (always || value != T()) {
      out.put_varint(number, static_cast<std::uint64_t>(value));
    }
  }

  PbWriter out;
};

}  // namespace message_detail

/// Decodes the current field of a FieldReader. Each call names a field, like a line of a layout,
/// and does nothing unless that field is the current one.
class FieldDecoder {
 public:
  explicit FieldDecoder(FieldReader& in) : in_(in), number_(in.field()) {}

  bool is(std::uint32_t number) const { return number == number_; }

  template <class T, class Layout = Scalar>
  void operator()(std::uint32_t number, T& value, const Layout& layout = {}) {
    if (is(number)) take(value, layout);
  }
  template <class T, class Layout = Scalar>
  void operator()(std::uint32_t number, std::optional<T>& value, const Layout& layout = {}) {
    if (!is(number)) return;
    if (!value) value = T();
    take(*value, layout);
  }
  template <class T, class Layout = Scalar>
  void operator()(std::uint32_t number, std::vector<T>& values, const Layout& layout = {},
                  std::size_t limit = SIZE_MAX) {
    if (!is(number)) return;
    if (values.size() < limit) return take(values.emplace_back(), layout);
    in_.mark_bad();
  }
  template <class T, class Layout = Scalar>
  void required(std::uint32_t number, T& value, const Layout& layout = {}) {
    (*this)(number, value, layout);
  }
  template <class T, class Read>
  void custom(std::uint32_t number, T& value, Read read) {
    if (is(number)) read(value, in_);
  }

 private:
  template <class T, class Layout>
  void take(T& value, const Layout& layout) {
    if constexpr (!std::is_same_v<Layout, Scalar>) {
      merge_proto(value, layout, in_.bytes(), in_);
    } else if constexpr (std::is_same_v<T, SharedBytes>) {
      value = SharedBytes::copy(in_.bytes());
    } else if constexpr (std::is_convertible_v<const T&, ByteView>) {
      value = in_.bytes();
    } else if constexpr (requires { value.time_since_epoch(); }) {
      value = T(typename T::duration(in_.int64()));
    } else {
      value = static_cast<T>(in_.uint64());
    }
  }

  FieldReader& in_;
  const std::uint32_t number_;
};

/// Appends the encoding of `message` to `out`.
template <class T, class Layout>
void append_proto(const T& message, const Layout& layout, std::string& out) {
  message_detail::Encoder encoder{PbWriter(out)};
  layout(message, encoder);
}

template <class T, class Layout>
std::string encode_proto(const T& message, const Layout& layout) {
  std::string bytes;
  append_proto(message, layout, bytes);
  return bytes;
}

template <class T, class Layout>
void merge_proto(T& message, const Layout& layout, ByteView bytes, FieldReader& outer) {
  FieldReader in(bytes, outer);
  while (in.next()) {
    FieldDecoder field(in);
    layout(message, field);
  }
}

/// Returns nullopt if `bytes` are malformed. Absent fields keep their values from `message`, and
/// unknown fields are skipped.
template <class T, class Layout>
std::optional<T> decode_proto(ByteView bytes, const Layout& layout, T message = {},
                              Numbers numbers = Numbers::kVarint) {
  FieldReader root(ByteView{}, numbers);
  merge_proto(message, layout, bytes, root);
  if (!root.ok()) return std::nullopt;
  return message;
}

/// The layout of a message whose only field has the number 1.
inline constexpr auto kSingleField = [](auto& value, auto& field) { field(1, value); };

}  // namespace truss
