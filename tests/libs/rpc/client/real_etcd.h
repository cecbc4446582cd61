#pragma once

#include <doctest/doctest.h>

#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <optional>

#include "../../../bench/subject.h"
#include "truss/test_support/temp_dir.h"

namespace truss::client {

/// Returns the etcd that all cases share. Without etcd, it reports a skip and returns null.
inline bench::Subject* real_etcd() {
  static const test_support::TempDir folder;
  static std::optional<bench::Subject> etcd;
  static const bool started = [] {
    const char* programs = std::getenv("TRUSS_ORACLE");
    const std::string program = std::string(programs != nullptr ? programs : "") + "/etcd";
    if (programs == nullptr || !std::filesystem::exists(program)) return false;
    etcd.emplace(bench::SubjectSpec{"etcd", program, {}}, folder.path());
    const auto up = etcd->start();
    REQUIRE_MESSAGE(up, up.error().message);
    return true;
  }();
  if (!started) std::puts("SKIPPED: no real etcd");
  return started ? &*etcd : nullptr;
}

}  // namespace truss::client
