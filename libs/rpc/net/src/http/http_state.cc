#include "http/http_state.h"

#include <utility>

namespace truss::net {

void HttpCarrier::apply(HttpState& state, Command& command) {
  const bool owes = owes_answer(state);
  switch (command.kind) {
    case CommandKind::kHttpSend:
      if (owes) write_whole(state, *command.extra);
      break;
    case CommandKind::kHttpBegin:
      if (owes) write_head(state, *command.extra);
      break;
    case CommandKind::kSend:
      if (owes) write_chunk(state, std::move(command.bytes));
      break;
    case CommandKind::kHttpEnd:
      if (owes) write_end(state, command.extra->fields);
      break;
    case CommandKind::kHttpAbort:
      if (owes) abort();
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
    command.extra->callback();
  }
}

void HttpState::push(CommandKind kind, SharedBytes bytes, std::unique_ptr<CommandExtra> extra) {
  mailbox->push({shared_from_this(), std::move(bytes), std::move(extra), kind});
}

void HttpState::wrote(std::size_t bytes, std::size_t low_water) {
  if (bytes == 0) return;
  const std::size_t left = queued.fetch_sub(bytes) - bytes;
  if (left >= low_water || !above_high.load()) return;
  if (above_high.exchange(false) && writable) writable();
}

bool HttpState::interrupt(const Error& why) {
  if (const auto notify = std::exchange(interrupted, nullptr)) {
    was_interrupted = true;
    notify(why);
  }
  return was_interrupted;
}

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
