#pragma once

#include <deque>

#include "dns/dns_exchange.h"

namespace truss::net {

/// Asks the name servers in turn for one fully qualified name and record type, until one of them
/// returns records or denies the name. The next server is asked when the previous one has failed
/// or has been silent for a second, so that a dead server does not use up a dial timeout. A late
/// response is still accepted.
///
/// Thread: the resolver's.
class DnsQuestion {
 public:
  /// `settings` must outlive the question. Nothing is sent before advance().
  DnsQuestion(DnsLoop& loop, const DnsSettings& settings, std::string name, RecordType type)
      : loop_(loop), settings_(settings), name_(std::move(name)), type_(type) {}

  const std::optional<NameRecords>& answer() const { return answer_; }
  /// Returns the longest time that may pass before the next advance().
  Duration time_until_due(MonoTime now) const;
  void advance(MonoTime now);

 private:
  bool has_attempts_left() const;

  DnsLoop& loop_;
  const DnsSettings& settings_;
  const std::string name_;
  const RecordType type_;
  std::deque<DnsExchange> exchanges_;
  MonoTime next_attempt_;
  std::optional<NameRecords> answer_;
};

}  // namespace truss::net
