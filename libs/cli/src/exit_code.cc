#include "truss/tool/exit_code.h"

#include <cerrno>

namespace truss::tool {

ExitCode exit_code_of(const Error& error) {
  // bolt finds no database in an empty or unfinished file.
  if (error.code == Code::kNotFound && error.sys_errno == ENODATA) return kCorruptInput;
  switch (error.code) {
    case Code::kOk:
      return kFine;
    case Code::kInvalidArgument:
    case Code::kOutOfRange:
      return kUsage;
    case Code::kCorruption:
    case Code::kDataLoss:
      return kCorruptInput;
    case Code::kFailedPrecondition:
    case Code::kAlreadyExists:
    case Code::kUnavailable:
      return kRefused;
    case Code::kCanceled:
      return kInterrupted;
    default:
      return kIo;
  }
}

}  // namespace truss::tool
