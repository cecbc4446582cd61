#pragma once

#include <optional>
#include <string>

#include "truss/bolt/bolt.h"
#include "truss/tool/values.h"

namespace truss::bolttool {

/// What a record of etcd's buckets `authUsers` and `authRoles` says: roles and whether a password
/// is set; permissions with their keys. Never the password's hash. nullopt for other buckets, and
/// for bytes that are no such record.
std::optional<std::string> auth_text(ByteView bucket, const bolt::KeyValue& kv);

/// The same as fields of an open JSON object. False if nothing was written.
bool write_auth(tool::JsonWriter& json, ByteView bucket, const bolt::KeyValue& kv);

/// True for a user's record with the hash of a password, in whatever bucket or page it was found.
bool holds_password(const bolt::KeyValue& kv);

}  // namespace truss::bolttool
