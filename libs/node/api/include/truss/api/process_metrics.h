#pragma once

#include "truss/api/metrics_text.h"

namespace truss::api {

/// What the kernel says of this process. \param network  its traffic as well, as etcd from 3.6 on
void add_process(MetricsText& out, bool network);

}  // namespace truss::api
