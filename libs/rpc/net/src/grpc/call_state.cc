#include "grpc/call_state.h"

#include "grpc/grpc_server_session.h"

namespace truss::net {

void HeaderStore::add(std::string_view name, std::string_view value) {
  bytes_.insert(bytes_.end(), name.begin(), name.end());
  entries_.push_back({static_cast<std::uint32_t>(name.size()),
                      static_cast<std::uint32_t>(bytes_.size()),
                      static_cast<std::uint32_t>(value.size())});
  bytes_.insert(bytes_.end(), value.begin(), value.end());
}

std::optional<std::string_view> HeaderStore::find(std::string_view name) const {
  for (const Entry& e : entries_) {
    if (name_of(e) == name) return value_of(e);
  }
  return std::nullopt;
}

std::vector<std::string_view> HeaderStore::find_all(std::string_view name) const {
  std::vector<std::string_view> out;
  for (const Entry& e : entries_) {
    if (name_of(e) == name) out.push_back(value_of(e));
  }
  return out;
}

void CallState::run(Command& command) {
  if (session != nullptr) session->apply(*this, command);
}

void CallState::push(CommandKind kind, SharedBytes bytes, std::unique_ptr<CommandExtra> extra) {
  mailbox->push({shared_from_this(), std::move(bytes), std::move(extra), kind});
}

std::string_view CallContext::metadata(std::string_view name) const {
  return state_->headers.find(name).value_or(std::string_view());
}

bool CallContext::has_metadata(std::string_view name) const {
  return state_->headers.find(name).has_value();
}

std::vector<std::string_view> CallContext::all_metadata(std::string_view name) const {
  return state_->headers.find_all(name);
}

std::string_view CallContext::path() const { return state_->path(); }
std::string_view CallContext::peer() const { return state_->remote->address; }
std::optional<std::string_view> CallContext::common_name() const {
  return state_->remote->common_name;
}
std::string_view CallContext::certificate_name() const { return state_->remote->certificate_name; }
bool CallContext::opens_connection() const { return state_->opens_connection; }
std::optional<MonoTime> CallContext::deadline() const { return state_->deadline; }

bool CallContext::cancelled() const { return state_->cancelled.load(std::memory_order_relaxed); }

std::shared_ptr<const std::atomic<bool>> CallContext::cancelled_flag() const {
  return {state_, &state_->cancelled};
}

void CallContext::on_cancel(absl::AnyInvocable<void()> cancel) const {
  state_->on_cancel = std::move(cancel);
}

UnaryReply& UnaryReply::operator=(UnaryReply&& other) noexcept {
  if (this != &other) {
    UnaryReply dropped;
    std::swap(dropped.state_, state_);
    std::swap(state_, other.state_);
  }
  return *this;
}

UnaryReply::~UnaryReply() {
  if (state_ != nullptr && !state_->finished.load())
    finish(fail(Code::kUnknown, "the handler ended the call without a response"));
}

void UnaryReply::finish(Result<SharedBytes> response) { finish(std::move(response), {}); }

void UnaryReply::finish(Result<SharedBytes> response, Metadata trailers) {
  if (state_ == nullptr || state_->finished.exchange(true)) return;
  std::unique_ptr<CommandExtra> extra;
  if (!response || !trailers.empty()) {
    extra = std::make_unique<CommandExtra>();
    if (!response) extra->status = std::move(response).error();
    extra->fields = std::move(trailers);
  }
  state_->push(CommandKind::kFinish, response ? *std::move(response) : SharedBytes(),
               std::move(extra));
}

std::size_t CallState::announce(std::size_t size) {
  if (finished.load(std::memory_order_relaxed) || cancelled.load(std::memory_order_relaxed)) {
    return 0;
  }
  const std::size_t now = queued.fetch_add(size) + size;
  // Set before the message can be written, so that its writing sees the flag and tells the sender.
  if (now >= high_water_bytes) above_high.store(true);
  return now;
}

std::size_t ServerStream::send(SharedBytes message) {
  const std::size_t queued = state_->announce(message.size() + GrpcDeframer::kPrefixBytes);
  if (queued > 0) state_->push(CommandKind::kSend, std::move(message), nullptr);
  return queued;
}

std::size_t ServerStream::send(MessageSeries messages) {
  const std::size_t queued = state_->announce(GrpcOutBody::framed_bytes(messages));
  if (queued == 0) return 0;
  auto extra = std::make_unique<CommandExtra>();
  extra->messages = std::move(messages);
  state_->push(CommandKind::kSend, SharedBytes(), std::move(extra));
  return queued;
}

std::size_t ServerStream::queued_bytes() const { return state_->queued.load(); }

void ServerStream::finish(Error status, Metadata trailers) {
  if (state_->finished.exchange(true)) return;
  auto extra = std::make_unique<CommandExtra>();
  extra->status = std::move(status);
  extra->fields = std::move(trailers);
  state_->push(CommandKind::kFinish, SharedBytes(), std::move(extra));
}

void ServerStream::pause_receiving(bool paused) {
  state_->paused.store(paused);
  if (!paused) state_->push(CommandKind::kResume, SharedBytes(), nullptr);
}

bool ServerStream::cancelled() const { return state_->cancelled.load(std::memory_order_relaxed); }

}  // namespace truss::net
