#pragma once

#include <memory>
#include <string>
#include <vector>

#include "truss/net/channel.h"

namespace truss::test_support {

/// Opens a channel to an endpoint. An `https://` endpoint uses TLS, with the files named by
/// etcdctl's environment variables ETCDCTL_CACERT, ETCDCTL_CERT and ETCDCTL_KEY.
std::unique_ptr<net::Channel> open_channel(net::IoThread& thread, Clock& clock,
                                           const std::string& endpoint);
/// Calls open_channel() for each endpoint.
std::vector<std::unique_ptr<net::Channel>> open_channels(net::IoThread& thread, Clock& clock,
                                                         const std::vector<std::string>& endpoints);

}  // namespace truss::test_support
