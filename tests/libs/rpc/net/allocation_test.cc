#include "grpc_session_support.h"
#include "truss/test_support/heap_count.h"

/// What a unary call costs the heap on the server's side, beside what its handler does.
using namespace truss;
using namespace truss::net;
using namespace truss::net::testing;
using test_support::heap_allocations;

namespace {

/// Carries out commands after the turn, as a net thread does, without an allocation.
class TurnMailbox final : public Mailbox {
 public:
  TurnMailbox() { queue_.reserve(4); }
  void push(Command command) override { queue_.push_back(std::move(command)); }
  void run_all() {
    for (Command& command : queue_) command.target->run(command);
    queue_.clear();
  }

 private:
  std::vector<Command> queue_;
};

class ServedCalls {
 public:
  explicit ServedCalls(std::vector<HeaderField> fields) : fields_(std::move(fields)) {
    table_.add_method(kEcho, {[this](const CallContext&, SharedBytes, UnaryReply reply) {
                                reply.finish(answer_);
                              },
                              nullptr});
  }
  ~ServedCalls() { session_.lost({Code::kCanceled, "test over"}); }

  /// Allocations of the server for one call.
  std::size_t call() {
    Answer& answer = client_.call(kEcho, framed("some request"), fields_);
    std::string bytes;
    client_.session.pull(bytes, 1u << 20);
    to_client_.clear();
    const std::size_t before = heap_allocations();
    REQUIRE(session_.receive(bytes));
    mailbox_->run_all();
    session_.pull(to_client_, 1u << 20);
    const std::size_t used = heap_allocations() - before;
    REQUIRE(client_.session.receive(to_client_));
    CHECK(answer.status() == "0 ");
    return used;
  }

 private:
  const std::vector<HeaderField> fields_;
  const SharedBytes answer_ = SharedBytes::copy(std::string(300, 'a'));
  ServerOptions options_;
  ServiceTable table_;
  ManualClock clock_;
  NoOwner owner_;
  std::shared_ptr<TurnMailbox> mailbox_ = std::make_shared<TurnMailbox>();
  RecordingClient client_;
  std::string to_client_ = std::string(1u << 20, ' ');
  GrpcServerSession session_{table_, options_, clock_, mailbox_, RemoteEnd{"1.2.3.4:5"}, owner_};
};

}  // namespace

TEST_CASE("a unary call takes two pieces of the heap: itself and its request") {
  // What etcd's Go client sends, and a token as long as its own.
  ServedCalls calls({{"user-agent", "grpc-go/1.26.0"},
                     {"hasleader", "true"},
                     {"client-api-version", "3.4"},
                     {"token", "uXzRfBkPhqMvLwTe.1234567"}});
  for (int i = 0; i < 100; ++i) calls.call();  // tables of header compression fill up
  std::size_t used = 0;
  for (int i = 0; i < 100; ++i) used += calls.call();
  CHECK(used == 200);
}
