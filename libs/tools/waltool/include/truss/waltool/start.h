#pragma once

#include "truss/waltool/evidence.h"

/// Describes what each release of etcd would do with a member's files. Does no I/O.
namespace truss::waltool {

using recovery::before_3_7;
using recovery::Bootstrap;
using recovery::bootstrap_of;
using recovery::refusal_of;
using recovery::Start;
using recovery::start_of;

/// What one release of etcd would do with the files.
struct ReleaseStart {
  std::string release;  ///< `3.6`
  std::string patch;    ///< the patch release for which `does` holds, unless `does` names others
  std::string does;     ///< `starts`, or one line that describes the problem
};
/// Returns a prediction for each etcd release from 3.4 to 3.8. The result is empty for a WAL
/// without a `snap` directory.
std::vector<ReleaseStart> starts_by_release(const Evidence& evidence);

}  // namespace truss::waltool
