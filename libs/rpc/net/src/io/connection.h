#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "io/busy_connections.h"
#include "io/io_thread_impl.h"
#include "io/session.h"
#include "io/socket.h"
#include "memory/receive_buffers.h"
#include "truss/net/memory_account.h"

namespace truss::net {

/// The usual value of ConnectionHooks::handshake_timeout. etcd allows it for the whole handshake.
inline constexpr Duration kTlsHandshakeTimeout = std::chrono::seconds(10);

/// The callbacks and settings that a connection gets from the code that accepted or dialed it.
struct ConnectionHooks {
  /// The result of `choose`, which selects the protocol from the first bytes. If `decided` is
  /// false, more bytes are needed. A decision without a session means that the protocol is
  /// unsupported, and closes the connection.
  struct Choice {
    bool decided = false;
    std::unique_ptr<Session> session;
  };
  std::function<Choice(ByteView start, const ByteStream& stream, SessionOwner& owner)> choose;
  /// Authorizes the peer after the handshake, before any data passes. If unset, all peers are
  /// accepted. It must call `done` once, from any thread, with the reason for a rejection, or with
  /// an empty string to accept the peer.
  std::function<void(const ByteStream& stream, std::function<void(std::string trouble)> done)>
      admit;
  /// Runs one step of the TLS handshake on another thread. Null: the event loop runs it.
  std::function<void(Task step)> run_handshake;
  /// Where the connection waits when it has used up its share of a turn. Null: it continues as soon
  /// as its socket is ready.
  std::shared_ptr<BusyConnections> busy;
  /// Bounds the output that waits for the socket. Null: there is no memory limit.
  std::shared_ptr<MemoryAccount> memory;
  /// Null unless the socket's buffers count toward the limit of `memory`.
  std::shared_ptr<ReceiveBuffers> receive_buffers;
  /// Called if the peer is rejected or disconnects before the connection is open, or if its
  /// certificate is revoked later.
  std::function<void(const Rejection& why)> refused;
  /// Called last, when the socket is closed.
  std::function<void()> closed;
  /// The timeout for the bytes that `choose` needs. It also applies to the TLS handshake, unless
  /// `handshake_timeout` is set.
  Duration first_byte_timeout = std::chrono::seconds(120);
  /// The longest silence of the other end during a handshake that uses `run_handshake`. The whole
  /// handshake may take three times as long.
  std::optional<Duration> handshake_timeout = std::nullopt;
};

/// Moves bytes between one socket and its Session, which implements the protocol. In each turn
/// (iteration) of the event loop, it reads and writes only a bounded amount, called its share.
/// Every event calls session_changed(), and flush() then decides what to do next.
///
/// States, in order:
/// 1. Dialing (`stream_` is null): only a client has this state.
/// 2. Handshaking: ByteStream::open() runs, possibly in steps on another thread.
/// 3. Authorizing (`asking_`): the connection waits for ConnectionHooks::admit.
/// 4. Open (`open_`): a server chooses the session from the first bytes, and then data flows.
/// 5. Lingering (`lingering_`): the session has ended, and the socket is shut down for writing.
/// 6. Closed (`closed_`): an error or a timeout leads here from any state.
///
/// Executor: one event loop. The owner keeps the connection alive until it is closed.
class Connection final : public Flushable,
                         public SessionOwner,
                         public std::enable_shared_from_this<Connection> {
 public:
  /// `stream` carries the bytes of `socket`.
  Connection(IoThread::Impl& thread, SocketPtr socket, std::unique_ptr<ByteStream> stream);
  /// Creates a connection that is still being dialed. Its session can queue output, and its
  /// timeouts run, before attach().
  explicit Connection(IoThread::Impl& thread);

  /// Takes the dialed socket and its stream. Do not call it after close().
  void attach(SocketPtr socket, std::unique_ptr<ByteStream> stream);

  /// Call it before start().
  void set_hooks(ConnectionHooks hooks) { hooks_ = std::move(hooks); }
  /// Starts reading. If `session` is null, ConnectionHooks::choose selects the session.
  void start(std::unique_ptr<Session> session);
  void begin_shutdown();
  /// See Session::finish_shutdown(). From now on, the connection does not wait for the peer's end.
  void finish_shutdown(const DrainPolicy& open_ended);
  /// Passes `drain_policy` to the session, now or when the session has been chosen.
  void set_drain_policy(std::shared_ptr<const DrainPolicy> drain_policy);
  /// Closes the socket immediately. Every open call fails with `why`.
  void close(const Error& why);
  bool is_closed() const { return closed_; }
  /// A connection is silent until its protocol is known, and busy while a short request runs.
  enum class Activity : std::uint8_t { kSilent, kIdle, kBusy };
  Activity activity() const {
    if (session_ == nullptr) return Activity::kSilent;
    return session_->has_short_request() ? Activity::kBusy : Activity::kIdle;
  }
  /// See Session::backlogs(). Each Backlog::drop is set.
  std::vector<Backlog> backlogs();

  void session_changed() override;
  std::optional<InputEnd> input_end() override;
  void flush() override;

 private:
  bool open_stream();
  void start_handshake_step();
  void renew_handshake_deadline();
  void end_handshake_step(const IoOutcome& how);
  bool after_open(const IoOutcome& how);
  bool opened();
  void close_when_revoked();
  void request_admission();
  void admitted(const std::string& trouble);
  void turn_away(const Rejection& rejection, const Error& why);
  Error broken(const IoOutcome& how) const;
  void wait_readable();
  void wait_writable();
  void socket_readable();
  void socket_writable();
  void on_readable();
  bool is_input_delayed() const;
  bool wait_for_memory();
  void read_socket();
  void update_receive_buffer();
  ByteView take_share(ByteView bytes);
  void take_backlog();
  void yield_turn();
  void resume_turn();
  bool may_read() const;
  void write_output();
  void keep_pending(std::string& out, std::size_t taken);
  void take(ByteView bytes);
  void take_end();
  void choose();
  bool wants_input() const { return session_ == nullptr || session_->wants_input(); }
  bool socket_may_take_more();
  bool write_some(ByteView bytes, std::size_t& taken);
  bool write_held();
  bool write_pending();
  void await_capacity();
  void write_broke(const Error& why);
  void finish_politely();
  void linger();
  void update_timer();
  void arm(MonoTime when);
  void on_timer();

  IoThread::Impl& thread_;
  /// The socket needs its loop until it is destroyed.
  const std::shared_ptr<IoThread::Impl> loop_owner_ = thread_.shared_from_this();
  SocketPtr socket_;
  std::unique_ptr<ByteStream> stream_;
  ConnectionHooks hooks_;
  std::unique_ptr<Session> session_;
  std::shared_ptr<const DrainPolicy> drain_policy_;
  std::string start_;    ///< bytes before the protocol is known
  std::string pending_;  ///< output that the socket did not take yet, from pending_from_ on
  std::size_t pending_from_ = 0;
  std::string backlog_;  ///< input that the session has not taken yet, from backlog_from_ on
  std::size_t backlog_from_ = 0;
  std::size_t written_since_read_ = 0;
  std::size_t read_since_update_ = 0;     ///< see update_receive_buffer()
  std::size_t unsent_limit_ = SIZE_MAX;   ///< see socket_may_take_more()
  std::optional<MonoTime> armed_for_;     ///< when `timer_` expires
  std::optional<MonoTime> own_deadline_;  ///< for the handshake, the first bytes or the close
  std::optional<MonoTime> write_deadline_;
  MonoTime started_;
  MonoTime moved_at_;  ///< when the socket last took output; set only with a memory limit
  std::optional<MonoTime> input_due_;  ///< when input is read although memory is still short
  MonoTime input_delayed_at_;          ///< when input last had to wait for memory
  TimerId timer_ = TimerId::kNone;
  bool open_ = false;           ///< bytes can pass
  bool asking_ = false;         ///< waiting for ConnectionHooks::admit
  bool handshake_due_ = false;  ///< the socket has had an event since the last step began
  bool handshaking_ = false;    ///< a step on another thread uses `stream_` and `socket_`
  std::atomic<bool> handshake_abandoned_ = false;  ///< makes a queued step do nothing
  bool waits_for_turn_ = false;  ///< the connection is queued in ConnectionHooks::busy
  bool output_waits_ = false;    ///< it is queued because it has written its share
  bool input_waits_ = false;     ///< it is queued because it has read its share
  bool has_waited_ = false;      ///< it has just left that queue, and may write a full share
  bool reading_ = false;         ///< a wait for readability is pending
  bool writing_ = false;         ///< a wait for writability is pending
  bool dirty_ = false;           ///< a flush() is scheduled
  bool failed_ = false;          ///< the session rejected its input; close after the output
  bool lingering_ = false;       ///< our end is sent; waiting for the peer's
  bool delivers_ = false;        ///< it lingers until the peer has acknowledged all output
  bool stopping_ = false;        ///< finish_shutdown() was called
  bool peer_ended_ = false;      ///< the peer has closed its sending side
  bool closed_ = false;
};

}  // namespace truss::net
