#pragma once

#include "truss/bolt/bolt.h"

namespace truss::bolt {

/// Makes Bucket::put() refer to its values instead of copying them, for the rest of the
/// transaction. The values must stay valid and unchanged until the transaction has ended.
void borrow_values(const Bucket& bucket);

}  // namespace truss::bolt
