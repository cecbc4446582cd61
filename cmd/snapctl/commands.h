#pragma once

#include <functional>
#include <memory>

#include "member_options.h"
#include "truss/common/clock.h"
#include "truss/common/file_system.h"
#include "truss/tool/command.h"
#include "truss/tool/names.h"

namespace truss::snapctl {

/// What the outside gives snapctl. Disk and clock are borrowed.
struct Environment {
  FileSystem& files;
  Clock& clock;
  unsigned processors;                 ///< so many threads walk over whole files
  std::function<void(Duration)> wait;  ///< returns that much later
  Variables variables{};               ///< those of etcdctl are understood; null: there are none
  tool::Names* names = nullptr;  ///< for the owner of what is restored; null: it is the caller
};

/// The description of snapctl's command line, ready for tool::run_tool().
class Commands {
 public:
  explicit Commands(Environment environment);
  ~Commands();
  const tool::Command& root() const;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace truss::snapctl
