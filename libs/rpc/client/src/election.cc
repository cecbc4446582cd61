#include "truss/client/election.h"

namespace truss::client {

Result<Leader> Leader::campaign(Client& client, const std::string& name, const std::string& value,
                                const LockOptions& options) {
  TRUSS_ASSIGN(Lock lock, acquire_with_value(client, name, value, options));
  return Leader(std::move(lock));
}

Result<std::optional<KeyValue>> Leader::current(Client& client, const std::string& name) {
  const Get oldest{
      .keys = Keys::prefix(name + "/"), .limit = 1, .sort_by = SortBy::kCreateRevision};
  TRUSS_ASSIGN(const TxnResult result, commit(client, {.then = {oldest}}));
  if (result.results.empty() || result.results[0].kvs.empty()) return std::nullopt;
  return result.results[0].kvs[0];
}

Result<Mirror> Leader::observe(Client& client, const std::string& name) {
  TRUSS_ASSIGN(Mirror mirror, Mirror::start(client, Keys::prefix(name + "/")));
  mirror.oldest_only_ = true;
  return mirror;
}

}  // namespace truss::client
