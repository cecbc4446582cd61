#pragma once

#include <absl/time/time.h>

#include <string>
#include <vector>

#include "truss/archive/s3.h"

namespace truss::archive {

/// The request's headers with those of AWS Signature Version 4 for S3. Its URL must be in the
/// canonical form: path and query encoded, the query sorted.
std::vector<std::string> signed_headers(const HttpRequest& request, absl::Time now);

}  // namespace truss::archive
