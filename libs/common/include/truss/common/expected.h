#pragma once

// Include this header instead of <expected>. After it has inlined a move of std::expected, GCC 16
// loses track of which member is active, and warns about the other one.
#pragma GCC diagnostic push
#ifndef __clang__
#pragma GCC diagnostic ignored "-Wmaybe-uninitialized"
#endif
#include <expected>
#pragma GCC diagnostic pop
