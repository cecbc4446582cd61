#include "truss/apply/applied_state.h"

namespace truss::apply {

Result<> AppliedState::load(Executor& background, Clock& clock, auth::TokenProvider& tokens,
                            Logger& logger, const Options& options) {
  quota = std::make_unique<Quota>(*backend, options.quota_bytes);
  auth_records = std::make_unique<AuthRecords>(*backend);
  users = std::make_unique<auth::AuthStore>(*auth_records, tokens, logger, options.users);
  TRUSS_TRY(users->recover());
  lessor = std::make_unique<lease::Lessor>(*backend, clock, options.leases);
  TRUSS_TRY(lessor->restore());
  constexpr std::int64_t kAssumedTtlSeconds = 86'400;  // The owner needs time to reconnect.
  for (const std::int64_t id : options.assumed_leases)
    (void)lessor->grant(lease::LeaseId{id}, kAssumedTtlSeconds);
  TRUSS_ASSIGN(store, mvcc::Store::open(*backend, background, clock, logger, options.keys));
  store->set_lease_links(lessor.get());
  return alarms.load(*backend);
}

void AppliedState::release() {
  quota.reset();
  store.reset();
  lessor.reset();
  users.reset();
  auth_records.reset();
  backend.reset();
}

}  // namespace truss::apply
