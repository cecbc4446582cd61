#include "peer_urls.h"

#include <algorithm>
#include <utility>

#include "truss/common/spelling.h"

/// A peer can have several URLs. PeerUrls uses one of them (`picked_`) until it fails, and then the
/// next. `confirmed_` is the URL at which the peer last proved its identity by accepting a stream.
namespace truss::peer {
namespace {

std::string base_url(std::string_view text) {
  std::string url = tidy_url(text);
  while (url.ends_with('/')) url.pop_back();
  return url;
}

}  // namespace

std::string PeerUrls::current() const {
  const std::lock_guard lock(mutex_);
  return urls_.empty() ? std::string() : urls_[picked_];
}

void PeerUrls::failed(const std::string& url) {
  const std::lock_guard lock(mutex_);
  if (!urls_.empty() && urls_[picked_] == url) picked_ = (picked_ + 1) % urls_.size();
}

void PeerUrls::confirm(const std::string& url) {
  const std::lock_guard lock(mutex_);
  confirmed_ = url;
}

/// Whether another server may be responding at `url`, because the peer was last confirmed at a
/// different URL that it still has.
bool PeerUrls::is_doubtful(const std::string& url) const {
  const std::lock_guard lock(mutex_);
  return url != confirmed_ && std::ranges::find(urls_, confirmed_) != urls_.end();
}

void PeerUrls::update(std::vector<std::string> urls) {
  for (std::string& url : urls) url = base_url(url);
  const std::lock_guard lock(mutex_);
  const auto kept = urls_.empty() ? urls.end() : std::ranges::find(urls, urls_[picked_]);
  picked_ = kept == urls.end() ? 0 : static_cast<std::size_t>(kept - urls.begin());
  urls_ = std::move(urls);
}

bool PeerUrls::has_alternative_to(std::string_view url) const {
  const std::lock_guard lock(mutex_);
  return urls_.size() > 1 && std::ranges::find(urls_, base_url(url)) != urls_.end();
}

void UrlDirectory::add(raft::NodeId peer, std::shared_ptr<PeerUrls> urls) {
  const std::lock_guard lock(mutex_);
  peers_[peer] = std::move(urls);
}

void UrlDirectory::remove(raft::NodeId peer) {
  const std::lock_guard lock(mutex_);
  peers_.erase(peer);
}

std::shared_ptr<PeerUrls> UrlDirectory::alternatives_to(std::string_view url) const {
  const std::lock_guard lock(mutex_);
  for (const auto& [peer, urls] : peers_) {
    if (urls->has_alternative_to(url)) return urls;
  }
  return nullptr;
}

}  // namespace truss::peer
