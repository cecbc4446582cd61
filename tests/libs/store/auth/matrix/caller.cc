#include "caller.h"

#include <google/protobuf/text_format.h>
#include <google/protobuf/util/json_util.h>

#include <algorithm>
#include <condition_variable>
#include <map>
#include <mutex>
#include <optional>
#include <regex>
#include <set>

#include "truss/common/check.h"
#include "truss/proto/rpc.pb.h"

namespace truss::matrix {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::MethodDescriptor;

constexpr Duration kTimeout = std::chrono::seconds(10);

/// A value that one thread sets and another waits for. Only the first value is kept.
template <class T>
class Promise {
 public:
  void set(T value) {
    const std::lock_guard lock(mutex_);
    if (value_) return;
    value_ = std::move(value);
    ready_.notify_one();
  }
  T wait() {
    std::unique_lock lock(mutex_);
    ready_.wait(lock, [&] { return value_.has_value(); });
    return std::move(*value_);
  }

 private:
  std::mutex mutex_;
  std::condition_variable ready_;
  std::optional<T> value_;
};

/// Expands `KV/Range` to `etcdserverpb.KV/Range`. Names in other packages are already qualified.
std::string full_name(const std::string& method) {
  return (method.find('.') == method.npos ? "etcdserverpb." : "") + method;
}

const MethodDescriptor& method_of(const std::string& method) {
  std::string name = full_name(method);
  name[name.find('/')] = '.';
  const auto* found = google::protobuf::DescriptorPool::generated_pool()->FindMethodByName(name);
  TRUSS_CHECK(found != nullptr);
  return *found;
}

std::unique_ptr<Message> new_message(const Descriptor* type) {
  return std::unique_ptr<Message>(
      google::protobuf::MessageFactory::generated_factory()->GetPrototype(type)->New());
}

SharedBytes encode(const Message& message) {
  const std::string bytes = message.SerializeAsString();
  return SharedBytes::copy(bytes);
}

/// Returns a method's gateway path, from the annotations in etcd's .proto files, or an empty string
/// if the gateway does not serve the method.
std::string json_path(const std::string& method) {
  static const std::map<std::string, std::string> kPaths = {
      {"KV/Range", "kv/range"},
      {"KV/Put", "kv/put"},
      {"KV/DeleteRange", "kv/deleterange"},
      {"KV/Txn", "kv/txn"},
      {"KV/Compact", "kv/compaction"},
      {"Watch/Watch", "watch"},
      {"Lease/LeaseGrant", "lease/grant"},
      {"Lease/LeaseRevoke", "lease/revoke"},
      {"Lease/LeaseKeepAlive", "lease/keepalive"},
      {"Lease/LeaseTimeToLive", "lease/timetolive"},
      {"Lease/LeaseLeases", "lease/leases"},
      {"Cluster/MemberAdd", "cluster/member/add"},
      {"Cluster/MemberRemove", "cluster/member/remove"},
      {"Cluster/MemberUpdate", "cluster/member/update"},
      {"Cluster/MemberList", "cluster/member/list"},
      {"Cluster/MemberPromote", "cluster/member/promote"},
      {"Maintenance/Alarm", "maintenance/alarm"},
      {"Maintenance/Status", "maintenance/status"},
      {"Maintenance/Defragment", "maintenance/defragment"},
      {"Maintenance/Hash", "maintenance/hash"},
      {"Maintenance/HashKV", "maintenance/hashkv"},
      {"Maintenance/Snapshot", "maintenance/snapshot"},
      {"Maintenance/MoveLeader", "maintenance/transfer-leadership"},
      {"Maintenance/Downgrade", "maintenance/downgrade"},
      {"Auth/AuthEnable", "auth/enable"},
      {"Auth/AuthDisable", "auth/disable"},
      {"Auth/AuthStatus", "auth/status"},
      {"Auth/Authenticate", "auth/authenticate"},
      {"Auth/UserAdd", "auth/user/add"},
      {"Auth/UserGet", "auth/user/get"},
      {"Auth/UserList", "auth/user/list"},
      {"Auth/UserDelete", "auth/user/delete"},
      {"Auth/UserChangePassword", "auth/user/changepw"},
      {"Auth/UserGrantRole", "auth/user/grant"},
      {"Auth/UserRevokeRole", "auth/user/revoke"},
      {"Auth/RoleAdd", "auth/role/add"},
      {"Auth/RoleGet", "auth/role/get"},
      {"Auth/RoleList", "auth/role/list"},
      {"Auth/RoleDelete", "auth/role/delete"},
      {"Auth/RoleGrantPermission", "auth/role/grant"},
      {"Auth/RoleRevokePermission", "auth/role/revoke"},
      {"v3lockpb.Lock/Lock", "lock/lock"},
      {"v3lockpb.Lock/Unlock", "lock/unlock"},
      {"v3electionpb.Election/Campaign", "election/campaign"},
      {"v3electionpb.Election/Proclaim", "election/proclaim"},
      {"v3electionpb.Election/Leader", "election/leader"},
      {"v3electionpb.Election/Observe", "election/observe"},
      {"v3electionpb.Election/Resign", "election/resign"},
  };
  const auto found = kPaths.find(method);
  return found == kPaths.end() ? "" : "/v3/" + found->second;
}

void drop_variable(Message& message) {
  static const std::set<std::string> kVariable = {"header",
                                                  "create_revision",
                                                  "mod_revision",
                                                  "version",
                                                  "token",
                                                  "TTL",
                                                  "hash",
                                                  "blob",
                                                  "remaining_bytes",
                                                  "dbSize",
                                                  "dbSizeInUse",
                                                  "leader",
                                                  "raftIndex",
                                                  "raftTerm",
                                                  "raftAppliedIndex",
                                                  "storageVersion",
                                                  "dbSizeQuota",
                                                  "compact_revision",
                                                  "hash_revision",
                                                  "authRevision",
                                                  "members",
                                                  "rev",
                                                  "downgradeInfo"};
  const auto* reflection = message.GetReflection();
  std::vector<const FieldDescriptor*> fields;
  reflection->ListFields(message, &fields);
  for (const FieldDescriptor* field : fields) {
    if (kVariable.contains(std::string(field->name()))) {
      reflection->ClearField(&message, field);
    } else if (field->cpp_type() != FieldDescriptor::CPPTYPE_MESSAGE) {
      continue;
    } else if (field->is_repeated()) {
      for (int i = 0; i < reflection->FieldSize(message, field); ++i) {
        drop_variable(*reflection->MutableRepeatedMessage(&message, field, i));
      }
    } else {
      drop_variable(*reflection->MutableMessage(&message, field));
    }
  }
}

/// etcd lists leases in an unspecified order.
void sort_leases(Message& message) {
  auto* list = dynamic_cast<etcdserverpb::LeaseLeasesResponse*>(&message);
  if (list == nullptr) return;
  std::sort(list->mutable_leases()->begin(), list->mutable_leases()->end(),
            [](const auto& a, const auto& b) { return a.id() < b.id(); });
}

/// protojson randomly adds spaces between fields, depending on a hash of the binary.
std::string without_blanks(const std::string& json) {
  static const std::regex kBlank(R"(([,:]) (["{\[0-9]))");
  return std::regex_replace(json, kBlank, "$1$2");
}

Answer refused(const Error& error) {
  return {false, std::string(code_name(error.code)) + ": " + error.message, nullptr};
}

Answer answered(std::unique_ptr<Message> message) {
  return {true, "ok " + comparable(*message), std::move(message)};
}

class FirstMessage final : public net::ClientStreamHandler {
 public:
  void on_message(SharedBytes message) override { first.set(std::move(message)); }
  void on_done(const Error& status, const net::Metadata&) override {
    first.set(std::unexpected(status));
  }
  Promise<Result<SharedBytes>> first;
};

class FirstLine final : public net::HttpResponseHandler {
 public:
  void on_head(net::HttpResponse head) override { response_.status = head.status; }
  void on_body(ByteView piece) override {
    response_.body += piece;
    if (response_.body.find('\n') != std::string::npos) first.set(response_);
  }
  void on_end(Result<void> how) override {
    if (how) return first.set(response_);
    first.set(std::unexpected(how.error()));
  }
  Promise<Result<net::HttpResponse>> first;

