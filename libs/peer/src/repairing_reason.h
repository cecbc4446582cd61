#pragma once

namespace truss::peer {

/// The body of the status 503 from a member that serves only extension requests.
inline constexpr const char* kRepairingReason =
    "the member is repairing its data directory and has not started yet";

}  // namespace truss::peer
