#pragma once

#include <string>

namespace truss::test_support {

/// Returns the root of the source tree that was built. The path is compiled into only one small
/// source file, so that ccache can reuse all other object files across checkouts.
std::string source_dir();

/// Returns the directory that contains the running test program and the build's other programs.
std::string program_dir();

}  // namespace truss::test_support
