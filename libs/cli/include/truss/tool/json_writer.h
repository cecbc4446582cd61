#pragma once

#include "truss/common/json_writer.h"

namespace truss::tool {

using truss::append_unquoted;
using truss::JsonWriter;
using truss::printable;

}  // namespace truss::tool
