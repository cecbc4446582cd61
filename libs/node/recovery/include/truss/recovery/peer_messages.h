#pragma once

#include "truss/extensions/commit_check.h"
#include "truss/extensions/database.h"
#include "truss/extensions/lost_commit.h"
#include "truss/extensions/lost_entries.h"

/// Makes the messages of the peer extensions available to recovery and to the server.
namespace truss::recovery {

using namespace extensions;

}  // namespace truss::recovery
