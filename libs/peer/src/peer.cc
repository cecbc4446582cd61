#include "peer.h"

#include <utility>

namespace truss::peer {
namespace {

/// Whether msgappv2 can carry the message without losing a field.
bool is_plain_append(const raft::Message& m) {
  return m.type == raft::MessageType::kApp && !m.reject && m.context.empty() && !m.has_snapshot;
}

}  // namespace

Peer::Peer(std::shared_ptr<Context> context, raft::NodeId id, std::vector<std::string> peer_urls)
    : context_(std::move(context)),
      id_(id),
      urls_(std::make_shared<PeerUrls>(std::move(peer_urls))),
      activity_(std::make_shared<Activity>(id, context_->logger)),
      messages_(std::make_shared<StreamWriter>(context_, id, StreamKind::kMessage, activity_)),
      appends_(std::make_shared<StreamWriter>(context_, id, StreamKind::kMsgApp, activity_)),
      pipeline_(std::make_shared<Pipeline>(context_, id, urls_, activity_)),
      readers_{std::make_shared<StreamReader>(context_, id, StreamKind::kMessage, urls_, activity_),
               std::make_shared<StreamReader>(context_, id, StreamKind::kMsgApp, urls_, activity_)},
      probers_{std::make_shared<Prober>(context_, id, "ROUND_TRIPPER_SNAPSHOT", *context_->requests,
                                        urls_, activity_),
               std::make_shared<Prober>(context_, id, "ROUND_TRIPPER_RAFT_MESSAGE",
                                        *context_->requests, urls_, activity_)} {}

void Peer::start() {
  for (const auto& reader : readers_) reader->start();
  for (const auto& prober : probers_) prober->start();
}

void Peer::stop() {
  stopped_ = true;
  for (const auto& reader : readers_) reader->stop();
  for (const auto& prober : probers_) prober->stop();
  messages_->stop();
  appends_->stop();
  pipeline_->stop();
  if (snapshot_) snapshot_->cancel();
}

void Peer::attach(StreamKind kind, net::HttpReply reply) {
  (kind == StreamKind::kMessage ? messages_ : appends_)->attach(std::move(reply));
  for (const auto& reader : readers_) reader->called();
}

bool Peer::push(raft::Message message) {
  if (message.type == raft::MessageType::kSnap) {  // only send_snapshot() brings its database along
    context_->report_snapshot(id_, false);
    return false;
  }
  if (is_plain_append(message) && appends_->attached()) return appends_->push(std::move(message));
  if (messages_->attached()) return messages_->push(std::move(message));
  return pipeline_->push(std::move(message));
}

void Peer::flush() {
  messages_->flush();
  appends_->flush();
}

void Peer::send_snapshot(raft::Message message, std::unique_ptr<SnapshotSource> db) {
  const bool busy = snapshot_ && !snapshot_->over();
  if (stopped_ || busy) {
    // This comes first, so that no source is left when the canceled transfer is reported.
    context_->files->post([db = std::move(db)]() mutable { db.reset(); });
    // What this member sent in a former term would be ignored: raft asks again when it is gone.
    if (busy && message.term > snapshot_->term()) snapshot_->cancel();
    return context_->report_snapshot(id_, false);
  }
  snapshot_ = std::make_shared<SnapshotDelivery>(context_,
                                                 SnapshotDelivery::Receiver{id_, urls_, activity_},
                                                 std::move(message), std::move(db));
  snapshot_->start();
}

}  // namespace truss::peer
