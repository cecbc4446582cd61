#pragma once

#include <memory>
#include <string>

#include "activity.h"
#include "context.h"
#include "peer_urls.h"
#include "truss/peer/probe.h"

namespace truss::peer {

/// Asks one peer every few seconds whether it is there, over one of the two clients, and tells the
/// log what is wrong: at first after 5 s, then every 30 s, or 5 s while something is. An unhealthy
/// peer is logged once in five minutes. Nothing else depends on it.
///
/// Lives on: the transport's thread. *Source:* etcd rafthttp/probing_status.go.
class Prober final : public std::enable_shared_from_this<Prober> {
 public:
  Prober(std::shared_ptr<Context> context, raft::NodeId peer, const char* channel,
         net::HttpClient& client, std::shared_ptr<PeerUrls> urls,
         std::shared_ptr<Activity> activity);

  void start();
  void stop() { stopped_ = true; }
  const ProbeStatus& status() const { return status_; }

 private:
  void probe();
  void answered(MonoTime sent, const Result<net::HttpResponse>& answer);
  void note_round_trip(Duration round_trip);
  void watch();
  bool reports() const;
  void after(Duration delay, void (Prober::*what)());

  std::shared_ptr<Context> context_;
  const raft::NodeId peer_;
  const char* const channel_;
  net::HttpClient& client_;
  std::shared_ptr<PeerUrls> urls_;
  std::shared_ptr<Activity> activity_;
  ProbeStatus status_;
  bool slow_ = false;  ///< the log has reported the link as slow
  int contrary_ = 0;   ///< consecutive round trips that contradict `slow_`
  MonoTime next_unhealthy_line_;
  bool stopped_ = false;
};

}  // namespace truss::peer
