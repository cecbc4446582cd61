#pragma once

#include "truss/cluster/member.h"
#include "truss/cluster/release.h"

/// Names from libs/cluster that are used throughout this library and the server.
namespace truss::apply {

using cluster::CompatLevel;
using cluster::id_text;
using cluster::kDefaultLevel;
using cluster::level_name;
using cluster::Member;
using cluster::parse_version;
using cluster::Version;

}  // namespace truss::apply
