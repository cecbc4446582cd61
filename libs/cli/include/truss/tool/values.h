#pragma once

#include <string>

#include "truss/common/bytes.h"
#include "truss/common/json_writer.h"

namespace truss::tool {

using truss::JsonWriter;
using truss::printable;

/// Whether values that clients stored are shown, or only how long they are: `--redact`, for output
/// that others are to see.
enum class Values : bool { kHidden, kShown };

constexpr const char* kRedactHelp = "hide values and print only their lengths; keys stay visible";

inline Values values_if(bool redact) { return redact ? Values::kHidden : Values::kShown; }

/// `<12 B>`, in place of a hidden value.
std::string hidden_value(ByteView value);

/// As JsonWriter::bytes() has it; hidden as `"valueBytes":12` for the name `value`.
void write_value(JsonWriter& json, const std::string& name, ByteView value, Values values);

}  // namespace truss::tool
