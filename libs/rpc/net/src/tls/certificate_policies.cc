#include "tls/certificate_policies.h"

#include <algorithm>

/// The certificate policy check of RFC 5280, section 6.1. It walks from the trusted CA to the leaf,
/// and `valid` holds the policies that all certificates so far allow. The set may end up empty
/// unless a certificate requires an explicit policy.
namespace truss::net {
namespace {

using PolicySet = std::set<std::string>;

std::string any_policy() { return {"\x55\x1d\x20\x00", 4}; }  // 2.5.29.32.0

bool admits_policy(const PolicySet& policies, const std::string& policy) {
  return policies.contains(policy) || policies.contains(any_policy());
}

/// Returns the policies that remain valid after a certificate that lists `asserted`. With
/// `honor_any`, its anyPolicy keeps all of `valid`.
PolicySet continued_policies(const PolicySet& valid, const PolicySet& asserted, bool honor_any) {
  PolicySet out = honor_any && asserted.contains(any_policy()) ? valid : PolicySet();
  for (const std::string& policy : asserted) {
    if (policy != any_policy() && admits_policy(valid, policy)) out.insert(policy);
  }
  return out;
}

/// Returns the names that the policies of `valid` have below `ca`. A policy whose mapping is
/// inhibited ends here.
PolicySet mapped_policies(const PolicySet& valid, const CertificatePolicies& ca, bool may_map) {
  PolicySet out = valid;
  for (const auto& mapping : ca.mappings) out.erase(mapping.first);
  for (const auto& [above, below] : ca.mappings) {
    if (may_map && admits_policy(valid, above)) out.insert(below);
  }
  return out;
}

bool maps_any_policy(const CertificatePolicies& ca) {
  return std::ranges::any_of(ca.mappings, [](const auto& mapping) {
    return mapping.first == any_policy() || mapping.second == any_policy();
  });
}

}  // namespace

// The caller asks for no particular policy, so only the deepest level of the RFC's tree matters.
// Keeping that level as a set avoids the exponential growth of the tree.
bool satisfies_policies(const std::vector<const CertificatePolicies*>& path) {
  if (path.empty()) return true;
  PolicySet valid = {any_policy()};
  // These count the certificates until an explicit policy is required, until mappings are
  // inhibited, and until anyPolicy is inhibited.
  std::int64_t until_explicit = kNoCertificateLimit;
  std::int64_t until_no_mapping = kNoCertificateLimit;
  std::int64_t until_no_any = kNoCertificateLimit;
  for (std::size_t i = 0; i + 1 < path.size(); ++i) {
    const CertificatePolicies& ca = *path[i];
    if (maps_any_policy(ca)) return false;
    valid = continued_policies(valid, ca.asserted, until_no_any > 0 || ca.self_issued);
    valid = mapped_policies(valid, ca, until_no_mapping > 0);
    const std::int64_t step = ca.self_issued ? 0 : 1;
    until_explicit = std::min(until_explicit - step, ca.require_explicit);
    until_no_mapping = std::min(until_no_mapping - step, ca.inhibit_mapping);
    until_no_any = std::min(until_no_any - step, ca.inhibit_any);
  }
  const CertificatePolicies& leaf = *path.back();
  // The leaf uses up one more step of `until_explicit`.
  const bool needs_policy = until_explicit <= 1 || leaf.require_explicit == 0;
  return !needs_policy || !continued_policies(valid, leaf.asserted, until_no_any > 0).empty();
}

}  // namespace truss::net
