#include "stream_reader.h"

#include <algorithm>
#include <cerrno>

#include "repairing_reason.h"
#include "truss/peer/request_header.h"
#include "truss/peer/text.h"

namespace truss::peer {
namespace {

constexpr std::size_t kMaxReasonBytes = 1024;
constexpr const char* kEstablished = "established";
/// Two that dial each other and fail must not do it without a pause.
constexpr auto kCallBackInterval = std::chrono::milliseconds(10);
/// After a stream has ended, this many failed dials are repeated after kCallBackInterval.
constexpr int kQuickDials = 3;
/// A peer that repairs its data directory can take minutes, and it dials this member when it
/// starts.
constexpr int kIntervalsDuringRepair = 20;

const char* reader_kind(StreamKind kind) {
  return kind == StreamKind::kMessage ? "stream Message" : "stream MsgApp v2";
}

}  // namespace

/// One connection: from the dial to its end.
class StreamReader::Stream final : public net::HttpResponseHandler {
 public:
  Stream(const std::shared_ptr<StreamReader>& reader, std::string url)
      : url_(std::move(url)), reader_(reader) {
    const Options& options = reader->context_->options;
    if (reader->kind_ == StreamKind::kMessage) {
      codec_.emplace<MessageStreamReader>(options.max_message_bytes);
    } else {
      codec_.emplace<MsgAppReader>(reader->peer_, reader->context_->identity.self,
                                   options.max_message_bytes);
    }
  }

  void open(net::HttpClient& client, net::HttpCall call, std::shared_ptr<Stream> self) {
    exchange_ = client.open(std::move(call), std::move(self));
  }
  void cancel() { exchange_.cancel(); }

  void on_head(net::HttpResponse head) override {
    const auto reader = reader_.lock();
    if (!reader) return;
    status_ = head.status;
    const bool meant = status_ == 200 || status_ == 410;  // of others the text says more
    if (meant && check_remote_version(head.header("x-server-version"),
                                      reader->context_->identity) != RemoteVersion::kFine) {
      failed_with_ = "unsupported stream type";
      exchange_.cancel();
    } else if (status_ == 200) {
      established(*reader);
    }
  }

  void on_body(ByteView piece) override {
    const auto reader = reader_.lock();
    if (!reader || reader->stopped_ || !failed_with_.empty()) return;
    if (status_ != 200) {
      reason_.append(piece.substr(0, kMaxReasonBytes - std::min(reason_.size(), kMaxReasonBytes)));
      return;
    }
    LinkCounts& counts = reader->activity_->counts();
    count(counts.received_bytes, piece.size());
    const Result<> read = std::visit(
        [&](auto& codec) -> Result<> {
          if constexpr (std::is_same_v<decltype(codec), std::monostate&>) {
            return {};
          } else {
            return codec.receive(piece, messages_);
          }
        },
        codec_);
    // A failed POST may have marked the peer inactive; a message proves it alive.
    if (!messages_.empty()) reader->activity_->works(reader->context_->now());
    reader->context_->deliver(messages_);
    if (read) return;
    failed_with_ = read.error().message;
    count(counts.received_failures);
    exchange_.cancel();
  }

  void on_end(Result<void> how) override {
    const auto reader = reader_.lock();
    if (!reader) return;
    if (!failed_with_.empty()) how = fail(Code::kInternal, failed_with_);
    reader->ended(*this, how);
  }

  const std::string& url() const { return url_; }
  int status() const { return status_; }
  bool was_established() const { return established_; }
  std::string_view reason() const {
    return reason_.ends_with('\n') ? std::string_view(reason_).substr(0, reason_.size() - 1)
                                   : reason_;
  }

 private:
  void established(StreamReader& reader) {
    established_ = true;
    reader.urls_->confirm(url_);
    reader.activity_->stream_opened();
    reader.activity_->works(reader.context_->now());
    reader.log_change(kEstablished, LogLevel::kInfo);
  }

