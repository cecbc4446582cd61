#pragma once

#include <string>
#include <vector>

#include "store/aws.h"

namespace truss::archive {

/// Returns the request's headers plus those of AWS Signature Version 4 for S3. The URL must be in
/// canonical form: path and query encoded, and the query sorted by name.
std::vector<std::string> signed_headers(const HttpRequest& request,
                                        const AwsCredentials& credentials,
                                        const std::string& region, Time now);

}  // namespace truss::archive
