#pragma once

#include <string>

#include "truss/common/bytes.h"
#include "truss/tool/values.h"

/// The protobuf fields of what a normal entry asks for. Passwords and tokens are never shown.
namespace truss::waltool {

/// One line in the form of etcd-dump-logs: `header:<ID:8 > put:<key:"a" value:"b" > `; a legacy
/// request as `method=PUT path="/a" val="b"`, `???` for what does not decode. Bytes that aren't
/// printable are octal.
std::string fields_text(ByteView payload, tool::Values values);

/// Writes an object: the fields that are set, named as in etcd's .proto files; bytes and hidden
/// values as tool::write_value() has them. Null for what does not decode.
void write_fields(tool::JsonWriter& json, ByteView payload, tool::Values values);

}  // namespace truss::waltool
