#include "http/http_state.h"

#include <utility>

/// HttpState is the state of one HTTP request, shared by its handler and its connection. The
/// handler may run on any thread, so it push()es commands to the mailbox of the connection's event
/// loop. That loop passes them to the HttpCarrier, which is the HTTP/1.x connection or the HTTP/2
/// stream.
namespace truss::net {

void HttpCarrier::apply(HttpState& state, Command& command) {
  const bool response_open = owes_answer(state);
  switch (command.kind) {
    case CommandKind::kHttpSend:
      if (response_open) write_whole(state, *command.extra);
      break;
    case CommandKind::kHttpBegin:
      if (response_open) write_head(state, *command.extra);
      break;
    case CommandKind::kSend:
      if (response_open) write_chunk(state, std::move(command.bytes));
      break;
    case CommandKind::kHttpEnd:
      if (response_open) write_end(state, command.extra->fields);
      break;
    case CommandKind::kHttpAbort:
      if (response_open) abort();
      break;
    case CommandKind::kResume:
      resume_body();
      break;
    case CommandKind::kOnGone:
      state.gone = std::move(command.extra->callback);
      break;
    case CommandKind::kOnWritable:
      state.writable = std::move(command.extra->callback);
      break;
    default:
      break;
  }
  applied();
}

void HttpState::run(Command& command) {
  if (carrier != nullptr) {
    carrier->apply(*this, command);
  } else if (command.kind == CommandKind::kOnGone) {
    command.extra->callback();  // The exchange is already over, so report that immediately.
  }
}

void HttpState::push(CommandKind kind, SharedBytes bytes, std::unique_ptr<CommandExtra> extra) {
  mailbox->push({shared_from_this(), std::move(bytes), std::move(extra), kind});
}

/// Counts bytes that have left the queue, and calls `writable` when a full queue has drained.
void HttpState::wrote(std::size_t bytes, std::size_t low_water) {
  if (bytes == 0) return;
  const std::size_t left = queued.fetch_sub(bytes) - bytes;
  if (left >= low_water || !above_high.load()) return;
  if (above_high.exchange(false) && writable) writable();
}

/// Asks the handler to complete its response, for a shutdown or a drain. Returns false if the
/// handler has set no `interrupted` callback, so that the caller must cut the response off.
bool HttpState::interrupt(const Error& why) {
  if (const auto notify = std::exchange(interrupted, nullptr)) {
    was_interrupted = true;
    notify(why);
  }
  return was_interrupted;
}

/// Ends the exchange and drops the handler's callbacks. `gone` reports that the client has left.
void HttpState::close(bool client_left) {
  const std::shared_ptr<HttpState> self =
      shared_from_this();  // the callbacks may hold the last reference
  carrier = nullptr;
  closed.store(true);
  body = nullptr;
  stall = nullptr;
  interrupted = nullptr;
  writable = nullptr;
  const auto left = std::exchange(gone, nullptr);
  if (client_left && left) left();
}

}  // namespace truss::net
