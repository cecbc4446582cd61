#include "truss/auth/requests.h"

#include <utility>

#include "truss/common/message.h"

namespace truss::auth {
namespace {

/// Lists the fields of each type of request. It serves only for decoding.
constexpr auto kAuthRequestLayout = []<class T>(T& request, FieldDecoder& field) {
  if constexpr (requires { request.name; }) field(1, request.name);
  if constexpr (requires { request.password; }) field(2, request.password);
  if constexpr (requires { request.user; }) {
    field(1, request.user);
    field(2, request.role);
  } else if constexpr (std::is_same_v<T, AuthenticateRequest>) {
    ByteView password;  // no etcd release sets this field
    field(2, password);
    field(3, request.simple_token);
  } else if constexpr (std::is_same_v<T, UserAddRequest>) {
    field(3, request.no_password, kSingleField);
    field(4, request.hashed_password);
  } else if constexpr (std::is_same_v<T, UserChangePasswordRequest>) {
    field(3, request.hashed_password);
  } else if constexpr (std::is_same_v<T, RoleGrantPermissionRequest>) {
    field(1, request.role);
    field(2, request.permission, schema::kPermissionLayout);
  } else if constexpr (std::is_same_v<T, RoleRevokePermissionRequest>) {
    field(1, request.role);
    field(2, request.key);
    field(3, request.range_end);
  }
};

/// Returns an empty request of the alternative whose kField is `field`.
template <std::size_t... kIndex>
std::optional<Request> find(std::uint32_t field, std::index_sequence<kIndex...> /*all*/) {
  std::optional<Request> found;
  const auto look = [&]<class T>(std::in_place_type_t<T> /*type*/) {
    if (T::kField == field) found = T{};
  };
  (look(std::in_place_type<std::variant_alternative_t<kIndex, Request>>), ...);
  return found;
}

}  // namespace

bool is_valid_range(const schema::Permission& permission) {
  const std::string& end = permission.range_end;
  if (permission.key.empty()) return false;
  return end.empty() || permission.key < end || end == std::string(1, '\0');
}

std::optional<Request> request_of(std::uint32_t field) {
  return find(field, std::make_index_sequence<std::variant_size_v<Request>>());
}

void read(Request& out, ByteView bytes, FieldReader& outer) {
  std::visit([&](auto& request) { merge_proto(request, kAuthRequestLayout, bytes, outer); }, out);
}

std::uint32_t field_of(const Request& request) {
  return std::visit([]<class T>(const T& /*request*/) { return T::kField; }, request);
}

Result<> check_name(std::string_view name) {
  constexpr std::size_t kMaxNameBytes = 32768;
  if (name.size() <= kMaxNameBytes) return {};
  return fail(Code::kInvalidArgument,
              "etcdserver: name of " + std::to_string(name.size()) +
                  " bytes is too long: the maximum length of a user or role name is " +
                  std::to_string(kMaxNameBytes));
}

}  // namespace truss::auth
