#pragma once

#include <compare>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "model_cluster.h"
#include "truss/net/channel.h"

/// Clients of the proxy that compare each response with what a member could have sent. They live on
/// the thread of the model cluster.
namespace truss::proxy::model {

/// A state of the store. Later states compare greater.
struct Position {
  std::uint64_t history = 0;
  std::int64_t revision = 0;

  auto operator<=>(const Position&) const = default;
};

/// What all clients share.
struct Observations {
  explicit Observations(Store& model) : store(model) {}

  /// Records that a client has received `header`, and returns the history that it belongs to.
  const History& see(const pb::ResponseHeader& header);
  /// Records the first failure.
  void check(bool holds, const char* rule, const google::protobuf::Message& response);

  Store& store;
  Position seen;  ///< the latest state that any client has seen
  std::string failure;
  int pending_calls = 0;
  std::size_t events = 0;  ///< received by all watches
};

/// Reads a key. A linearizable read must reflect the store at some moment during the call. A
/// serializable read must not be older than anything that a client has seen.
void read(Observations& all, net::Channel& proxy, const pb::RangeRequest& request,
          const std::string& token);
/// Writes a key, which must happen exactly once if the call succeeds. The value must be unique.
void put(Observations& all, net::Channel& proxy, const pb::PutRequest& request);
void revoke_lease(Observations& all, net::Channel& proxy);

/// One Watch stream. It may send requests without waiting for their responses.
class Watches final : public net::ClientStreamHandler {
 public:
  static std::shared_ptr<Watches> open(Observations& all, net::Channel& proxy, std::string token);
  Watches(Observations& all, std::string token) : all_(all), token_(std::move(token)) {}

  void create(const pb::WatchCreateRequest& request);
  /// Cancels one of the watches that have been created, which `choice` selects.
  void cancel(std::uint64_t choice);
  void request_progress();
  void close();
  bool ended() const { return ended_; }
  /// Whether every request has its response, and every watch has all of its events.
  bool up_to_date() const;
  /// Whether a member would respond to a progress request with a revision that is new to the
  /// client.
  bool lacks_progress() const;

  void on_message(SharedBytes message) override;
  void on_done(const Error& status, const net::Metadata&) override;

 private:
  struct Watch {
    pb::WatchCreateRequest request;
    Position requested;        ///< the state of the store when the client sent the request
    std::int64_t next = 0;     ///< first revision that the client has not received
    std::int64_t reached = 0;  ///< lowest revision that a progress notification may have
    bool compacted = false;    ///< the start revision was compacted before the request
    bool canceling = false;
    std::vector<mvccpb::Event> fragments{};
  };

  void created(const pb::WatchResponse& response);
  void receive_events(Watch& watch, const History& history, const pb::WatchResponse& response);
  void receive_progress(Watch& watch, const History& history, const pb::WatchResponse& response);

  Observations& all_;
  const std::string token_;
  net::ClientStream stream_;
  std::deque<Watch> requested_;
  std::map<std::int64_t, Watch> watches_;
  std::set<std::int64_t> unconfirmed_;  ///< watches that were compacted while being canceled
  std::int64_t next_id_ = 0;
  Position progress_;  ///< of the last notification for the whole stream
  bool uses_fragments_ = false;
  bool ended_ = false;
};

/// One LeaseKeepAlive stream. Each response must come from a renewal after its request, in order.
class Renewals final : public net::ClientStreamHandler {
 public:
  static std::shared_ptr<Renewals> open(Observations& all, net::Channel& proxy);
  explicit Renewals(Observations& all) : all_(all) {}

  void renew(std::int64_t lease);
  bool ended() const { return ended_; }
  bool up_to_date() const { return ended_ || requests_.empty(); }

  void on_message(SharedBytes message) override;
  void on_done(const Error& status, const net::Metadata&) override;

 private:
  struct Request {
    std::int64_t lease = 0;
    std::int64_t time = 0;
  };

  Observations& all_;
  net::ClientStream stream_;
  std::deque<Request> requests_;
  bool ended_ = false;
};

}  // namespace truss::proxy::model
