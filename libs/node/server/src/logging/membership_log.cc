#include "logging/membership_log.h"

#include <algorithm>

namespace truss::server {
namespace {

std::string_view source_text(MembershipLog::Source source) {
  if (source == MembershipLog::Source::kEntry) return "raft entry";
  return source == MembershipLog::Source::kSnapshot ? "snapshot from the leader"
                                                    : "replay of an earlier raft entry";
}

}  // namespace

MembershipLog::MembershipLog(Logger& logger, NamingLogger* names, raft::NodeId self,
                             const std::string& name, ClusterId cluster)
    : logger_(logger), names_(names), self_(id_text(self)), cluster_(id_text(cluster)) {
  learn_names({Member{.id = self, .name = name}});
}

void MembershipLog::start(bool fresh, const std::vector<Member>& stored,
                          const std::vector<Member>& fetched) {
  learn_names(stored);
  learn_names(fetched);
  known_ = stored;
  logger_.info(fresh ? "starting local member" : "restarting local member",
               {{"local-member-id", self_}, {"cluster-id", cluster_}, {"new-data-dir", fresh}});
  for (const Member& member : stored) {
    write("recovered/added member from store", member, "recovered-remote-peer-id",
          "recovered-remote-peer-urls", "recovered-remote-peer-is-learner", {});
  }
  if (fetched.empty()) return;
  std::vector<std::string> ids;
  for (const Member& member : fetched) ids.push_back(id_text(member.id));
  logger_.info("joining an existing cluster; the changes that follow repeat its history",
               {{"member-ids", ids}});
}

void MembershipLog::record(const std::vector<Member>& members, raft::Index index, Source source) {
  learn_names(members);
  const Logger::Fields origin = {{"index", index.value()}, {"source", source_text(source)}};
  for (const Member& member : known_) {
    if (std::ranges::count(members, member.id, &Member::id) > 0) continue;
    write("removed member", member, "removed-remote-peer-id", "removed-remote-peer-urls",
          "removed-remote-peer-is-learner", origin);
  }
  for (const Member& member : members) {
    const auto before = std::ranges::find(known_, member.id, &Member::id);
    if (before == known_.end()) {
      write("added member", member, "added-peer-id", "added-peer-peer-urls",
            "added-peer-is-learner", origin);
      continue;
    }
    if (before->is_learner && !member.is_learner) {
      write("promote member", member, "promoted-member-id", "peer-urls", "is-learner", origin);
    }
    if (before->peer_urls != member.peer_urls) {
      write("updated member", member, "updated-remote-peer-id", "updated-remote-peer-urls",
            "updated-remote-peer-is-learner", origin);
    }
    if (before->name != member.name) {
      write("a member has published its name", member, "member-id", "peer-urls", "is-learner",
            origin);
    }
  }
  known_ = members;
}

void MembershipLog::learn_names(const std::vector<Member>& members) {
  if (names_ == nullptr) return;
  for (const Member& member : members) names_->learn(member);
}

void MembershipLog::write(std::string_view message, const Member& member, std::string_view id_key,
                          std::string_view urls_key, std::string_view learner_key,
                          Logger::Fields origin) {
  if (!logger_.enabled(LogLevel::kInfo)) return;
  const std::string id = id_text(member.id);
  std::vector<LogField> fields = {
      {id_key, id}, {urls_key, member.peer_urls}, {learner_key, member.is_learner}};
  for (const LogField& field : origin) fields.push_back(field);
  fields.push_back({"local-member-id", self_});
  fields.push_back({"cluster-id", cluster_});
  logger_.write(LogLevel::kInfo, message, fields, LogCaller::here());
}

}  // namespace truss::server