 private:
  net::HttpResponse response_;
};

}  // namespace

std::string comparable(const Message& message) {
  const auto copy = std::unique_ptr<Message>(message.New());
  copy->CopyFrom(message);
  drop_variable(*copy);
  sort_leases(*copy);
  // ShortDebugString() would start with a random marker in newer releases of protobuf.
  google::protobuf::TextFormat::Printer printer;
  printer.SetSingleLineMode(true);
  std::string text;
  if (!printer.PrintToString(*copy, &text)) return "unprintable";
  if (text.ends_with(' ')) text.pop_back();
  return text;
}

Caller::Caller(net::IoThread& thread, Clock& clock, const std::string& endpoint)
    : endpoint_(endpoint), channel_(thread, clock, endpoint), http_(thread, clock) {}

bool Caller::has(Protocol protocol, const std::string& method) {
  return protocol == Protocol::kGrpc || !json_path(method).empty();
}

Answer Caller::call(Protocol protocol, const std::string& method, const Message& request,
                    const std::string& token) {
  return protocol == Protocol::kGrpc ? grpc(method, request, token) : json(method, request, token);
}

Answer Caller::grpc(const std::string& method, const Message& request, const std::string& token) {
  const std::string path = "/" + full_name(method);
  const MethodDescriptor& type = method_of(method);
  net::CallOptions options{{}, kTimeout};
  if (!token.empty()) options.metadata.emplace_back("token", token);
  const auto handler = std::make_shared<FirstMessage>();
  net::ClientStream stream;
  if (type.client_streaming() || type.server_streaming()) {
    stream = channel_.open(path, handler, options);
    stream.send(encode(request));
    if (!type.client_streaming()) stream.half_close();
  } else {
    channel_.unary(
        path, encode(request),
        [handler](Result<SharedBytes> got) { handler->first.set(std::move(got)); }, options);
  }
  const Result<SharedBytes> got = handler->first.wait();
  if (stream) stream.cancel();
  if (!got) return refused(got.error());
  auto message = new_message(type.output_type());
  TRUSS_CHECK(message->ParseFromArray(got->view().data(), static_cast<int>(got->size())));
  return answered(std::move(message));
}

