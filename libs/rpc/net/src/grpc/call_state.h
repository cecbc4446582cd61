#pragma once

#include <absl/container/inlined_vector.h>

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "http/http2_exchange.h"
#include "http/service_table.h"
#include "io/mailbox.h"
#include "io/remote_end.h"
#include "truss/net/call.h"
#include "truss/net/grpc_frame.h"
#include "truss/net/http2_session.h"

namespace truss::net {

class GrpcServerSession;

/// Request headers of one call, packed into one piece of memory; a usual one lies in the call
/// itself.
class HeaderStore {
 public:
  void add(std::string_view name, std::string_view value);
  /// Frees the memory too.
  void clear() {
    bytes_.clear();
    entries_.clear();
  }
  /// First value, or nullopt.
  std::optional<std::string_view> find(std::string_view name) const;
  std::vector<std::string_view> find_all(std::string_view name) const;
  /// Calls visit(name, value) with each field, in wire order.
  template <class Visit>
  void for_each(Visit&& visit) const {
    for (const Entry& e : entries_) visit(name_of(e), value_of(e));
  }

 private:
  struct Entry {
    std::uint32_t name_size;
    std::uint32_t value_offset;
    std::uint32_t value_size;
  };
  std::string_view name_of(const Entry& e) const {
    return {bytes_.data() + e.value_offset - e.name_size, e.name_size};
  }
  std::string_view value_of(const Entry& e) const {
    return {bytes_.data() + e.value_offset, e.value_size};
  }
  absl::InlinedVector<char, 256> bytes_;
  absl::InlinedVector<Entry, 6> entries_;
};

/// What the server itself needs of the request header.
struct RequestHead {
  bool is_post = false;
  bool is_grpc = false;
  bool reset = false;          ///< has a field that grpc-go resets the stream for
  bool complete = false;       ///< what comes now are the client's trailers
  std::string verb;            ///< unless POST
  std::string content_type;    ///< unless `application/grpc`
  std::string encoding;        ///< grpc-encoding
  std::optional<Error> error;  ///< the first malformed field
  std::size_t list_bytes = 0;
};

/// An answer to the header alone. It waits a moment for the request's end: clients that still
/// write when it comes may never see it (curl).
struct Refusal {
  Error status;
  std::string_view http_status;  ///< a literal
  MonoTime waits_until;
};

/// One gRPC call: stream, context and reply handle in one allocation. A plain HTTP request begins
/// as one, until its header is in, and goes on in `web`.
///
/// Thread: `shared` from any thread; headers, path, remote end and deadline don't change once the
/// handler has the call; the rest lives on the net thread.
struct CallState final : Http2Stream, CommandTarget, std::enable_shared_from_this<CallState> {
  CallState(std::shared_ptr<Mailbox> box, std::shared_ptr<const RemoteEnd> remote_end,
            GrpcServerSession& owner, std::size_t max_message_bytes, std::size_t high_water)
      : mailbox(std::move(box)),
        remote(std::move(remote_end)),
        high_water_bytes(high_water),
        session(&owner),
        deframer(max_message_bytes) {}

  std::string_view path() const { return headers.find(":path").value_or(std::string_view()); }

  void run(Command& command) override;
  /// Queues a command of this call from any thread.
  void push(CommandKind kind, SharedBytes bytes, std::unique_ptr<CommandExtra> extra);
  /// Counts `size` > 0 bytes that are about to be sent; returns all that are queued then, or 0 if
  /// nobody wants them.
  std::size_t announce(std::size_t size);

  std::shared_ptr<Mailbox> mailbox;
  std::shared_ptr<const RemoteEnd> remote;
  std::size_t high_water_bytes;
  HeaderStore headers;  ///< `:path`, `:authority` and metadata
  std::optional<MonoTime> deadline;
  bool opens_connection = false;

  // Shared between threads.
  std::atomic<bool> cancelled{false};
  std::atomic<bool> finished{false};    ///< the handler has given its answer
  std::atomic<bool> above_high{false};  ///< the sender was told to pause
  std::atomic<bool> paused{false};      ///< the handler takes no messages for now
  std::atomic<std::size_t> queued{0};   ///< bytes sent by the handler and not yet written

  // Net thread only.
  GrpcServerSession* session;  ///< null once the stream is over
  std::shared_ptr<CallState> self;
  const Method* method = nullptr;
  std::shared_ptr<StreamHandler> handler;
  absl::AnyInvocable<void()> on_cancel;
  GrpcDeframer deframer;
  std::string held;                ///< bytes of a stream that are received but not delivered
  std::size_t held_from = 0;       ///< so many of them have been delivered since
  std::size_t request_memory = 0;  ///< what a unary request holds while its handler runs
  std::size_t charged_bytes = 0;   ///< what its waiting messages weigh on the connection's account
  std::size_t request_share = 0;   ///< of the RequestAccount
  MonoTime moved_at{};  ///< when the client last sent to it, or read from its unsent output
  RequestHead head;
  bool packs = false;       ///< the client packs its messages by gzip, and gets ours so
  bool dispatched = false;  ///< the handler has got a message
  bool headers_sent = false;
  bool answered = false;    ///< status is on its way; nothing more is read or sent
  bool unread = false;      ///< the client does not read its responses, so delivery has stopped
  bool resume_due = false;  ///< a command to go on with `held` is queued
  bool half_close_held = false;
  std::optional<Refusal> refusal;
  std::optional<Error> end_reason;           ///< for on_done if the stream dies; none: canceled
  std::unique_ptr<CommandExtra> end_status;  ///< null: OK without trailers
  std::unique_ptr<Http2Exchange> web;        ///< null: a gRPC call
};

/// Every stream of a server's session is a call.
inline CallState& call_of(Http2Stream& stream) { return static_cast<CallState&>(stream); }

/// Frees what has come of messages that will never be delivered.
inline void drop_messages(CallState& call) {
  if (call.deframer.mid_message()) call.deframer.clear();
  if (!call.held.empty()) std::string().swap(call.held);
  call.held_from = 0;
}

}  // namespace truss::net
