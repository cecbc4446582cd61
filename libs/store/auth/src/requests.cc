#include "truss/auth/requests.h"

#include <utility>

namespace truss::auth {
namespace {

/// Merges the current field of `in` into the request. This overload handles requests without
/// fields.
template <class T>
void take(T& /*request*/, FieldReader& /*in*/) {}

void take(AuthenticateRequest& out, FieldReader& in) {
  if (in.field() == 1) out.name = in.bytes();
  if (in.field() == 2) (void)in.bytes();  // the password field, which no etcd release sets
  if (in.field() == 3) out.simple_token = in.bytes();
}

void take(UserAddRequest& out, FieldReader& in) {
  if (in.field() == 1) out.name = in.bytes();
  if (in.field() == 2) out.password = in.bytes();
  if (in.field() == 4) out.hashed_password = in.bytes();
  if (in.field() != 3) return;
  FieldReader options(in.bytes(), in);
  while (options.next()) {
    if (options.field() == 1) out.no_password = options.flag();
  }
}

void take(UserChangePasswordRequest& out, FieldReader& in) {
  if (in.field() == 1) out.name = in.bytes();
  if (in.field() == 2) out.password = in.bytes();
  if (in.field() == 3) out.hashed_password = in.bytes();
}

template <class T>
requires requires(T& t) {
  t.user;
  t.role;
}
void take(T& out, FieldReader& in) {
  if (in.field() == 1) out.user = in.bytes();
  if (in.field() == 2) out.role = in.bytes();
}

template <class T>
requires requires(T& t) { t.name; }
void take(T& out, FieldReader& in) {
  if (in.field() == 1) out.name = in.bytes();
}

void take(RoleGrantPermissionRequest& out, FieldReader& in) {
  if (in.field() == 1) out.role = in.bytes();
  if (in.field() != 2) return;
  if (!out.permission) out.permission.emplace();
  schema::read(*out.permission, in.bytes(), in);
}

void take(RoleRevokePermissionRequest& out, FieldReader& in) {
  if (in.field() == 1) out.role = in.bytes();
  if (in.field() == 2) out.key = in.bytes();
  if (in.field() == 3) out.range_end = in.bytes();
}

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
  FieldReader in(bytes, outer);
  std::visit(
      [&](auto& request) {
        while (in.next()) take(request, in);
      },
      out);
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
