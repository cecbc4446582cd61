#pragma once

#include <string>

#include "registry.h"
#include "truss/common/clock.h"
#include "truss/net/http_client.h"
#include "truss/net/io_thread.h"

namespace truss::discovery {

/// Keys `URL/_config/size` and `URL/ID` by the v2 API.
class V2Registry final : public Registry {
 public:
  V2Registry(std::string url, const std::string& proxy, Clock& clock);

  Result<std::optional<std::string>> size() override;
  Result<std::vector<Entry>> entries() override;
  Result<> enter(const std::string& id, const std::string& urls) override;

 private:
  /// Follows redirects, with the same method and body whatever their status, as etcd does.
  Result<net::HttpResponse> fetch(net::HttpCall call);
  Result<net::HttpResponse> fetch_once(net::HttpCall call);

  const std::string url_;
  net::IoThread thread_;
  net::HttpClient client_;
};

}  // namespace truss::discovery
