#include "snapshots/received_database.h"

namespace truss::server {
namespace {

/// Indexes the key pages of a database while it arrives from the leader. block() returns the ranges
/// that must still be read later, and whole() stores the index when the file is complete.
class Watcher final : public snap::DbWatcher {
 public:
  Watcher(std::shared_ptr<ReceivedDatabase> received, std::shared_ptr<mvcc::ReceivedIndex> noted)
      : received_(std::move(received)), noted_(std::move(noted)) {}

  std::vector<Range> block(std::uint64_t offset, ByteView bytes) override {
    std::vector<Range> out;
    for (const auto& range : noted_->take(offset, bytes)) {
      out.push_back({range.offset, range.length});
    }
    return out;
  }
  void whole(const std::string& path) override { received_->keep(path, std::move(noted_)); }

 private:
  std::shared_ptr<ReceivedDatabase> received_;
  std::shared_ptr<mvcc::ReceivedIndex> noted_;
};

}  // namespace

std::shared_ptr<snap::DbWatcher> ReceivedDatabase::watch() {
  return std::make_shared<Watcher>(shared_from_this(), make_index());
}

}  // namespace truss::server
