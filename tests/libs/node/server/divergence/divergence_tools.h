#pragma once

#include <doctest/doctest.h>

#include <string>

#include "peer_cluster.h"
#include "truss/bolt/bolt.h"
#include "truss/common/coding.h"
#include "truss/mvcc/txn.h"
#include "truss/schema/key_value.h"
#include "truss/schema/revision.h"

/// Helpers for the tests of members whose data differs.
namespace truss::server::testing::divergence {

/// An edit to a database record, made while the member is stopped.
struct Edit {
  std::int64_t revision;
  std::string key;
  std::string value;  ///< empty: the record is removed
};

inline void edit(PeerCluster& cluster, const std::string& name, const Edit& edit) {
  cluster.stop(name);
  {
    const auto db =
        bolt::DB::open(cluster.disk(name), cluster.config(name).data_dir + "/member/snap/db", {})
            .value();
    auto tx = db->begin_write().value();
    auto keys = tx.bucket("key").value().value();
    const schema::RevisionKey at({edit.revision, 0});
    if (edit.value.empty()) {
      REQUIRE(keys.remove(at.view()));
    } else {
      const SharedBytes record = schema::encode_key_value({.key = edit.key,
                                                           .create_revision = edit.revision,
                                                           .mod_revision = edit.revision,
                                                           .version = 1,
                                                           .value = edit.value});
      REQUIRE(keys.put(at.view(), record.view()));
    }
    REQUIRE(tx.commit());
  }
  REQUIRE_MESSAGE(cluster.start(name), cluster.error(name));
}

/// Writes a key on `a`, `b` and `c` without the log, with another value on `odd`. Their revisions
/// stay equal.
inline void add_stray_key(PeerCluster& cluster, const std::string& odd) {
  for (const char* name : {"a", "b", "c"}) {
    REQUIRE(mvcc::apply_put(cluster[name]->store(),
                            {.key = "stray", .value = name == odd ? "1" : "0"}));
  }
}

inline std::int64_t put(PeerCluster& cluster, const std::string& key, const std::string& value) {
  const auto done = cluster[cluster.leader()].put(key, value);
  REQUIRE(done);
  REQUIRE(*done);
  return cluster[cluster.leader()]->store().current_revision();
}

inline void compact(PeerCluster& cluster) {
  SimServer& leader = cluster[cluster.leader()];
  std::string body;
  PbWriter(body).put_varint(1, static_cast<std::uint64_t>(leader->store().current_revision()));
  REQUIRE(*leader.ask(Op::kCompaction, body));
}

}  // namespace truss::server::testing::divergence
