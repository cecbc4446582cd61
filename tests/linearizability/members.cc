#include "members.h"

#include <signal.h>

#include <filesystem>
#include <thread>

#include "truss/common/check.h"
#include "truss/test_support/ports.h"

namespace truss::cluster {
namespace {

constexpr auto kCallPatience = std::chrono::milliseconds(300);
constexpr auto kPoll = std::chrono::milliseconds(20);

}  // namespace

Members::Members(Clock& clock, std::vector<MemberSpec> specs, const std::string& folder)
    : clock_(clock), slots_(specs.size()) {
  std::filesystem::create_directories(folder);
  std::vector<Links::Ports> ports(specs.size());
  std::string initial_cluster;
  for (std::size_t i = 0; i < specs.size(); ++i) {
    Slot& slot = slots_[i];
    slot.spec = std::move(specs[i]);
    const std::string name = "m" + std::to_string(i + 1);
    const std::string data_dir = folder + "/" + name;
    slot.process = std::make_unique<test_support::ServerProcess>(name, data_dir, data_dir + ".log");
    ports[i].listens = slot.process->peer_port();
    ports[i].dialled = test_support::unused_port();
    slot.process->advertise_peer_port(ports[i].dialled);
    initial_cluster += (i == 0 ? "" : ",") + slot.process->cluster_entry();
    client::ClientOptions options;
    options.timeout = kCallPatience;
    slot.client = std::make_unique<client::Client>(clock, slot.process->client_address(), options);
  }
  for (Slot& slot : slots_) slot.process->join(initial_cluster);
  links_ = std::make_unique<Links>(std::move(ports));
}

Members::~Members() {
  for (Slot& slot : slots_) slot.process->kill9();
}

void Members::start(std::size_t index) {
  Slot& slot = slots_[index];
  const auto started = slot.process->start(slot.spec.program, slot.spec.flags);
  TRUSS_CHECK(started.has_value(), "a member of the test's cluster could not be started");
  links_->set_pid(index, slot.process->pid());
}

void Members::start_all() {
  for (std::size_t i = 0; i < slots_.size(); ++i) start(i);
}

void Members::pause(std::size_t index) { slots_[index].process->signal(SIGSTOP); }
void Members::resume(std::size_t index) { slots_[index].process->signal(SIGCONT); }

std::vector<std::string> Members::endpoints() const {
  std::vector<std::string> out;
  for (const Slot& slot : slots_) out.push_back(slot.process->client_address());
  return out;
}

std::optional<client::Status> Members::leads(std::size_t index) {
  auto status = client(index).status();
  if (!status || status->leader == 0 || status->leader != status->header.member_id) {
    return std::nullopt;
  }
  return *std::move(status);
}

std::optional<Members::Leader> Members::agreed_leader(const std::vector<std::size_t>& among,
                                                      Duration patience) {
  const MonoTime deadline = clock_.now() + patience;
  for (; clock_.now() < deadline; std::this_thread::sleep_for(kPoll)) {
    std::optional<Leader> leader;
    std::uint64_t leader_id = 0;
    bool agreed = true;
    for (const std::size_t i : among) {
      const auto status = client(i).status();
      agreed = agreed && status && status->leader != 0 &&
               (leader_id == 0 || leader_id == status->leader);
      if (!agreed) break;
      leader_id = status->leader;
      if (status->leader == status->header.member_id) leader = {i, status->header.raft_term};
    }
    if (agreed && leader) return leader;
  }
  return std::nullopt;
}

bool Members::listens(std::size_t index) const {
  return truss::test_support::is_listening(slots_[index].process->peer_port());
}

bool Members::all_serve(Duration patience) {
  const MonoTime deadline = clock_.now() + patience;
  std::size_t serving = 0;
  while (serving < slots_.size()) {
    if (client(serving).get("startup-probe")) {
      ++serving;
      continue;
    }
    if (clock_.now() > deadline) return false;
    std::this_thread::sleep_for(kPoll);
  }
  return true;
}

}  // namespace truss::cluster
