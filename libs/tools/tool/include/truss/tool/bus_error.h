#pragma once

namespace truss::tool {

/// Has a read of a mapped file that the disk can't serve, or that its writer cut short meanwhile,
/// end the process with one line and exit code 3. \param program  its name, which outlives the
/// process
void end_on_bus_error(const char* program);

}  // namespace truss::tool
