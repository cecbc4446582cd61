#pragma once

#include <string>

#include "truss/common/bytes.h"

namespace truss {

/// Returns the text of a JSON string as Go decodes it: each byte that is not valid UTF-8 becomes
/// U+FFFD. This includes the three bytes of a lone surrogate, which RapidJSON accepts.
std::string go_text(ByteView text);

}  // namespace truss
