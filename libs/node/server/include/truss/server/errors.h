#pragma once

#include "truss/apply/rejections.h"
#include "truss/common/error.h"
#include "truss/server/requester.h"

/// The errors a client of etcd may see, with the exact texts that clients match on and the codes
/// that go on the wire. Source: api/v3rpc/rpctypes/error.go.
namespace truss::server::errors {

using namespace apply::rejections;

Error too_many_requests();  ///< Unknown on the wire, as etcd's own mapping has it
Error request_too_large();  ///< InvalidArgument
Error lease_not_found();    ///< NotFound
Error no_leader();          ///< Unavailable
Error disk_dead();          ///< Unavailable; ours, etcd has none
Error wal_deleted();        ///< Unavailable; only Truss has this error
Error not_leader();         ///< FailedPrecondition
/// The error for a request that was dropped because `requester` has left.
Error abandoned(const Requester& requester, MonoTime now);
Error leader_changed();             ///< Unavailable
Error stopped();                    ///< Unavailable
Error timeout();                    ///< Unavailable
Error timeout_leader_fail();        ///< Unavailable
Error timeout_connection_lost();    ///< Unavailable
Error unhealthy();                  ///< Unavailable
Error member_not_enough_started();  ///< Unknown on the wire, as etcd's own mapping has it
Error member_bad_urls();            ///< InvalidArgument
Error learner_not_ready();          ///< FailedPrecondition
Error bad_leader_transferee();      ///< FailedPrecondition
Error downgrade_version_format();   ///< InvalidArgument
Error downgrade_target();           ///< InvalidArgument
Error downgrade_no_version();       ///< FailedPrecondition
Error downgrade_in_process();       ///< FailedPrecondition
Error no_downgrade();               ///< FailedPrecondition
Error not_supported_for_learner();  ///< FailedPrecondition

}  // namespace truss::server::errors
