// Sends a cluster every request that users may or may not make, and prints one line per response.
//
// Usage: truss_auth_matrix LEVEL LEADER FOLLOWER [EACH]
//
// LEVEL is 3.4 to 3.7. LEADER and FOLLOWER are client addresses (127.0.0.1:2379) of a new cluster
// without users. Pass the same address twice for a single member. With EACH, only one of every EACH
// requests is sent (default 1). Clusters that behave the same produce the same output.
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <string>
#include <vector>

#include "caller.h"
#include "cells.h"

namespace truss::matrix {
namespace {

namespace pb = ::etcdserverpb;
using Permission = authpb::Permission;

struct Grant {
  Permission::Type type;
  std::string key, end;
};

/// A user, with its roles and their permissions.
struct User {
  std::string name;
  std::vector<std::vector<Grant>> roles;
};

const std::vector<User>& users() {
  static const std::vector<User> kUsers = {
      {"reader", {{{Permission::READ, "b", "d"}}}},
      {"writer", {{{Permission::WRITE, "b", "d"}}}},
      {"both", {{{Permission::READWRITE, "b", "d"}}}},
      {"point", {{{Permission::READWRITE, "c", ""}}}},
      {"pieces",
       {{{Permission::READ, "b", "c"}, {Permission::READWRITE, "c", "d"}},
        {{Permission::WRITE, "b", ""}}}},
      {"overlap",
       {{{Permission::READWRITE, "a", "c"}},
        {{Permission::READ, "b", "cc"}},
        {{Permission::READWRITE, "c", "e"}}}},
      {"open", {{{Permission::READWRITE, "c", kZero}}}},
      {"all", {{{Permission::READWRITE, kZero, kZero}}}},
      {"nothing", {}},
      {"gone", {{{Permission::READWRITE, kZero, kZero}}}},
  };
  return kUsers;
}

class Run {
 public:
  Run(const std::string& leader, const std::string& follower)
      : leader_(thread_, clock_, leader), follower_(thread_, clock_, follower) {}

  void set_up() {
    for (const User& user : users()) add_user(user);
    add_user({"root", {}});
    pb::AuthRoleAddRequest role;
    role.set_name("root");
    must("Auth/RoleAdd", role);
    grant_role("root", "root");
    for (const std::int64_t id : {kLeaseOfA, kLeaseOfC, kLeaseOfNone}) grant_lease(id);
    must("KV/Txn", all_keys());
    must("Auth/AuthEnable", pb::AuthEnableRequest());
    root_ = log_in("root");
    for (const User& user : users()) who_.emplace_back(user.name, log_in(user.name));
    pb::AuthUserDeleteRequest deletion;
    deletion.set_name("gone");
    must("Auth/UserDelete", deletion);
    who_.emplace_back("root", root_);
    who_.emplace_back("(no token)", "");
    who_.emplace_back("(forged)", "aaaaaaaaaaaaaaaa.1");
    who_.emplace_back("(formless)", "token");
  }

  void ask(const Question& question) {
    for (const auto& [name, token] : who_) {
      if (question.only_if_refused && name == "root") continue;
      ask_as(question, name, token, "grpc", Protocol::kGrpc, leader_);
      ask_as(question, name, token, "json", Protocol::kJson, leader_);
      ask_as(question, name, token, "follower", Protocol::kGrpc, follower_);
    }
  }

  std::size_t cells() const { return cells_; }

 private:
  void ask_as(const Question& question, const std::string& name, const std::string& token,
              const char* way, Protocol protocol, Caller& caller) {
    if (!Caller::has(protocol, question.method)) return;
    const Answer answer = caller.call(protocol, question.method, *question.request, token);
    std::printf("%s | %s | %s => %s\n", question.name.c_str(), name.c_str(), way,
                answer.text.c_str());
    ++cells_;
    if (!question.changes_keys || !answer.ok) return;
    if (question.method == "Lease/LeaseRevoke") {
      for (const std::int64_t id : {kLeaseOfA, kLeaseOfC, kLeaseOfNone}) grant_lease(id);
    }
    must("KV/Txn", all_keys());
  }

  pb::AuthenticateResponse authenticate(const std::string& user) {
    pb::AuthenticateRequest request;
    request.set_name(user);
    request.set_password("pw-" + user);
    const Answer answer = must("Auth/Authenticate", request);
    return dynamic_cast<const pb::AuthenticateResponse&>(*answer.message);
  }
  std::string log_in(const std::string& user) { return authenticate(user).token(); }

  void add_user(const User& user) {
    pb::AuthUserAddRequest request;
    request.set_name(user.name);
    request.set_password("pw-" + user.name);
    must("Auth/UserAdd", request);
    int number = 0;
    for (const auto& grants : user.roles) {
      const std::string role = user.name + (number == 0 ? "" : std::to_string(number));
      ++number;
      add_role(role, grants);
      grant_role(user.name, role);
    }
  }
  void add_role(const std::string& name, const std::vector<Grant>& grants) {
    pb::AuthRoleAddRequest role;
    role.set_name(name);
    must("Auth/RoleAdd", role);
    for (const Grant& grant : grants) {
      pb::AuthRoleGrantPermissionRequest request;
      request.set_name(name);
      request.mutable_perm()->set_permtype(grant.type);
      request.mutable_perm()->set_key(grant.key);
      request.mutable_perm()->set_range_end(grant.end);
      must("Auth/RoleGrantPermission", request);
    }
  }
  void grant_role(const std::string& user, const std::string& role) {
    pb::AuthUserGrantRoleRequest request;
    request.set_user(user);
    request.set_role(role);
    must("Auth/UserGrantRole", request);
  }
  void grant_lease(std::int64_t id) {
    pb::LeaseGrantRequest request;
    request.set_id(id);
    request.set_ttl(36'000);
    leader_.call(Protocol::kGrpc, "Lease/LeaseGrant", request,
                 root_);  // the lease may already exist
  }

  Answer must(const std::string& method, const google::protobuf::Message& request) {
    Answer answer = leader_.call(Protocol::kGrpc, method, request, root_);
    if (answer.ok) return answer;
    std::fprintf(stderr, "%s: %s\n", method.c_str(), answer.text.c_str());
    std::exit(1);
  }

  SystemClock clock_;
  net::IoThread thread_{"matrix", clock_};
  Caller leader_;
  Caller follower_;
  std::string root_;
  std::vector<std::pair<std::string, std::string>> who_;
  std::size_t cells_ = 0;
};

int run(int argc, char** argv) {
  if (argc < 4) {
    std::fprintf(stderr, "usage: truss_auth_matrix LEVEL LEADER FOLLOWER [EACH]\n");
    return 2;
  }
  const int level = argv[1][0] == '3' ? 30 + std::atoi(argv[1] + 2) : 0;
  const std::size_t each = argc > 4 ? std::strtoul(argv[4], nullptr, 10) : 1;
  Run matrix(argv[2], argv[3]);
  matrix.set_up();
  std::size_t number = 0;
  const auto ask_some = [&](const std::vector<Question>& questions) {
    for (const Question& question : questions) {
      if (number++ % each == 0) matrix.ask(question);
    }
  };
  ask_some(key_questions());
  ask_some(other_questions(level));
  ask_some(recipe_questions());
  std::fprintf(stderr, "%zu cells\n", matrix.cells());
  return 0;
}

}  // namespace
}  // namespace truss::matrix

int main(int argc, char** argv) { return truss::matrix::run(argc, argv); }
