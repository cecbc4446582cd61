#include <sys/utsname.h>
#include <unistd.h>

#include <ctime>
#include <fstream>
#include <string>

#include "truss/common/format.h"
#include "truss/peertool/report.h"

namespace truss::peertool {
namespace {

std::string processor_model() {
  std::ifstream in("/proc/cpuinfo");
  for (std::string line; std::getline(in, line);) {
    const std::size_t colon = line.find(": ");
    if (line.starts_with("model name") && colon != std::string::npos) return line.substr(colon + 2);
  }
  return "unknown processor";
}

}  // namespace

std::string machine_text() {
  utsname name{};
  ::uname(&name);
  return processor_model() + ", " + std::to_string(::sysconf(_SC_NPROCESSORS_ONLN)) +
         " processors, " + name.sysname + " " + name.release;
}

std::string utc_text(WallTime when) { return format_utc(when); }

}  // namespace truss::peertool
