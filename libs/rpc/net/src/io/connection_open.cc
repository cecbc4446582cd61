#include <algorithm>
#include <utility>

#include "io/connection.h"
#include "truss/net/io_thread.h"

/// The part of Connection that runs the TLS handshake and authorizes the peer.
namespace truss::net {
namespace {

constexpr int kTimeoutsPerHandshake = 3;  // limits a whole handshake, in handshake timeouts

}  // namespace

/// Advances the handshake and the authorization. Returns whether the connection is open.
bool Connection::open_stream() {
  if (open_) return true;
  if (asking_ || stream_ == nullptr) {
    update_timer();
    return false;
  }
  if (!hooks_.run_handshake) return after_open(stream_->open());
  if (session_ != nullptr && session_->finished()) {
    close({Code::kCanceled, "connection closed"});
    return false;
  }
  update_timer();
  if (!handshaking_ && std::exchange(handshake_due_, false)) start_handshake_step();
  return false;
}

/// Waiting for a handshake step does not count as silence of the peer. A handshake that timed out
/// for lack of CPU would only be started again, at the same cost.
void Connection::renew_handshake_deadline() {
  if (!hooks_.handshake_timeout) return;
  const Duration timeout = *hooks_.handshake_timeout;
  const MonoTime limit = started_ + kTimeoutsPerHandshake * timeout;
  own_deadline_ = handshaking_ ? limit : std::min(limit, thread_.clock().now() + timeout);
}

void Connection::start_handshake_step() {
  handshaking_ = true;
  renew_handshake_deadline();
  hooks_.run_handshake([self = shared_from_this(), thread = thread_.shared_from_this()]() mutable {
    const IoOutcome how = self->handshake_abandoned_ ? IoOutcome{} : self->stream_->open();
    thread->post([connection = std::move(self), how] { connection->end_handshake_step(how); });
  });
}

void Connection::end_handshake_step(const IoOutcome& how) {
  handshaking_ = false;
  if (closed_) return;
  renew_handshake_deadline();
  if (how.kind == IoOutcome::Kind::kDone) hooks_.run_handshake = nullptr;
  if (after_open(how) || handshake_due_) session_changed();
}

/// Handles the result of ByteStream::open(). Returns whether the connection is now open.
bool Connection::after_open(const IoOutcome& how) {
  if (how.kind == IoOutcome::Kind::kDone) return opened();
  if (how.kind != IoOutcome::Kind::kWouldBlock) {
    turn_away(stream_->rejection(), broken(how));
  } else if (session_ != nullptr && session_->finished()) {
    close({Code::kCanceled, "connection closed"});
  } else {
    update_timer();
    how.needs_room ? wait_writable() : wait_readable();
  }
  return false;
}

bool Connection::opened() {
  if (hooks_.admit) {
    request_admission();
    return false;
  }
  open_ = true;
  if (stream_->secure()) close_when_revoked();
  own_deadline_.reset();
  if (session_ == nullptr) own_deadline_ = thread_.clock().now() + hooks_.first_byte_timeout;
  return true;
}

void Connection::close_when_revoked() {
  stream_->on_revoked([weak = weak_from_this(), thread = loop_owner_](const Rejection& why) {
    thread->post([weak, why] {
      const auto self = weak.lock();
      if (self != nullptr && !self->closed_) self->turn_away(why, {Code::kCanceled, why.detail});
    });
  });
}

void Connection::request_admission() {
  asking_ = true;
  hooks_.admit(*stream_, [weak = weak_from_this(),
                          thread = thread_.shared_from_this()](const std::string& trouble) {
    thread->post([weak, trouble] {
      if (const auto self = weak.lock()) self->admitted(trouble);
    });
  });
}

void Connection::admitted(const std::string& trouble) {
  if (closed_) return;
  asking_ = false;
  hooks_.admit = nullptr;
  if (!trouble.empty()) {
    Rejection rejection = stream_->rejection();
    rejection.error = trouble;
    return turn_away(rejection, {Code::kCanceled, trouble});
  }
  session_changed();
}

void Connection::turn_away(const Rejection& rejection, const Error& why) {
  if (hooks_.refused) hooks_.refused(rejection);
  close(why);
}

}  // namespace truss::net
