#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "truss/client/client.h"
#include "truss/client/keys.h"

namespace truss::client {

enum class Is : std::uint8_t { kEqual, kGreater, kLess, kNotEqual };

/// A condition of a transaction, which every selected key must meet. All numbers of a missing key
/// are 0, and any comparison of its value is false.
struct Compare {
  static Compare value(Keys keys, Is relation, std::string value);
  static Compare version(Keys keys, Is relation, std::int64_t version);
  static Compare create_revision(Keys keys, Is relation, std::int64_t revision);
  static Compare mod_revision(Keys keys, Is relation, std::int64_t revision);
  static Compare lease(Keys keys, Is relation, std::int64_t id);
  static Compare exists(Keys keys);
  static Compare absent(Keys keys);

  enum class Target : std::uint8_t { kVersion, kCreateRevision, kModRevision, kValue, kLease };
  Keys keys;
  Target target = Target::kVersion;
  Is relation = Is::kEqual;
  std::int64_t number = 0;
  std::string bytes = {};  ///< The operand of Target::kValue.
};

enum class SortBy : std::uint8_t { kKey, kVersion, kCreateRevision, kModRevision, kValue };

/// Reads keys. A limit or bound of 0 does not apply.
struct Get {
  Keys keys;
  std::int64_t limit = 0;
  std::int64_t revision = 0;  ///< 0 is the current revision.
  SortBy sort_by = SortBy::kKey;
  bool descending = false;
  bool keys_only = false;
  bool count_only = false;
  std::int64_t min_mod_revision = 0;
  std::int64_t max_mod_revision = 0;
  std::int64_t min_create_revision = 0;
  std::int64_t max_create_revision = 0;
};

struct Put {
  std::string key;
  std::string value = {};
  std::int64_t lease = 0;
  bool previous = false;    ///< Returns the key as it was before.
  bool keep_value = false;  ///< Keeps the value of the key, which must exist.
  bool keep_lease = false;  ///< Keeps the lease of the key, which must exist.
};

struct Remove {
  Keys keys;
  bool previous = false;  ///< Returns the deleted keys.
};

struct Txn;

/// One operation of a transaction: a Get, a Put, a Remove or a nested Txn.
struct Op {
  Op(Get get) : request(std::move(get)) {}
  Op(Put put) : request(std::move(put)) {}
  Op(Remove remove) : request(std::move(remove)) {}
  Op(Txn txn);

  std::variant<Get, Put, Remove, std::shared_ptr<const Txn>> request;
};

/// Atomically runs `then` if all conditions in `when` hold, and `otherwise` if they do not.
struct Txn {
  std::vector<Compare> when = {};
  std::vector<Op> then = {};
  std::vector<Op> otherwise = {};
};

struct OpResult {
  std::vector<KeyValue> kvs;      ///< The keys that were read, or that `previous` requested.
  std::int64_t count = 0;         ///< The number of keys in a Get's range, or of deleted keys.
  bool more = false;              ///< A Get's limit left keys out.
  bool succeeded = false;         ///< The conditions of a nested Txn held.
  std::vector<OpResult> results;  ///< The results of a nested Txn.
};

struct TxnResult {
  Header header;
  bool succeeded = false;         ///< All conditions held.
  std::vector<OpResult> results;  ///< One result for each operation of the branch that ran.
};

/// Runs a linearizable transaction. A false condition is not an error, so check `succeeded`.
/// Errors: those of Client; kInvalidArgument for more than 32 nested levels. Thread: any.
[[nodiscard]] Result<TxnResult> commit(Client& client, const Txn& txn);

}  // namespace truss::client
