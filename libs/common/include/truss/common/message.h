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
///   };
///
/// Zero numbers, empty strings and empty messages are not written, unless a std::optional or a
/// std::vector holds them. Thread: any.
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

  template <class T, class Layout>
  void put(std::uint32_t number, const T& value, const Layout& layout, bool always) {
    if constexpr (!std::is_same_v<Layout, Scalar>) {
      put(number, encode_proto(value, layout), Scalar(), always);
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

struct Decoder {
  template <class T, class Layout = Scalar>
  void operator()(std::uint32_t number, T& value, const Layout& layout = {}) {
    if (number == in.field()) take(value, layout);
  }
  template <class T, class Layout = Scalar>
  void operator()(std::uint32_t number, std::optional<T>& value, const Layout& layout = {}) {
    if (number != in.field()) return;
    if (!value) value = T();
    take(*value, layout);
  }
  template <class T, class Layout = Scalar>
  void operator()(std::uint32_t number, std::vector<T>& values, const Layout& layout = {},
                  std::size_t limit = SIZE_MAX) {
    if (number != in.field()) return;
    if (values.size() < limit) return take(values.emplace_back(), layout);
    in.mark_bad();
  }
  template <class T, class Layout = Scalar>
  void required(std::uint32_t number, T& value, const Layout& layout = {}) {
    (*this)(number, value, layout);
  }

  template <class T, class Layout>
  void take(T& value, const Layout& layout) {
    if constexpr (!std::is_same_v<Layout, Scalar>) {
      merge_proto(value, layout, in.bytes(), in);
    } else if constexpr (std::is_convertible_v<const T&, ByteView>) {
      value = in.bytes();
    } else if constexpr (requires { value.time_since_epoch(); }) {
      value = T(typename T::duration(in.int64()));
    } else {
      value = static_cast<T>(in.uint64());
    }
  }

  FieldReader& in;
};

}  // namespace message_detail

template <class T, class Layout>
std::string encode_proto(const T& message, const Layout& layout) {
  std::string bytes;
  message_detail::Encoder encoder{PbWriter(bytes)};
  layout(message, encoder);
  return bytes;
}

template <class T, class Layout>
void merge_proto(T& message, const Layout& layout, ByteView bytes, FieldReader& outer) {
  FieldReader in(bytes, outer);
  message_detail::Decoder decoder{in};
  while (in.next()) layout(message, decoder);
}

/// Returns nullopt if `bytes` are malformed. Absent fields keep their values from `message`, and
/// unknown fields are skipped.
template <class T, class Layout>
std::optional<T> decode_proto(ByteView bytes, const Layout& layout, T message = {}) {
  FieldReader root(ByteView{});
  merge_proto(message, layout, bytes, root);
  if (!root.ok()) return std::nullopt;
  return message;
}

/// The layout of a message whose only field has the number 1.
inline constexpr auto kSingleField = [](auto& value, auto& field) { field(1, value); };

}  // namespace truss
