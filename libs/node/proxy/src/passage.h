#pragma once

#include <functional>
#include <memory>
#include <string_view>

#include "traffic.h"
#include "upstream.h"

namespace truss::proxy {

/// Changes a message on its way; an error ends the call instead. Null: none is changed.
using Rewrite = std::function<Result<SharedBytes>(SharedBytes)>;

/// Passes one call on as it is, both ways, and its end: a client that leaves a lock's queue leaves
/// it in the cluster, too. Who takes nothing holds back who sends.
/// `path` is a literal.
std::shared_ptr<net::StreamHandler> pass_on(Upstream& upstream, std::string_view path,
                                            const net::CallContext& call, Traffic::Port port,
                                            Rewrite request = nullptr, Rewrite answer = nullptr);

}  // namespace truss::proxy
