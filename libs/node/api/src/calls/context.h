#pragma once

#include <algorithm>
#include <atomic>
#include <memory>

#include "admission/client_quota.h"
#include "admission/read_admission.h"
#include "calls/local_logins.h"
#include "calls/observed.h"
#include "codec/kv_codec.h"
#include "truss/api/api.h"
#include "truss/auth/password_workers.h"
#include "truss/common/executor.h"
#include "truss/common/log.h"
#include "truss/net/memory_account.h"
#include "truss/server/errors.h"
#include "truss/server/server.h"

namespace truss::api {

class Tracer;

/// The total size of one client's large Lock and Campaign requests that may be open.
inline constexpr std::size_t kMaxWaitingRequestBytes = 64U << 20;

/// What every service shares. All outlives the services. Thread: any.
struct Context {
  server::Server& server;
  const Options& options;
  Clock& clock;
  Logger& logger;
  Executor& calls;    ///< short steps of calls that never wait for the disk, such as renewals
  Executor& watches;  ///< everything of watch streams
  Executor& bulk;     ///< long work that must run in order, such as snapshots
  Executor& hashes;   ///< the SHA-256 of what `bulk` reads meanwhile
  auth::PasswordWorkers& passwords;
  Observed& observed;
  Tracer* tracer;                              ///< null: off
  std::shared_ptr<net::MemoryAccount> memory;  ///< never null
  ReadAdmission& read_admission;
  std::atomic<bool> stopping{false};  ///< long work that nobody began is refused
  ClientQuota waiting_requests{kMaxWaitingRequestBytes};
  LocalLogins local_logins{};

  /// How much may wait unsent for one client, by what a stream usually lets wait.
  std::size_t unsent_limit(std::size_t usual) const {
    return std::min(usual, std::max(memory->allowance(), kUnsentWhenShort));
  }

  server::CompatLevel level() const { return server.level(); }
  /// Returns a response header without a revision.
  Header header() const {
    return {.cluster_id = server.cluster_id().value(),
            .member_id = server.member_id().value(),
            .raft_term = server.term().value(),
            .leader_id = level() >= server::CompatLevel::k38 ? server.leader_id().value() : 0};
  }
  bool is_learner() const {
    const auto members = server.members();
    const auto self = std::find_if(members->begin(), members->end(),
                                   [&](const auto& m) { return m.id == server.member_id(); });
    return self != members->end() && self->is_learner;
  }
  Header header(std::int64_t revision) const {
    Header h = header();
    h.revision = revision;
    return h;
  }
};

/// `rpc not supported for learner`, with the level's code.
inline Error learner_refusal(const Context& context) {
  Error error = server::errors::not_supported_for_learner();
  if (context.level() < server::CompatLevel::k36) error.code = Code::kUnavailable;
  return error;
}

}  // namespace truss::api
