#pragma once

#include <google/protobuf/message.h>

#include <memory>
#include <string>
#include <vector>

#include "truss/proto/rpc.pb.h"

/// The requests of the authorization matrix: every key operation with every shape of range, alone
/// and inside transactions, and every other RPC.
namespace truss::matrix {

/// `key` and `range_end` of a request.
struct Shape {
  std::string name;
  std::string key;
  std::string end;
};

/// The `range_end` that selects all keys from the first key on.
inline const std::string kZero(1, '\0');

/// One request, which every user sends over every protocol.
struct Question {
  std::string name;    ///< `put prev_kv, nested, b..d`
  std::string method;  ///< `KV/Txn`, `v3lockpb.Lock/Lock`
  std::unique_ptr<google::protobuf::Message> request;
  bool changes_keys = false;     ///< the keys must be restored if the request succeeds
  bool only_if_refused = false;  ///< root never sends it, because success would end the run
};

/// The leases used in requests: one with a key that few users may write, one with a key that many
/// users may write, and one without keys.
inline constexpr std::int64_t kLeaseOfA = 1001;
inline constexpr std::int64_t kLeaseOfC = 1002;
inline constexpr std::int64_t kLeaseOfNone = 1003;

/// The election `b` always has a leader.
inline constexpr const char* kLeaderOfB = "b/1";

std::vector<Question> key_questions();
/// `level` is 34 to 37. RPCs that the release does not have are omitted.
std::vector<Question> other_questions(int level);
/// Lock and election requests, which etcd implements as key operations on the caller's behalf.
std::vector<Question> recipe_questions();
/// Restores the keys that the requests use, together with their leases.
etcdserverpb::TxnRequest all_keys();

}  // namespace truss::matrix
