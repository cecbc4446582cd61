#pragma once

#include <cerrno>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "truss/common/forwarding_files.h"
#include "truss/common/testing/sim_file_system.h"

/// Makes a simulated disk behave like an SMB share. Thread: one at a time.
namespace truss::testing {

/// An injector with which `disk` replaces no file, as PosixFileSystem does on an SMB share.
inline SimInjector refuse_to_replace(SimFileSystem& disk) {
  return [&disk](const SimOp& op) -> std::optional<SimFault> {
    if (op.kind != OpKind::kRename) return std::nullopt;
    const auto target = disk.stat(op.to);
    return target && !target->directory ? std::optional(SimFault::error(EEXIST)) : std::nullopt;
  };
}

/// An SMB share as Linux presents it. A rename over an open file removes that file, and fails. A
/// removed file that is still open is not listed, but its name cannot be used until it is closed.
/// If the share is `recognized`, no rename replaces a file, as with PosixFileSystem.
class SmbShare final : public ForwardingFileSystem {
 public:
  SmbShare(SimFileSystem& disk, bool recognized)
      : ForwardingFileSystem(disk), recognized_(recognized) {}

  Result<std::unique_ptr<File>> open(const std::string& path, OpenOptions options) override {
    if (is_open(path) && !exists(files_, path)) return fail_errno("open " + path, ENOENT);
    TRUSS_ASSIGN(auto file, files_.open(path, options));
    const auto handle = is_open(path) ? handles_[path].lock() : std::make_shared<bool>();
    handles_[path] = handle;
    return std::make_unique<OpenFile>(std::move(file), handle);
  }

  Result<> rename(const std::string& from, const std::string& to) override {
    if (recognized_ && exists(files_, to)) return fail_errno("rename " + from, EEXIST);
    if (is_open(to)) {
      (void)files_.remove(to);
      return fail_errno("rename " + from, EACCES);
    }
    TRUSS_TRY(files_.rename(from, to));
    handles_[to] = std::exchange(handles_[from], {});
    return {};
  }

 private:
  struct OpenFile final : ForwardingFile {
    OpenFile(std::unique_ptr<File> file, std::shared_ptr<bool> shared)
        : ForwardingFile(std::move(file)), handle(std::move(shared)) {}
    std::shared_ptr<bool> handle;
  };

  bool is_open(const std::string& path) { return !handles_[path].expired(); }

  const bool recognized_;
  std::map<std::string, std::weak_ptr<bool>> handles_;
};

}  // namespace truss::testing
