// Any report that a peer sends can be added and examined, and yields only text that is safe to
// show.
#include <cstdint>

#include "truss/common/check.h"
#include "truss/common/visible_text.h"
#include "truss/top/json.h"
#include "truss/top/noisy.h"
#include "truss/top/text.h"

using namespace truss;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const auto member = top::parse_member_report(text);
  auto report = top::parse_report(text);
  TRUSS_CHECK(member.has_value() == report.has_value());
  if (!member) return 0;
  report->load = top::combine({member->load, report->load});
  report->noisy = top::find_noisy(report->load);
  std::string shown =
      top::to_json(*report) + top::state_text(member->status) + top::software_text(member->status);
  for (const top::Client& client : report->load.last_minute.clients) {
    shown += top::client_text(client.identity);
    for (const top::UsageCell& cell :
         top::usage_cells(client.usage, report->load.last_minute.total))
      shown += cell.text;
  }
  TRUSS_CHECK(visible_text(shown) == shown, "a report contains text that is not safe to show");
  return 0;
}
