#include "api_server.h"

#include "truss/common/coding.h"

namespace truss::million {

void ApiServer::watch() {
  stream_ = connection_.channel().open("/etcdserverpb.Watch/Watch", shared_from_this());
  stream_.send(watch_of_leases(revision_ + 1));
}

void ApiServer::on_message(SharedBytes message) {
  constexpr std::uint32_t kEvents = 11;
  for (PbReader in(message.view()); in.next();) {
    if (in.field() != kEvents) continue;
    const ByteView kv = bytes_at(in.bytes(), 2);
    std::uint64_t& known = cache_.at(node_of(kv));
    if (revision_of(bytes_at(in.bytes(), 3)) != known) ++gaps_;
    known = revision_ = revision_of(kv);
  }
}

void ApiServer::on_done(const Error&, const net::Metadata&) {
  connection_.failed(connection_.channel());
  thread_.post_at(clock_.now() + std::chrono::milliseconds(100), [this] { watch(); });
}

}  // namespace truss::million
