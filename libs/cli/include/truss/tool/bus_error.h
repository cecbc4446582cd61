#pragma once

namespace truss::tool {

/// Installs a SIGBUS handler that prints one line and exits with code 3. SIGBUS occurs when a read
/// of a memory-mapped file hits a disk error, or when another process truncates the file.
/// \param program  the program name for the message; must stay valid until the process exits
void end_on_bus_error(const char* program);

}  // namespace truss::tool
