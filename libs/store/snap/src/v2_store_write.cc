#include <algorithm>
#include <functional>
#include <utility>

#include "truss/cluster/member_json.h"
#include "truss/common/format.h"
#include "truss/common/json_writer.h"
#include "truss/common/text.h"
#include "truss/snap/v2_store.h"

namespace truss::snap {
namespace {

constexpr int kHistoryCapacity = 1000;

/// Writes nodes of the tree with running indexes, as if each had been created by one v2 event.
class NodeWriter {
 public:
  explicit NodeWriter(JsonWriter& json) : json_(json) {}

  std::uint64_t last_index() const { return index_; }

  void file(const std::string& path, const std::string& value) {
    ++index_;
    head(path, index_, value);
    json_.null().end_object();
  }

  /// A directory; `children` writes each child by child() and a node.
  void directory(const std::string& path, const std::function<void()>& children) {
    head(path, index_, {});
    json_.begin_object();
    children();
    json_.end_object().end_object();
  }

  void child(const std::string& name) { json_.key(name); }

 private:
  void head(const std::string& path, std::uint64_t index, const std::string& value) {
    json_.begin_object()
        .field("Path", path)
        .field("CreatedIndex", index)
        .field("ModifiedIndex", index);
    json_.field("ExpireTime", "0001-01-01T00:00:00Z").field("Value", value).key("Children");
  }

  JsonWriter& json_;
  std::uint64_t index_ = 0;
};

void write_member(NodeWriter& w, const std::string& path, const cluster::Member& member) {
  w.directory(path, [&] {
    if (member.started() || !member.client_urls.empty()) {
      w.child("attributes");
      w.file(path + "/attributes", cluster::attributes_json(member.name, member.client_urls));
    }
    w.child("raftAttributes");
    w.file(path + "/raftAttributes", cluster::raft_attributes_json(member));
  });
}

/// Ids as the document names them, in the order of its sorted keys.
template <class T, class IdOf>
std::vector<std::pair<std::string, const T*>> by_name(const std::vector<T>& items, IdOf id_of) {
  std::vector<std::pair<std::string, const T*>> out;
  for (const T& item : items) out.emplace_back(hex_text(id_of(item).value()), &item);
  std::sort(out.begin(), out.end());
  return out;
}

void write_cluster(NodeWriter& w, const V2Membership& membership) {
  w.child("members");
  w.directory("/0/members", [&] {
    const auto id_of = [](const cluster::Member& member) { return member.id; };
    for (const auto& [name, member] : by_name(membership.members, id_of)) {
      w.child(name);
      write_member(w, "/0/members/" + name, *member);
    }
  });
  if (!membership.removed.empty()) {
    w.child("removed_members");
    w.directory("/0/removed_members", [&] {
      const auto id_of = [](raft::NodeId id) { return id; };
      for (const auto& [name, id] : by_name(membership.removed, id_of)) {
        w.child(name);
        w.file("/0/removed_members/" + name, {});
      }
    });
  }
  if (!membership.version.empty()) {
    w.child("version");
    w.file("/0/version", membership.version);
  }
}

/// An event history that holds nothing. 3.4 indexes `Events` by Capacity, so all must be there.
std::string empty_watcher_hub(std::uint64_t last_index) {
  return json_object([&](JsonWriter& json) {
    json.key("EventHistory").begin_object().key("Queue").begin_object().key("Events").begin_array();
    for (int i = 0; i < kHistoryCapacity; ++i) json.null();
    json.end_array().field("Size", 0).field("Front", 0).field("Back", 0);
    json.field("Capacity", kHistoryCapacity).end_object();
    json.field("StartIndex", last_index).field("LastIndex", last_index).end_object();
  });
}

constexpr const char* kNoStats =
    R"({"getsSuccess":0,"getsFail":0,"setsSuccess":0,"setsFail":0,"deleteSuccess":0,"deleteFail":0,)"
    R"("updateSuccess":0,"updateFail":0,"createSuccess":0,"createFail":0,)"
    R"("compareAndSwapSuccess":0,"compareAndSwapFail":0,"compareAndDeleteSuccess":0,)"
    R"("compareAndDeleteFail":0,"expireCount":0,"watchers":0})";

}  // namespace

std::string write_v2_store(const V2Membership& membership) {
  std::string out;
  JsonWriter json(out, JsonStyle::kGo);
  NodeWriter w(json.begin_object().key("Root"));
  w.directory("/", [&] {
    w.child("0");
    w.directory("/0", [&] { write_cluster(w, membership); });
    w.child("1");
    w.directory("/1", [] {});
  });
  json.key("WatcherHub").raw(empty_watcher_hub(w.last_index()));
  json.field("CurrentIndex", w.last_index()).key("Stats").raw(kNoStats);
  json.field("CurrentVersion", 2).end_object();
  return out;
}

}  // namespace truss::snap
