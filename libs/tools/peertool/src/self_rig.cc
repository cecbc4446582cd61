// The local benchmark: two LinkEnds in this process, connected over loopback. They share a clock,
// so latencies are one way.
#include "drive.h"
#include "link_rig.h"
#include "numbers.h"

namespace truss::peertool {
namespace {

constexpr raft::NodeId kDriver{1};
constexpr raft::NodeId kSink{2};

class SelfRig final : public LinkRig {
 public:
  SelfRig(Runtime& runtime, const RigOptions& options)
      : LinkRig(runtime, transport_options(options)),
        options_(options),
        sink_(runtime, transport_options(options),
              {[this](const raft::Message& message) { sink_received(message); }}) {}

  ~SelfRig() override {
    sink_.stop();
    end_.stop();
  }

  Result<> start() {
    const net::TlsProvider tls = transport_options(options_).tls;
    TRUSS_ASSIGN(const std::string own_url, listen_on_loopback(end_, tls));
    TRUSS_ASSIGN(const std::string sink_url, listen_on_loopback(sink_, tls));
    end_.start(LinkEnd::identity(kDriver), &meter_);
    sink_.start(LinkEnd::identity(kSink), nullptr);
    connect(end_, kSink, sink_url);
    connect(sink_, kDriver, own_url);
    return wait_for_streams();
  }

  std::string subject() const override { return options_.tls ? "self by TLS" : "self"; }
  std::string measured() const override { return "one way"; }

  void send(Channel channel, std::uint64_t line, std::uint64_t index,
            std::size_t payload_bytes) override {
    end_.send(channel, number_of(line, index), payload_bytes);
  }

  void send_snapshot(std::uint64_t bytes, std::function<void(bool)> done) override {
    snapshot_done_ = std::move(done);
    end_.send(Channel::kSnapshot, 0, bytes);
  }

 private:
  /// Thread: the sink's.
  void sink_received(const raft::Message& message) {
    executor().post([this, number = LinkEnd::number(message), at = clock_.now()] {
      lines_.arrived(number, at);
    });
  }

  void connect(LinkEnd& from, raft::NodeId to, const std::string& url) const {
    const std::string target = options_.through ? options_.through(url) : url;
    on_executor(from.thread(), [&] { from.connect(to, {target}); });
  }

  Result<> wait_for_streams() {
    const MonoTime until = clock_.now() + std::chrono::seconds(10);
    while (!end_.has_streams()) {
      if (options_.go_on && !options_.go_on()) return fail(Code::kCanceled, "interrupted");
      if (clock_.now() > until) {
        return fail(
            Code::kUnavailable,
            "the streams to peerbench's own test server on loopback did not connect within 10 s");
      }
      pause(executor(), clock_, std::chrono::milliseconds(5));
    }
    return {};
  }

  const RigOptions options_;
  LinkEnd sink_;
};

}  // namespace

Result<std::unique_ptr<Rig>> make_self_rig(Runtime& runtime, const RigOptions& options) {
  auto rig = std::make_unique<SelfRig>(runtime, options);
  TRUSS_TRY(rig->start());
  return rig;
}

}  // namespace truss::peertool
