#include "top_source.h"

#include <algorithm>
#include <future>
#include <optional>
#include <sstream>

#include "top_view.h"
#include "truss/client/error_kind.h"
#include "truss/cluster/member.h"
#include "truss/common/field_reader.h"
#include "truss/common/visible_text.h"
#include "truss/tool/next.h"
#include "truss/top/json.h"
#include "truss/top/text.h"

namespace truss::peerbench {
namespace {

constexpr std::size_t kMaxAddresses = 64;
constexpr Duration kEndpointCheckInterval = std::chrono::seconds(30);

std::size_t reached_members(const top::Report& report) {
  return static_cast<std::size_t>(std::ranges::count_if(
      report.members, [](const top::Member& m) { return m.status.state != "unreachable"; }));
}

Result<top::Report> decode_report(const SharedBytes& response) {
  ByteView json;
  for (FieldReader in(response.view()); in.next();) {
    if (in.field() == 1) json = in.bytes();
  }
  return top::parse_report(json);
}

bool lacks_credentials(const Error& error) {
  return error.code == Code::kUnauthenticated || error.code == Code::kPermissionDenied ||
         client::kind_of(error) == client::ErrorKind::kNoUser;
}

/// Whether another member may succeed after this error of ask(). Other errors concern credentials
/// or TLS files, which all members would reject.
bool is_worth_another_member(const Error& error) {
  return error.code == Code::kDeadlineExceeded || error.code == Code::kUnimplemented;
}

}  // namespace

TopSource::TopSource(FileSystem& files, Clock& clock, snaptool::Endpoint endpoint)
    : files_(files), clock_(clock), endpoint_(std::move(endpoint)) {
  std::istringstream list(endpoint_.address);
  for (std::string address; std::getline(list, address, ',');) add_address(address);
  given_ = addresses_;
}

void TopSource::add_address(const std::string& address) {
  if (!address.empty() && addresses_.size() < kMaxAddresses &&
      std::ranges::find(addresses_, address) == addresses_.end())
    addresses_.push_back(address);
}

void TopSource::add_other_members() {
  const auto members = client_->members();
  if (!members) return;
  for (const client::Member& member : *members) {
    for (const std::string& url : member.client_urls) add_address(url);
  }
}

/// Requests the report from one member. Errors: kUnimplemented if the member has no reports (the
/// other members of its cluster are then added to `addresses_`); kPermissionDenied for bad
/// credentials; kDeadlineExceeded for any other failure of the call.
Result<top::Report> TopSource::ask(const std::string& address) {
  if (!client_ || client_->endpoint() != address) {
    client_.reset();
    endpoint_.address = address;
    TRUSS_ASSIGN(client_, snaptool::connect(files_, clock_, endpoint_));
  }
  auto report = client_->call(top::kReportMethod, {}).and_then(decode_report);
  if (report) return report;
  const Error& error = report.error();
  if (error.code == Code::kUnimplemented) {
    add_other_members();
    return fail(Code::kUnimplemented, address + " is not a Truss member");
  }
  client_.reset();
  if (!lacks_credentials(error))
    return fail(Code::kDeadlineExceeded, address + ": " + error.message);
  return fail(Code::kPermissionDenied,
              address + ": " + error.message +
                  "; log in with --user as a user with permission to read every key");
}

std::string TopSource::check_endpoint(const top::Report& report, const std::string& address) const {
  snaptool::Endpoint one = endpoint_;
  one.address = address;
  const auto status = snaptool::connect(files_, clock_, one).and_then([](const auto& client) {
    return client->status();
  });
  if (!status)
    return "Endpoint " + address + " was not checked: " + tool::message_of(status.error());
  return endpoint_warning(
      report, address,
      {cluster::id_text(status->header.cluster_id), cluster::id_text(status->header.member_id),
       status->leader == 0 ? "" : cluster::id_text(status->leader)});
}

const std::vector<std::string>& TopSource::warnings(const top::Report& report) {
  if (given_.size() < 2 || clock_.now() < next_check_) return warnings_;
  std::vector<std::future<std::string>> checks;
  for (const std::string& address : given_) {
    checks.push_back(std::async(std::launch::async, &TopSource::check_endpoint, this,
                                std::cref(report), address));
  }
  warnings_.clear();
  for (auto& check : checks) warnings_.push_back(visible_text(check.get()));
  std::erase(warnings_, "");
  next_check_ = clock_.now() + kEndpointCheckInterval;
  return warnings_;
}

/// Returns the first report of a member that reaches a majority, or else the most complete report.
Result<top::Report> TopSource::fetch() {
  if (addresses_.empty()) return fail(Code::kInvalidArgument, "--endpoints: no address was given");
  std::optional<top::Report> best;
  std::string failures;
  bool responded = false;
  // ask() may append addresses.
  for (std::size_t i = 0; i < addresses_.size(); ++i) {
    auto report = ask(std::string(addresses_[i]));
    if (!report) {
      const std::string message = visible_text(report.error().message);
      if (!is_worth_another_member(report.error())) return fail(report.error().code, message);
      responded = responded || report.error().code == Code::kUnimplemented;
      failures += (failures.empty() ? "" : "; ") + message;
    } else if (2 * reached_members(*report) > report->members.size()) {
      // This member reaches a majority, so its report is used, and it is tried first next time.
      std::swap(addresses_.front(), addresses_[i]);
      return report;
    } else if (!best || reached_members(*report) > reached_members(*best)) {
      best = *std::move(report);
    }
  }
  if (best) return *std::move(best);
  if (!responded) return fail(Code::kDeadlineExceeded, failures);
  return fail(
      Code::kFailedPrecondition,
      "no reachable member reports its clients; add a Truss member to --endpoints: " + failures);
}

}  // namespace truss::peerbench
