#include "users.h"

#include "signal.h"
#include "truss/common/coding.h"
#include "truss/common/field_reader.h"
#include "truss/net/channel.h"

namespace truss::bench {
namespace {

constexpr std::string_view kUser = "bench";

/// Encodes a message with the string fields 1 and 2. An empty second field is omitted.
std::string two_fields(std::string_view first, std::string_view second) {
  std::string message;
  PbWriter out(message);
  out.field_bytes(1, first);
  if (!second.empty()) out.field_bytes(2, second);
  return message;
}

/// Encodes an authpb.Permission to read and write all keys.
std::string full_permission() {
  constexpr std::uint64_t kReadWrite = 2;
  const std::string zero(1, '\0');
  std::string message;
  PbWriter out(message);
  out.field_varint(1, kReadWrite);
  out.field_bytes(2, zero);
  out.field_bytes(3, zero);
  return message;
}

/// Sends one unary request at a time and waits for its response.
class BlockingClient {
 public:
  explicit BlockingClient(const std::string& address) : channel_(thread_, clock_, address) {}

  Result<std::string> call(std::string_view path, const std::string& message) {
    Signal done;
    Result<std::string> result;
    channel_.unary(path, SharedBytes::copy(message), [&](Result<SharedBytes> response) {
      result = std::move(response).transform(
          [](const SharedBytes& bytes) { return std::string(bytes.view()); });
      done.set();
    });
    done.wait();
    return result;
  }

 private:
  SystemClock clock_;
  net::IoThread thread_{"users", clock_};
  net::Channel channel_;
};

}  // namespace

Result<std::string> enable_auth(const std::string& address) {
  BlockingClient client(address);
  TRUSS_TRY(client.call("/etcdserverpb.Auth/UserAdd", two_fields("root", "root")));
  TRUSS_TRY(client.call("/etcdserverpb.Auth/RoleAdd", two_fields("root", "")));
  TRUSS_TRY(client.call("/etcdserverpb.Auth/UserGrantRole", two_fields("root", "root")));
  TRUSS_TRY(client.call("/etcdserverpb.Auth/UserAdd", two_fields(kUser, kUser)));
  TRUSS_TRY(client.call("/etcdserverpb.Auth/RoleAdd", two_fields(kUser, "")));
  TRUSS_TRY(
      client.call("/etcdserverpb.Auth/RoleGrantPermission", two_fields(kUser, full_permission())));
  TRUSS_TRY(client.call("/etcdserverpb.Auth/UserGrantRole", two_fields(kUser, kUser)));
  TRUSS_TRY(client.call("/etcdserverpb.Auth/AuthEnable", ""));
  TRUSS_ASSIGN(const std::string response,
               client.call("/etcdserverpb.Auth/Authenticate", two_fields(kUser, kUser)));
  FieldReader in(response);
  std::string token;
  while (in.next()) {
    if (in.field() == 2) token = in.bytes();
  }
  if (token.empty())
    return fail(Code::kInternal, address + ": the Authenticate response contains no token");
  return token;
}

}  // namespace truss::bench
