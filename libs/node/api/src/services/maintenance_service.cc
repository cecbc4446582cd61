#include "services/maintenance_service.h"

#include "calls/permit.h"
#include "codec/proto_bytes.h"
#include "codec/proto_header.h"
#include "services/snapshot_stream.h"
#include "truss/mvcc/store.h"

namespace truss::api {
namespace {

namespace pb = etcdserverpb;

SharedBytes encode_alarms(const Context& context, const server::ApplyResponse& applied) {
  pb::AlarmResponse response;
  // 3.4.23 sends no header here.
  if (context.level() > server::CompatLevel::k34) {
    fill_header(*response.mutable_header(), context.header(applied.revision));
  }
  if (const auto* result = std::get_if<server::AlarmResult>(&applied.result)) {
    for (const auto& alarm : result->alarms) {
      auto& out = *response.add_alarms();
      out.set_memberid(alarm.member.value());
      out.set_alarm(static_cast<pb::AlarmType>(alarm.alarm));
    }
  }
  return serialize(response);
}

/// Runs a scan of the whole database when it is its turn, and charges the client for that turn.
void run_charged_scan(Context& context, const CallInfo& info, Done done,
                      absl::AnyInvocable<void(Done)> scan) {
  context.read_admission.run_scan(
      info.requester, std::move(done),
      [&context, cost = info.cost, start = std::move(scan)](Done respond) mutable {
        begin_work(cost, context.clock);
        start(std::move(respond));
      });
}

}  // namespace

void MaintenanceService::register_methods(MethodTable& table) {
  table.add_unary("/etcdserverpb.Maintenance/Status",
                  [this](const CallInfo&, SharedBytes, Done done) { status(std::move(done)); });
  table.allow_learner("/etcdserverpb.Maintenance/Status");
  table.add_unary("/etcdserverpb.Maintenance/Alarm",
                  [this](const CallInfo& info, SharedBytes request, Done done) {
                    alarm(info, std::move(request), std::move(done));
                  });
  table.add_unary("/etcdserverpb.Maintenance/Defragment",
                  [this](const CallInfo& info, SharedBytes, Done done) {
                    run_charged_scan(context_, info, std::move(done),
                                     [this](Done respond) { defragment(std::move(respond)); });
                  });
  table.add_unary("/etcdserverpb.Maintenance/Hash",
                  [this](const CallInfo& info, SharedBytes, Done done) {
                    run_charged_scan(context_, info, std::move(done),
                                     [this](Done respond) { hash(std::move(respond)); });
                  });
  table.add_unary("/etcdserverpb.Maintenance/HashKV", [this](const CallInfo& info,
                                                             SharedBytes request, Done done) {
    run_charged_scan(context_, info, std::move(done),
                     [this, request](Done respond) { hash_kv(request, std::move(respond)); });
  });
  table.add_unary("/etcdserverpb.Maintenance/MoveLeader",
                  [this](const CallInfo&, SharedBytes request, Done done) {
                    move_leader(std::move(request), std::move(done));
                  });
  if (context_.level() >= server::CompatLevel::k35) {
    table.add_unary("/etcdserverpb.Maintenance/Downgrade",
                    [this](const CallInfo& info, SharedBytes request, Done done) {
                      downgrade(info, std::move(request), std::move(done));
                    });
  }
  table.add_stream("/etcdserverpb.Maintenance/Snapshot",
                   [this](const CallInfo& info, std::shared_ptr<StreamPort> port) {
                     return open_snapshot_stream(context_, info.requester, std::move(port));
                   });
  table.allow_learner("/etcdserverpb.Maintenance/Snapshot");
}

void MaintenanceService::status(Done done) {
  const server::Status status = context_.server.maintenance().status();
  pb::StatusResponse response;
  fill_header(*response.mutable_header(),
              context_.header(context_.server.store().current_revision()));
  response.set_version(status.version);
  response.set_dbsize(status.db_size_bytes);
  response.set_leader(status.leader.value());
  response.set_raftindex(status.committed.value());
  response.set_raftterm(status.term.value());
  response.set_raftappliedindex(status.applied.value());
  for (const auto& error : status.errors) response.add_errors(error);
  response.set_dbsizeinuse(status.db_in_use_bytes);
  response.set_islearner(status.is_learner);
  if (context_.level() >= server::CompatLevel::k36) {
    response.set_storageversion(status.storage_version);
    response.set_dbsizequota(status.quota_bytes);
    auto& info = *response.mutable_downgradeinfo();
    info.set_enabled(status.downgrade.enabled);
    info.set_targetversion(status.downgrade.target_version);
  }
  done(serialize(response));
}

void MaintenanceService::alarm(const CallInfo& info, SharedBytes request, Done done) {
  const auto r = parse<pb::AlarmRequest>(request.view());
  if (r.action() != pb::AlarmRequest::GET) {
    if (auto fine = permit(context_, kAlarmChange, info.by); !fine) {
      return done(Unexpected(std::move(fine).error()));
    }
  }
  // Caution: real members die of these two once they are in the log, on every restart.
  if (!pb::AlarmRequest::AlarmAction_IsValid(r.action())) {
    return done(fail(Code::kInvalidArgument, "etcdserver: invalid alarm action"));
  }
  if (r.action() == pb::AlarmRequest::ACTIVATE && r.memberid() == 0 && r.alarm() == pb::NONE) {
    return done(encode_alarms(context_, {context_.server.store().current_revision(), {}}));
  }
  // Even a GET goes through the log, as in etcd.
  context_.server.kv().propose(
      server::Op::kAlarm, request.view(), info.by,
      [this, done = std::move(done)](Result<server::ApplyResponse> applied) mutable {
        if (!applied) return done(Unexpected(std::move(applied).error()));
        done(encode_alarms(context_, *applied));
      },
      info.requester);
}

void MaintenanceService::defragment(Done done) {
  defragment_runs_(true);
  context_.server.maintenance().defragment([this, done = std::move(done)](Result<> result) mutable {
    defragment_runs_(false);
    if (!result) return done(Unexpected(std::move(result).error()));
    if (context_.level() < server::CompatLevel::k38) return done(SharedBytes());
    done(encode_header_only(context_.header(context_.server.store().current_revision())));
  });
}

void MaintenanceService::hash(Done done) {
  context_.server.maintenance().hash(
      [this, done = std::move(done)](Result<std::uint32_t> hash) mutable {
        if (!hash) return done(Unexpected(std::move(hash).error()));
        pb::HashResponse response;
        fill_header(*response.mutable_header(),
                    context_.header(context_.server.store().current_revision()));
        response.set_hash(*hash);
        done(serialize(response));
      });
}

void MaintenanceService::hash_kv(SharedBytes request, Done done) {
  const auto r = parse<pb::HashKVRequest>(request.view());
  context_.server.maintenance().hash_kv(
      r.revision(), [this, done = std::move(done)](Result<mvcc::HashKv> hash) mutable {
        if (!hash) return done(Unexpected(std::move(hash).error()));
        pb::HashKVResponse response;
        fill_header(*response.mutable_header(), context_.header(hash->current_revision));
        response.set_hash(hash->hash);
        response.set_compact_revision(hash->compact_revision);
        if (context_.level() >= server::CompatLevel::k36) {
          response.set_hash_revision(hash->hash_revision);
        }
        done(serialize(response));
      });
}

void MaintenanceService::downgrade(const CallInfo& info, SharedBytes request, Done done) {
  const auto r = parse<pb::DowngradeRequest>(request.view());
  if (!pb::DowngradeRequest::DowngradeAction_IsValid(r.action())) {
    return done(fail(Code::kUnknown, "etcdserver: unknown method"));
  }
  context_.server.downgrades().downgrade(
      server::DowngradeAction{static_cast<std::uint8_t>(r.action())}, r.version(),
      [this, done = std::move(done)](Result<std::string> version) mutable {
        if (!version) return done(Unexpected(std::move(version).error()));
        pb::DowngradeResponse response;
        fill_header(*response.mutable_header(),
                    context_.header(context_.server.store().current_revision()));
        response.set_version(*version);
        done(serialize(response));
      },
      info.requester);
}

void MaintenanceService::move_leader(SharedBytes request, Done done) {
  const auto r = parse<pb::MoveLeaderRequest>(request.view());
  context_.server.cluster().move_leader(raft::NodeId{r.targetid()},
                                        [done = std::move(done)](Result<> result) mutable {
                                          if (!result)
                                            return done(Unexpected(std::move(result).error()));
                                          done(SharedBytes());
                                        });
}

}  // namespace truss::api
