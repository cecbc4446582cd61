#include "store/signature.h"

#include <absl/strings/ascii.h>
#include <absl/time/time.h>

#include <algorithm>
#include <map>

#include "format/crypto.h"
#include "truss/common/url.h"

namespace truss::archive {

std::vector<std::string> signed_headers(const HttpRequest& request,
                                        const AwsCredentials& credentials,
                                        const std::string& region, Time now) {
  const std::string rest(split_url(request.url).rest);
  const std::size_t path_at = std::min(rest.find('/'), rest.size());
  const std::size_t query_at = std::min(rest.find('?', path_at), rest.size());
  const std::string time = absl::FormatTime(
      "%Y%m%dT%H%M%SZ", absl::FromUnixMillis(now.time_since_epoch().count()), absl::UTCTimeZone());
  std::vector<std::string> headers = request.headers;
  headers.push_back("Host: " + rest.substr(0, path_at));
  headers.push_back("X-Amz-Date: " + time);
  if (!credentials.token.empty()) headers.push_back("x-amz-security-token: " + credentials.token);

  // The signature is computed in three steps: the canonical request, the string to sign, and a
  // chain of HMACs. The last HMAC, over the string to sign, is the signature.
  std::map<std::string, std::string> by_name;
  for (const std::string& header : headers) {
    const std::size_t colon = header.find(": ");
    by_name[absl::AsciiStrToLower(header.substr(0, colon))] = header.substr(colon + 2);
  }
  std::string names, lines;
  for (const auto& [name, value] : by_name) {
    names.append(names.empty() ? "" : ";").append(name);
    lines.append(name).append(":").append(value).append("\n");
  }
  const std::string canonical = request.method + "\n" + rest.substr(path_at, query_at - path_at) +
                                "\n" + rest.substr(std::min(query_at + 1, rest.size())) + "\n" +
                                lines + "\n" + names + "\n" + by_name["x-amz-content-sha256"];

  const std::string day = time.substr(0, 8);
  const std::string scope = day + "/" + region + "/s3/aws4_request";
  const std::string to_sign =
      "AWS4-HMAC-SHA256\n" + time + "\n" + scope + "\n" + to_hex(sha256({canonical}));
  std::string key = "AWS4" + credentials.secret_key;
  for (const ByteView part :
       std::initializer_list<ByteView>{day, region, "s3", "aws4_request", to_sign}) {
    key = hmac_sha256(key, part);
  }
  headers.push_back("Authorization: AWS4-HMAC-SHA256 Credential=" + credentials.access_key + "/" +
                    scope + ", SignedHeaders=" + names + ", Signature=" + to_hex(key));
  return headers;
}

}  // namespace truss::archive
