#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "truss/schema/key_value.h"

/// The reference model: etcd's key-value rules on an ordered map. It shares no logic with the
/// store.
namespace truss::simulator {

/// One version of a key. A record with version 0 is a deletion.
using Record = schema::KeyValue;
using Records = std::vector<Record>;

/// One put, delete or range, alone or inside a transaction.
struct Step {
  enum class Kind : std::uint8_t { kPut, kDelete, kRange };
  Kind kind = Kind::kRange;
  std::string key{};
  std::string range_end{};  ///< empty for a single key
  std::string value{};      ///< unique within a run
  std::int64_t lease = 0;
  bool prev_kv = false;  ///< of a put; a delete always asks for the previous records
};

struct Comparison {
  /// The numbers of both enumerations are those of etcd's protocol.
  enum class Target : std::uint8_t { kVersion, kCreateRevision, kModRevision, kValue };
  enum class Relation : std::uint8_t { kEqual, kGreater, kLess, kNotEqual };
  std::string key{};
  Target target = Target::kVersion;
  Relation relation = Relation::kEqual;  ///< kValue supports only kEqual and kNotEqual
  std::int64_t number = 0;
  std::string value{};
};

/// A transaction or, if there are no comparisons, the single step in `success`.
struct Request {
  std::vector<Comparison> comparisons{};
  std::vector<Step> success{};
  std::vector<Step> failure{};
  std::int64_t revision = 0;  ///< of a single range; 0 reads the current revision
  bool serializable = false;  ///< of a single range

  bool is_read() const { return comparisons.empty() && success[0].kind == Step::Kind::kRange; }
};

struct Response {
  std::int64_t revision = 0;
  bool succeeded = true;
  std::vector<Records> results{};  ///< for each step, the records that it read or replaced

  friend bool operator==(const Response&, const Response&) = default;
};

/// The key space at one revision.
class Model {
 public:
  struct Effect {
    Response response;
    Records changes;  ///< the watch events, in order; empty if the request changes nothing
  };

  /// Returns what the request would do. Leases are assumed to exist.
  Effect evaluate(const Request& request) const;
  /// Returns the changes that revoking the lease would make.
  Records revoke(std::int64_t lease) const;
  /// Advances to the next revision.
  void commit(const Records& changes);

  const Record* find(const std::string& key) const;

 private:
  bool holds(const Comparison& comparison) const;
  Records range(const Step& step) const;
  Records execute(const Step& step, Records& changes);
  void store(const Record& change);

  std::int64_t revision_ = 1;
  std::map<std::string, Record> records_;
};

bool in_range(const std::string& key, const std::string& begin, const std::string& end);

std::string describe(const Records& records);
std::string describe(const Request& request);
std::string describe(const Response& response);

}  // namespace truss::simulator
