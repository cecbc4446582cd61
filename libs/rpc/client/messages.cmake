# Generates the client's private copy of the messages that it uses, and lists the C++ files in `client_messages`.
include(${PROJECT_SOURCE_DIR}/libs/rpc/proto/private_messages.cmake)
set(messages KeyValue Event ResponseHeader RequestOp ResponseOp Compare Member DowngradeInfo
  WatchCreateRequest WatchCancelRequest WatchProgressRequest)
foreach(call Range Put DeleteRange Txn Compaction Watch LeaseGrant LeaseRevoke LeaseKeepAlive
    MemberAdd MemberRemove MemberList MemberPromote Status HashKV Defragment Authenticate)
  list(APPEND messages ${call}Request ${call}Response)
endforeach()
truss_private_messages(client_messages client MESSAGES ${messages})
