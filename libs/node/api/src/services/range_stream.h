#pragma once

#include "calls/context.h"
#include "calls/method.h"

namespace truss::api {

/// Registers etcdserverpb.KV/RangeStream (since 3.7), which streams a range of any size in chunks
/// from one revision. `table` must outlive the calls and must contain KV/Range.
/// Source: rangeStream in etcdserver/v3_server.go.
void register_range_stream(const Context& context, MethodTable& table);

}  // namespace truss::api
