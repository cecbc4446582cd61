#pragma once

#include <string>

#include "truss/common/error.h"

namespace truss::member {

/// Starts sampling the running thread's stack 100 times per second of CPU time.
/// Errors: kAlreadyExists if a profile is already being recorded.
Result<> begin_cpu_profile();
/// Stops sampling and returns the profile in gperftools' format, which `go tool pprof` reads.
std::string end_cpu_profile();

}  // namespace truss::member