  const std::string url_;
  std::weak_ptr<StreamReader> reader_;
  net::HttpExchange exchange_;
  std::variant<std::monostate, MessageStreamReader, MsgAppReader> codec_;
  std::vector<raft::Message> messages_;
  int status_ = 0;
  bool established_ = false;
  std::string reason_;
  std::string failed_with_;
};

StreamReader::StreamReader(std::shared_ptr<Context> context, raft::NodeId peer, StreamKind kind,
                           std::shared_ptr<PeerUrls> urls, std::shared_ptr<Activity> activity)
    : context_(std::move(context)),
      peer_(peer),
      kind_(kind),
      urls_(std::move(urls)),
      activity_(std::move(activity)) {}

void StreamReader::stop() {
  stopped_ = true;
  if (stream_) stream_->cancel();
  stream_.reset();
}

net::HttpCall StreamReader::call(const std::string& url) const {
  net::HttpCall call;
  const Identity& who = context_->identity;
  call.url = url + "/raft/stream/" + (kind_ == StreamKind::kMessage ? "message/" : "msgapp/") +
             id_text(who.self.value());
  call.headers = raft_headers(who, peer_);
  call.times.connect = context_->options.dial_timeout;
  call.times.read = context_->options.read_timeout;
  call.times.write = context_->options.write_timeout;
  return call;
}

void StreamReader::dial() {
  if (stopped_ || context_->stopped) return;
  last_dial_ = context_->now();
  called_ = false;
  count(context_->dials);
  const std::string url = urls_->current();
  stream_ = std::make_shared<Stream>(shared_from_this(), url);
  stream_->open(*context_->streams, call(url), stream_);
}

void StreamReader::called() {
  called_ = true;
  if (!stream_) dial_later();
}

void StreamReader::dial_later(int intervals) {
  const Duration interval = intervals * context_->options.dial_interval;
  next_dial_ =
      std::max(context_->now(),
               last_dial_ + (called_ ? std::min<Duration>(interval, kCallBackInterval) : interval));
  context_->thread.post_at(next_dial_, [weak = weak_from_this(), when = next_dial_] {
    const auto self = weak.lock();
    if (self && !self->stream_ && self->next_dial_ == when) self->dial();
  });
}

void StreamReader::ended(Stream& stream, const Result<void>& how) {
  if (stopped_ || stream_.get() != &stream) return;
  look_for_crash(stream, how);
  if (stream.status() != 0 && stream.status() != 200 && how) {
    urls_->failed(stream.url());
    refused(stream.status(), stream.reason());
  } else if (!how) {
    // An established stream counts against its URL only if it has fallen silent.
    if (stream.status() != 200 || how.error().code == Code::kDeadlineExceeded)
      urls_->failed(stream.url());
    activity_->failed(reader_kind(kind_), how.error().message);
    const int sys_errno = how.error().sys_errno;
    const bool is_down = sys_errno == ECONNREFUSED || sys_errno == ECONNRESET ||
                         sys_errno == EPIPE || how.error().code == Code::kDeadlineExceeded;
    const std::string what = stream.was_established() ? "lost: " : "unreachable: ";
    log_change(what + how.error().message, is_down ? level_while_down() : LogLevel::kWarn);
  } else {
    log_change("closed by the peer", LogLevel::kInfo);  // A crash does not end a stream cleanly.
  }
  const bool repairs = stream.status() == 503 && stream.reason() == kRepairingReason;
  stream_.reset();
  if (!stopped_) dial_later(repairs ? kIntervalsDuringRepair : 1);
}

/// The kernel closes the sockets of a crashed process one by one, so the first dial can fail while
/// another stream still looks open. The first few dials therefore follow each other quickly.
void StreamReader::look_for_crash(const Stream& stream, const Result<void>& how) {
  if (stream.was_established()) {
    activity_->stream_closed();
    quick_dials_ = kQuickDials;
    return;
  }
  const bool turned_away =
      stream.status() == 0 && !how && how.error().code != Code::kDeadlineExceeded;
  if (turned_away && !activity_->has_streams()) context_->report_down(peer_);
  if (turned_away && quick_dials_ > 0) called_ = true;
  if (quick_dials_ > 0) --quick_dials_;
}

void StreamReader::refused(int status, std::string_view body) {
  std::string why =
      "the peer returned HTTP status " + std::to_string(status) + ": " + std::string(body);
  if (status == 404) why = "peer failed to find local node";
  if (status == 410) why = "the member has been permanently removed from the cluster";
  activity_->failed(reader_kind(kind_), why);
  LogLevel level = status == 503 && body != kRepairingReason ? level_while_down() : LogLevel::kWarn;
  if (status == 410) level = LogLevel::kDebug;  // The member logs its removal once for all peers.
  log_change("refused: " + why, level);
  if (status == 410) context_->report_removed();
}

/// A peer that has not started yet is normal, and the prober warns if it stays away.
LogLevel StreamReader::level_while_down() const {
  if (last_log_ == kEstablished) return LogLevel::kWarn;
  return last_log_.empty() ? LogLevel::kInfo : LogLevel::kDebug;
}

/// Dials repeat ten times a second: only what is new goes to the log. A peer's two streams share
/// their fate, so one of them is logged at the debug level.
void StreamReader::log_change(std::string what, LogLevel level) {
  if (what == last_log_) return;
  const std::string id = id_text(peer_.value());
  std::vector<LogField> fields = {{"stream-reader-type", std::string_view(reader_kind(kind_))},
                                  {"remote-peer-id", id},
                                  {"state", what}};
  if (last_log_ == kEstablished) {
    fields.push_back(
        {"etcd-message", std::string_view("lost TCP streaming connection with remote peer")});
  }
  if (const LogLevel chosen = kind_ == StreamKind::kMessage ? level : LogLevel::kDebug;
      context_->logger.enabled(chosen)) {
    context_->logger.write(chosen, "stream from remote peer", fields, LogCaller::here());
  }
  last_log_ = std::move(what);
}

}  // namespace truss::peer
