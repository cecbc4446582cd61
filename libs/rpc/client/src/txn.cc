#include "truss/client/txn.h"

#include "codec.h"
#include "router.h"
#include "txn_codec.h"

namespace truss::client {
namespace {

/// Protocol Buffers decodes at most 100 nested messages, and each level of a response has two.
constexpr int kMaxTxnDepth = 32;

template <class Message>
void fill_keys(const Keys& keys, Message& out) {
  out.set_key(keys.key);
  out.set_range_end(keys.range_end);
}

void fill_compare(const Compare& compare, pb::Compare& out) {
  fill_keys(compare.keys, out);
  out.set_result(static_cast<pb::Compare::CompareResult>(compare.relation));
  out.set_target(static_cast<pb::Compare::CompareTarget>(compare.target));
  switch (compare.target) {
    case Compare::Target::kVersion:
      return out.set_version(compare.number);
    case Compare::Target::kCreateRevision:
      return out.set_create_revision(compare.number);
    case Compare::Target::kModRevision:
      return out.set_mod_revision(compare.number);
    case Compare::Target::kValue:
      return out.set_value(compare.bytes);
    case Compare::Target::kLease:
      return out.set_lease(compare.number);
  }
}

void fill_get(const Get& get, pb::RangeRequest& out) {
  fill_keys(get.keys, out);
  out.set_limit(get.limit);
  out.set_revision(get.revision);
  out.set_sort_target(static_cast<pb::RangeRequest::SortTarget>(get.sort_by));
  if (get.descending || get.sort_by != SortBy::kKey)
    out.set_sort_order(get.descending ? pb::RangeRequest::DESCEND : pb::RangeRequest::ASCEND);
  out.set_keys_only(get.keys_only);
  out.set_count_only(get.count_only);
  out.set_min_mod_revision(get.min_mod_revision);
  out.set_max_mod_revision(get.max_mod_revision);
  out.set_min_create_revision(get.min_create_revision);
  out.set_max_create_revision(get.max_create_revision);
}

void fill_put(const Put& put, pb::PutRequest& out) {
  out.set_key(put.key);
  out.set_value(put.value);
  out.set_lease(put.lease);
  out.set_prev_kv(put.previous);
  out.set_ignore_value(put.keep_value);
  out.set_ignore_lease(put.keep_lease);
}

struct TxnEncoder {
  Result<> add(const Txn& txn, int depth, pb::TxnRequest& out) {
    if (depth > kMaxTxnDepth)
      return fail(Code::kInvalidArgument, "the transaction has more than 32 nested levels");
    for (const Compare& compare : txn.when) fill_compare(compare, *out.add_compare());
    for (const Op& op : txn.then) TRUSS_TRY(add(op, depth, *out.add_success()));
    for (const Op& op : txn.otherwise) TRUSS_TRY(add(op, depth, *out.add_failure()));
    return {};
  }

  Result<> add(const Op& op, int depth, pb::RequestOp& out) {
    if (const auto* get = std::get_if<Get>(&op.request)) {
      fill_get(*get, *out.mutable_request_range());
    } else if (const auto* put = std::get_if<Put>(&op.request)) {
      writes = true;
      fill_put(*put, *out.mutable_request_put());
    } else if (const auto* remove = std::get_if<Remove>(&op.request)) {
      writes = true;
      fill_keys(remove->keys, *out.mutable_request_delete_range());
      out.mutable_request_delete_range()->set_prev_kv(remove->previous);
    } else {
      const auto& nested = std::get<std::shared_ptr<const Txn>>(op.request);
      if (nested == nullptr) return moved_from();
      return add(*nested, depth + 1, *out.mutable_request_txn());
    }
    return {};
  }

  bool writes = false;
};

/// The alternatives that a response does not have read as empty messages.
OpResult op_result(const pb::ResponseOp& in) {
  OpResult out;
  for (const auto& kv : in.response_range().kvs()) out.kvs.push_back(key_value(kv));
  for (const auto& kv : in.response_delete_range().prev_kvs()) out.kvs.push_back(key_value(kv));
  if (in.response_put().has_prev_kv()) out.kvs.push_back(key_value(in.response_put().prev_kv()));
  out.count = in.response_range().count() + in.response_delete_range().deleted();
  out.more = in.response_range().more();
  out.succeeded = in.response_txn().succeeded();
  for (const auto& nested : in.response_txn().responses()) out.results.push_back(op_result(nested));
  return out;
}

}  // namespace

Compare Compare::value(Keys keys, Is relation, std::string value) {
  return {std::move(keys), Target::kValue, relation, 0, std::move(value)};
}
Compare Compare::version(Keys keys, Is relation, std::int64_t version) {
  return {std::move(keys), Target::kVersion, relation, version};
}
Compare Compare::create_revision(Keys keys, Is relation, std::int64_t revision) {
  return {std::move(keys), Target::kCreateRevision, relation, revision};
}
Compare Compare::mod_revision(Keys keys, Is relation, std::int64_t revision) {
  return {std::move(keys), Target::kModRevision, relation, revision};
}
Compare Compare::lease(Keys keys, Is relation, std::int64_t id) {
  return {std::move(keys), Target::kLease, relation, id};
}
Compare Compare::exists(Keys keys) { return version(std::move(keys), Is::kGreater, 0); }
Compare Compare::absent(Keys keys) { return version(std::move(keys), Is::kEqual, 0); }

Op::Op(Txn txn) : request(std::make_shared<const Txn>(std::move(txn))) {}

Result<Request> txn_request(const Txn& txn) {
  pb::TxnRequest request;
  TxnEncoder encoder;
  TRUSS_TRY(encoder.add(txn, 0, request));
  // Without any operation, a member would evaluate the conditions on its own, possibly old, data.
  if (txn.then.empty() && txn.otherwise.empty() && !txn.when.empty()) {
    fill_get({.keys = txn.when.front().keys.key, .count_only = true},
             *request.add_failure()->mutable_request_range());
  }
  return Request{kTxnPath, encode(request), encoder.writes ? Route::kOnce : Route::kRepeatable};
}

Result<TxnResult> txn_result(const Txn& txn, const Result<SharedBytes>& response) {
  TRUSS_ASSIGN(const auto in, decode<pb::TxnResponse>(kTxnPath, response));
  TxnResult out{header_of(in.header()), in.succeeded(), {}};
  const int count = static_cast<int>((in.succeeded() ? txn.then : txn.otherwise).size());
  if (in.responses_size() < count)
    return fail(Code::kInternal, "the response to a transaction lacks the result of an operation");
  for (int i = 0; i < count; ++i) out.results.push_back(op_result(in.responses(i)));
  return out;
}

Result<TxnResult> commit(Client& client, const Txn& txn) {
  TRUSS_ASSIGN(const auto router, Router::of(client));
  TRUSS_ASSIGN(Request request, txn_request(txn));
  return txn_result(txn, router->call(std::move(request)));
}

}  // namespace truss::client
