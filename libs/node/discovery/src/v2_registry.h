#pragma once

#include <string>

#include "registry.h"
#include "truss/common/clock.h"
#include "truss/net/http_client.h"
#include "truss/net/io_thread.h"

namespace truss::discovery {

/// A registry that uses the keys `URL/_config/size` and `URL/ID` through the v2 API.
class V2Registry final : public Registry {
 public:
  V2Registry(std::string url, const std::string& proxy, Clock& clock);

  Result<std::optional<std::string>> size() override;
  Result<std::vector<Entry>> entries() override;
  Result<> register_member(const std::string& id, const std::string& urls) override;

 private:
  /// Sends the request and follows redirects. As in etcd, every kind of redirect keeps the method
  /// and the body.
  Result<net::HttpResponse> fetch(net::HttpCall call);
  Result<net::HttpResponse> fetch_once(net::HttpCall call);

  const std::string url_;
  net::IoThread thread_;
  net::HttpClient client_;
};

}  // namespace truss::discovery
