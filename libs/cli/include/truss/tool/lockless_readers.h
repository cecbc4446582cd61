#pragma once

#include "truss/common/forwarding_files.h"
#include "truss/common/host_paths.h"

namespace truss::tool {

/// Wraps the kernel's file system so that reading never keeps a member from starting, even if the
/// reader is stopped. A request for a shared lock fails if a writer holds the file, but otherwise
/// succeeds without taking the lock. A writer can therefore appear at any time: readers validate
/// what they have read with bolt::CommitWatch. Exclusive locks are taken as usual. *Thread:* any.
class LocklessReaders final : public ForwardingFileSystem, public HostPaths {
 public:
  using ForwardingFileSystem::ForwardingFileSystem;
  Result<std::unique_ptr<File>> open(const std::string& path, OpenOptions options) override;
};

}  // namespace truss::tool
