#include "dns/dns_question.h"

#include <algorithm>

namespace truss::net {
namespace {

/// The delay before the next name server is asked in parallel.
constexpr Duration kNameServerHeadStart = std::chrono::seconds(1);

/// Whether the server has returned records or denied the name, so that no other server is needed.
bool is_conclusive(const DnsExchange& exchange) {
  const auto& answer = exchange.answer();
  return answer && (*answer || answer->error().code == Code::kNotFound);
}

bool has_ended(const DnsExchange& exchange) { return exchange.answer().has_value(); }

}  // namespace

bool DnsQuestion::has_attempts_left() const {
  return exchanges_.size() <
         settings_.servers.size() * static_cast<std::size_t>(settings_.attempts);
}

Duration DnsQuestion::time_until_due(MonoTime now) const {
  if (exchanges_.empty()) return kLookupLimit;
  Duration time = has_attempts_left() ? next_attempt_ - now : kLookupLimit;
  for (const DnsExchange& exchange : exchanges_) time = std::min(time, exchange.time_left());
  return time;
}

void DnsQuestion::advance(MonoTime now) {
  if (answer_) return;
  for (DnsExchange& exchange : exchanges_) exchange.advance();
  const auto conclusive = [this] { return std::ranges::find_if(exchanges_, is_conclusive); };
  // Each exchange is one query to one server. Ask the next server when the previous one has failed
  // or has used up its head start. Earlier exchanges stay open and can still succeed.
  while (has_attempts_left() && conclusive() == exchanges_.end() &&
         (exchanges_.empty() || has_ended(exchanges_.back()) || now >= next_attempt_)) {
    const std::string& server = settings_.servers[exchanges_.size() % settings_.servers.size()];
    exchanges_.emplace_back(loop_, settings_, server, name_, type_);
    next_attempt_ = now + kNameServerHeadStart;
  }
  if (conclusive() != exchanges_.end()) {
    answer_ = conclusive()->answer();
  } else if (std::ranges::all_of(exchanges_, has_ended)) {
    answer_ = exchanges_.back().answer();
  }
  if (answer_) exchanges_.clear();
}

}  // namespace truss::net
