// Checks the rules of the library's README for every combination of facts.
#include <doctest/doctest.h>

#include "services/withdrawal.h"

namespace truss::api::scope_rules {
namespace {

using enum WithdrawalScope;
using enum server::EtcdPresence;

void for_all_facts(void (*check)(const WithdrawalFacts&, WithdrawalScope)) {
  for (const server::EtcdPresence etcd : {kAbsent, kUnknown, kPresent}) {
    for (unsigned bits = 0; bits < 32; ++bits) {
      CAPTURE(etcd);
      CAPTURE(bits);
      const auto bit = [bits](unsigned n) { return (bits >> n & 1U) != 0; };
      const WithdrawalFacts facts{bit(0), bit(1), bit(2), bit(3), bit(4), etcd};
      check(facts, withdrawal_scope(facts));
    }
  }
}

TEST_CASE("withdrawal scope: the oldest key stays if another call may hold the lock with it") {
  for_all_facts([](const WithdrawalFacts& facts, WithdrawalScope scope) {
    if (!facts.is_creator || facts.joined_by_other) CHECK(scope != kEvenIfOldest);
    if (facts.is_late && (facts.has_gap || facts.etcd == kPresent)) CHECK(scope != kEvenIfOldest);
  });
}

TEST_CASE("withdrawal scope: a key stays if a call of etcd may be waiting with it") {
  for_all_facts([](const WithdrawalFacts& facts, WithdrawalScope scope) {
    if (facts.joined_by_other) CHECK(scope == kNothing);
    const bool may_have_missed_a_call = !facts.is_creator || facts.has_gap;
    if (facts.is_late && may_have_missed_a_call && facts.etcd != kAbsent)
      CHECK(scope < kUnlessOldest);
  });
}

TEST_CASE("withdrawal scope: a user without the permission undoes only the call's own write") {
  for_all_facts([](const WithdrawalFacts& facts, WithdrawalScope scope) {
    if (!facts.is_permitted && !facts.is_creator) CHECK(scope == kNothing);
  });
}

TEST_CASE("withdrawal scope: a key that no rule protects is deleted") {
  for_all_facts([](const WithdrawalFacts& facts, WithdrawalScope scope) {
    if (facts.joined_by_other || !(facts.is_permitted || facts.is_creator)) return;
    if (!facts.is_late || facts.etcd == kAbsent) CHECK(scope >= kUnlessOldest);
    if (!facts.is_creator) return;
    if (!facts.has_gap) CHECK(scope >= kUnlessOldest);
    if (!facts.is_late || (!facts.has_gap && facts.etcd != kPresent)) CHECK(scope == kEvenIfOldest);
  });
}

TEST_CASE("withdrawal scope: a withdrawal waits only if a silent member's response could help") {
  for_all_facts([](const WithdrawalFacts& facts, WithdrawalScope scope) {
    WithdrawalFacts answered = facts;
    answered.etcd = kAbsent;
    const bool could_help = facts.etcd == kUnknown && withdrawal_scope(answered) >= kUnlessOldest;
    if (scope < kUnlessOldest) CHECK((scope == kNothingYet) == could_help);
  });
}

}  // namespace
}  // namespace truss::api::scope_rules
