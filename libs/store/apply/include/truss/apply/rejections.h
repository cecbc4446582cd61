#pragma once

#include "truss/common/error.h"

/// The errors with which every member rejects a committed entry. Clients match on their texts.
/// Source: api/v3rpc/rpctypes/error.go.
namespace truss::apply::rejections {

inline Error no_space() {
  return {Code::kResourceExhausted, "etcdserver: mvcc: database space exceeded"};
}
inline Error corrupt() { return {Code::kDataLoss, "etcdserver: corrupt cluster"}; }
inline Error member_exists() {
  return {Code::kFailedPrecondition, "etcdserver: member ID already exist"};
}
inline Error peer_url_exists() {
  return {Code::kFailedPrecondition, "etcdserver: Peer URLs already exists"};
}
inline Error member_not_found() { return {Code::kNotFound, "etcdserver: member not found"}; }
inline Error member_not_learner() {
  return {Code::kFailedPrecondition, "etcdserver: can only promote a learner member"};
}
inline Error too_many_learners() {
  return {Code::kFailedPrecondition, "etcdserver: too many learner members in cluster"};
}

}  // namespace truss::apply::rejections