Answer Caller::json(const std::string& method, const Message& request, const std::string& token) {
  const MethodDescriptor& type = method_of(method);
  net::HttpCall call;
  call.method = "POST";
  call.url = "http://" + endpoint_ + json_path(method);
  call.times.whole = kTimeout;
  if (!token.empty()) call.headers.emplace_back("Authorization", token);
  TRUSS_CHECK(google::protobuf::util::MessageToJsonString(request, &call.body).ok());
  const auto handler = std::make_shared<FirstLine>();
  net::HttpExchange exchange;
  const bool streaming = type.client_streaming() || type.server_streaming();
  if (streaming) {
    exchange = http_.open(std::move(call), handler);
  } else {
    http_.fetch(std::move(call),
                [handler](Result<net::HttpResponse> got) { handler->first.set(std::move(got)); });
  }
  const Result<net::HttpResponse> got = handler->first.wait();
  if (exchange) exchange.cancel();
  if (!got) return refused(got.error());
  std::string body = got->body.substr(0, got->body.find('\n'));
  if (got->status != 200)
    return {false, std::to_string(got->status) + " " + without_blanks(body), nullptr};
  constexpr std::string_view kResult = "{\"result\":";
  if (streaming && body.starts_with(kResult)) {
    body = body.substr(kResult.size(), body.size() - kResult.size() - 1);
  }
  auto message = new_message(type.output_type());
  google::protobuf::util::JsonParseOptions options;
  options.ignore_unknown_fields = true;
  if (!google::protobuf::util::JsonStringToMessage(body, message.get(), options).ok()) {
    return {false, "200 " + body, nullptr};
  }
  return answered(std::move(message));
}

}  // namespace truss::matrix
