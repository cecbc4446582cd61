#pragma once

#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "dns/dns_question.h"

namespace truss::net {

/// One non-blocking lookup. It consults /etc/hosts and DNS in the configured order. In DNS, it
/// tries the names of the search list until one has records, whatever errors the others cause.
///
/// Thread: the resolver's.
class Lookup {
 public:
  /// Nothing is sent before advance().
  Lookup(DnsLoop& loop, LookupKind kind, std::string name, NameSettings settings);
  Lookup(const Lookup&) = delete;
  Lookup& operator=(const Lookup&) = delete;

  /// Returns the result, or nullopt while the lookup is pending. Call the other methods only while
  /// it is pending.
  const std::optional<NameRecords>& answer() const { return answer_; }
  /// Returns the longest time that may pass before the next advance().
  Duration time_until_due(MonoTime now) const;
  /// Evaluates any responses, and sends the queries that are due.
  void advance(MonoTime now);

 private:
  std::vector<NameRecord> search_hosts_file() const;
  void query_next_name();
  bool advance_questions(MonoTime now);
  std::vector<NameRecord> take_records();
  void finish(std::vector<NameRecord> records);

  DnsLoop& loop_;
  const LookupKind kind_;
  const std::string name_;
  const NameSettings settings_;
  std::vector<std::string> names_;     // the names that have yet to be queried
  std::deque<DnsQuestion> questions_;  // for the first of `names_`
  MonoTime ipv6_deadline_ = MonoTime::max();
  std::optional<Error> error_;
  std::optional<NameRecords> answer_;
};

}  // namespace truss::net
