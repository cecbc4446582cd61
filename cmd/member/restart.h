#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "truss/common/input_files.h"
#include "truss/common/log.h"

namespace truss::member {

/// Runs the program again in this process, with the command line `words`. Nothing is committed or
/// closed, as in a crash. Returns if that fails, or has happened three times in the last hour.
/// Thread: any.
void restart_process(std::vector<std::string> words, const InputFiles::History& inputs,
                     std::string_view why, Logger& logger);

/// Whether restart_process() has started this run of the program.
bool has_restarted();

/// Returns the `inputs` of the restart_process() that started this run, because pipes cannot be
/// read again. Call it once, before the first thread starts. Errors: those of reading a file.
Result<InputFiles::History> inputs_before_restart();

}  // namespace truss::member
