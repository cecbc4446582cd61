#include "identity.h"

#include "codec.h"
#include "truss/client/error_kind.h"
#include "truss/common/message.h"

namespace truss::client {

void Identity::set_user(const std::string& user, const std::string& password) {
  const std::lock_guard lock(mutex_);
  user_ = user;
  password_ = password;
}

bool Identity::has_user() const {
  const std::lock_guard lock(mutex_);
  return !user_.empty();
}

SharedBytes Identity::login_request() const {
  const std::lock_guard lock(mutex_);
  pb::AuthenticateRequest request;
  request.set_name(user_);
  request.set_password(password_);
  return encode(request);
}

Result<> Identity::accept_login(const Result<SharedBytes>& response) {
  const auto login = decode<pb::AuthenticateResponse>(kLoginPath, response);
  if (!login && !failed_with(login, ErrorKind::kAuthNotEnabled)) return Unexpected(login.error());
  const std::lock_guard lock(mutex_);
  token_ = login ? login->token() : std::string();
  return {};
}

net::Metadata Identity::metadata() const {
  const std::lock_guard lock(mutex_);
  return token_.empty() ? net::Metadata() : net::Metadata{{"token", token_}};
}

Result<> Identity::check_cluster(const std::string& endpoint, ByteView response) {
  constexpr auto kLayout = [](auto& cluster, auto& field) { field(1, cluster, kSingleField); };
  const std::uint64_t id = decode_proto<std::uint64_t>(response, kLayout).value_or(0);
  const std::lock_guard lock(mutex_);
  if (cluster_id_ == 0) cluster_id_ = id;
  // A gRPC proxy leaves the ID out of the responses that it creates itself.
  if (id == 0 || id == cluster_id_) return {};
  return fail(Code::kUnavailable, "the member at " + endpoint + " belongs to a different cluster");
}

}  // namespace truss::client
