#pragma once

#include "calls/context.h"
#include "calls/method.h"

namespace truss::api {

/// etcdserverpb.KV/RangeStream, since 3.7: a range of any size in pieces, all of one revision.
/// `table` outlives the calls, and has KV/Range. Source: etcdserver/v3_server.go, rangeStream.
void register_range_stream(const Context& context, MethodTable& table);

}  // namespace truss::api
