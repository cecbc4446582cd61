#pragma once

#include <cstdint>
#include <string>

#include "truss/common/clock.h"

/// Formats durations and sizes. duration_text() and size_text() match etcd's log.
namespace truss {

/// Formats a duration as Go prints a time.Duration: `7.868336ms`, `1m0s`, `0s`.
std::string duration_text(Duration time);
/// Formats a measured time with about three digits: `270 us`, `13.7 ms`, `119 min`.
std::string seconds_text(double seconds);
/// Formats a size with decimal units (1 kB is 1000 bytes): `20 kB`, `2.1 GB`.
std::string size_text(std::uint64_t bytes);
/// Formats a size with binary units (1 KiB is 1024 bytes): `17 B`, `1.5 GiB`.
std::string binary_size_text(std::uint64_t bytes);

}  // namespace truss
