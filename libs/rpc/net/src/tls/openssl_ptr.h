#pragma once

#include <memory>

namespace truss::net {

template <auto Free>
struct OpensslFree {
  void operator()(auto* object) const { Free(object); }
};

/// `OpensslPtr<X509, X509_free>`: owns one.
template <class T, auto Free>
using OpensslPtr = std::unique_ptr<T, OpensslFree<Free>>;

}  // namespace truss::net
