#include "link_rig.h"

#include <utility>

#include "truss/net/self_signed.h"

namespace truss::peertool {
namespace {

net::TlsProvider loopback_tls() {
  static const auto context =
      net::TlsContext::make(
          net::self_signed({"127.0.0.1"}, 1),
          {.cert_file = "peerbench", .key_file = "peerbench", .skip_verify = true})
          .value();
  return net::always(context);
}

}  // namespace

LinkRig::LinkRig(Runtime& runtime, const peer::Options& options)
    : clock_(runtime.clock()),
      meter_(clock_),
      end_(runtime, options,
           {[this](const raft::Message& message) { receive_message(message); },
            [this](bool delivered) { snapshot_sent(delivered); },
            [this] { far_end_unreachable(); }}) {}

void LinkRig::receive_message(const raft::Message& message) {
  lines_.arrived(LinkEnd::number(message), clock_.now());
}

void LinkRig::snapshot_sent(bool delivered) {
  if (const auto done = std::exchange(snapshot_done_, nullptr)) done(delivered);
}

peer::Options transport_options(const RigOptions& options) {
  peer::Options out;
  out.snapshot_bytes_per_second = options.snapshot_bytes_per_second;
  if (options.tls) out.tls = loopback_tls();
  return out;
}

Result<std::string> listen_on_loopback(LinkEnd& end, const net::TlsProvider& tls) {
  TRUSS_ASSIGN(const std::string address, end.listen("127.0.0.1:0", tls));
  return (tls ? "https://" : "http://") + address;
}

}  // namespace truss::peertool
