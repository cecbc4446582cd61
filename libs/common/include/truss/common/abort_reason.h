#pragma once

#include <string_view>

namespace truss {

/// Records the reason why the process is about to abort, so that a signal handler can report it.
/// The reason is truncated to a few hundred bytes. Only the first call takes effect.
/// Thread: any.
void record_abort_reason(std::string_view why) noexcept;
/// Returns the reason recorded by record_abort_reason(), or an empty string if there is none. This
/// function only reads memory, so a signal handler may call it.
std::string_view abort_reason() noexcept;

/// Sets the listener that SystemProcess::fatal calls with the reason before it ends the process.
/// There is one listener per process. Set it before any thread starts.
void tell_before_end(void (*listener)(std::string_view why)) noexcept;
void tell_listener(std::string_view why);

}  // namespace truss
