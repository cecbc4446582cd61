#pragma once

#include <functional>
#include <string>

#include "session.h"

/// Decides which cluster --endpoints names, so that no command treats two clusters as one.
namespace truss::snapctl {

using Warn = std::function<void(const std::string& message)>;
/// Returns a function that prints warnings to `console`, which it borrows.
Warn warnings_to(tool::Console& console);

/// Removes the addresses that an earlier --endpoints gave and that are not known to be in the
/// cluster of the last one. While no member of that cluster responds, the function passes the
/// reason to `retry`, and starts again if `retry` returns true.
snaptool::Endpoint cluster_to_read(const Session& session, snaptool::Endpoint endpoint,
                                   const Warn& warn,
                                   const std::function<bool(const Error&)>& retry = {});

/// Like cluster_to_read(), but fails with kFailedPrecondition for addresses of several clusters.
/// A final --to replaces --endpoints.
Result<snaptool::Endpoint> cluster_to_write(const Session& session, snaptool::Endpoint endpoint,
                                            const Warn& warn);

/// Returns `endpoint` with the test for a quorum, which reads `key`, unless the user has passed
/// `--consistency s`. Fails with kFailedPrecondition for addresses of several clusters, because the
/// result would depend on which of them responds.
Result<snaptool::Endpoint> endpoint_to_read(const Session& session, snaptool::Endpoint endpoint,
                                            const std::string& key);

}  // namespace truss::snapctl
