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

namespace truss::net {

/// The usual value of ConnectionHooks::handshake_timeout. etcd allows it for the whole handshake.
inline constexpr Duration kTlsHandshakeTimeout = std::chrono::seconds(10);

/// What a connection needs from whoever accepted or opened it.
struct ConnectionHooks {
  /// Chooses the protocol by the first bytes. Null with `decided` false: needs more bytes; with
  /// `decided` true: nothing we speak, close.
  struct Choice {
    bool decided = false;
    std::unique_ptr<Session> session;
  };
  std::function<Choice(ByteView start, const ByteStream& stream, SessionOwner& owner)> choose;
  /// Asked when bytes can pass, before the first of them: whether the other end is welcome. Null:
  /// it is. Calls `done` once, from any thread, with nothing or why not.
  std::function<void(const ByteStream& stream, std::function<void(std::string trouble)> done)>
      admit;
  /// Runs one step of the TLS handshake on another thread. Null: the event loop runs it.
  std::function<void(Task step)> run_handshake;
  /// Where the connection waits when it has used up its share of a turn. Null: it continues as soon
  /// as its socket is ready.
  std::shared_ptr<BusyConnections> busy;
  /// The other end is turned away, or leaves, before bytes can pass.
  std::function<void(const Rejection& why)> refused;
  /// The last call: the socket is closed.
  std::function<void()> closed;
  /// Until the first bytes for `choose`; and for TLS's handshake, unless that has its own time.
  Duration first_byte_timeout = std::chrono::seconds(120);
  /// The longest silence of the other end during a handshake that uses `run_handshake`. The whole
  /// handshake may take three times as long.
  std::optional<Duration> handshake_timeout = std::nullopt;
};

/// One socket and the session on it: reads and writes a bounded share in each turn, and closes
/// politely.
///
/// Lives on: one net thread. Its owner keeps it until it is closed.
class Connection final : public Flushable,
                         public SessionOwner,
                         public std::enable_shared_from_this<Connection> {
 public:
  /// `stream` carries the bytes of `socket`.
  Connection(IoThread::Impl& thread, SocketPtr socket, std::unique_ptr<ByteStream> stream);
  /// One that is still being dialled: its session queues output and keeps its times until attach().
  explicit Connection(IoThread::Impl& thread);

  /// Takes the socket that was dialled, as the first constructor does. Not after close().
  void attach(SocketPtr socket, std::unique_ptr<ByteStream> stream);

  /// Before start().
  void set_hooks(ConnectionHooks hooks) { hooks_ = std::move(hooks); }
  /// Starts reading. `session` null: hooks.choose picks it.
  void start(std::unique_ptr<Session> session);
  void begin_shutdown();
  /// See Session::finish_shutdown(). From now on, the connection does not wait for the peer's end.
  void finish_shutdown(const DrainPolicy& open_ended);
  /// Passes `drain_policy` to the session, now or when the session has been chosen.
  void set_drain_policy(std::shared_ptr<const DrainPolicy> drain_policy);
  /// Closes at once; every call ends with `why`.
  void close(const Error& why);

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
  void ask_for_admission();
  void admitted(const std::string& trouble);
  void turn_away(const Rejection& rejection, const Error& why);
  Error broken(const IoOutcome& how) const;
  void wait_readable();
  void wait_writable();
  void socket_readable();
  void socket_writable();
  void on_readable();
  void read_socket();
  ByteView take_share(ByteView bytes);
  void take_backlog();
  void yield_turn();
  void resume_turn();
  bool may_read() const;
  void write_output();
  void take(ByteView bytes);
  void take_end();
  void choose();
  bool wants_input() const { return session_ == nullptr || session_->wants_input(); }
  bool write_some(ByteView bytes, std::size_t& taken);
  bool write_held();
  bool write_pending();
  void await_room();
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
  std::optional<MonoTime> armed_for_;
  std::optional<MonoTime> own_deadline_;  ///< for the first bytes, or for the polite end
  std::optional<MonoTime> write_deadline_;
  MonoTime started_;
  TimerId timer_ = TimerId::kNone;
  bool open_ = false;           ///< bytes can pass
  bool asking_ = false;         ///< whether the other end may come in
  bool handshake_due_ = false;  ///< the socket has had an event since the last step began
  bool handshaking_ = false;    ///< another thread uses `stream_` and `socket_`
  std::atomic<bool> handshake_abandoned_ = false;
  bool waits_for_turn_ = false;  ///< it is among the busy connections
  bool output_waits_ = false;    ///< ... because it has written its share
  bool input_waits_ = false;     ///< ... because it has read its share
  bool has_waited_ = false;      ///< its output has just got a turn
  bool reading_ = false;
  bool writing_ = false;
  bool dirty_ = false;
  bool failed_ = false;     ///< the session can't go on: close after the output
  bool lingering_ = false;  ///< our end is sent; waiting for the peer's
  bool delivers_ = false;   ///< it lingers until the peer has acknowledged all output
  bool stopping_ = false;   ///< finish_shutdown() was called
  bool peer_ended_ = false;
  bool closed_ = false;
};

}  // namespace truss::net
