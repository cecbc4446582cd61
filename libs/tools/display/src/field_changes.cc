#include "field_changes.h"

#include <algorithm>
#include <map>
#include <set>
#include <span>

#include "kubernetes.h"
#include "truss/common/join.h"

// Compares two decoded objects recursively. Fields are matched by name. List items are matched by
// an identifying field if they have one, and otherwise by position. A change that may involve a
// Secret is reported without its values.
namespace truss::display {
namespace {

constexpr std::size_t kMaxChanges = 1000;
constexpr std::size_t kMaxPathBytes = 400;
constexpr std::size_t kShownValueBytes = 200;

std::string field_path(const std::string& parent, ByteView name) {
  name = name.substr(0, kMaxPathBytes);
  const bool plain = !name.empty() && name.find_first_of(".[] ") == ByteView::npos;
  return clipped(plain ? parent + (parent.empty() ? "" : ".") + printable(name)
                       : parent + "[" + truss::quoted(name) + "]",
                 kMaxPathBytes);
}

/// Whether the node may hold the contents of a Secret, such as kubectl's copy of an applied object.
bool is_embedded_secret(const Node& node) {
  if (node.name == "kubectl.kubernetes.io/last-applied-configuration") return true;
  return may_contain_secret(node.text) ||
         (node["kind"].text == "Secret" && (node["data"].exists() || node["stringData"].exists()));
}

bool has_embedded_secret(const Node& node) {
  return is_embedded_secret(node) || std::ranges::any_of(node.children, has_embedded_secret);
}

/// Returns the items of a list, or else the node itself as the only item. Without a descriptor, a
/// list with one item looks like a single value.
std::span<const Node> items_of(const Node& node) {
  return node.kind == Node::Kind::kList ? std::span(node.children) : std::span(&node, 1);
}

using NodeIndex = std::map<ByteView, const Node*>;

/// Returns nullopt unless the text in `field` identifies every item.
std::optional<NodeIndex> index_items(std::span<const Node> items, ByteView field) {
  NodeIndex out;
  for (const Node& item : items) {
    const Node& id = item[field];
    if (id.kind != Node::Kind::kText || is_embedded_secret(id) ||
        !out.emplace(id.text, &item).second)
      return std::nullopt;
  }
  return out;
}

std::vector<ByteView> common_order(std::span<const Node> items, ByteView field,
                                   const NodeIndex& other) {
  std::vector<ByteView> out;
  for (const Node& item : items) {
    if (other.contains(item[field].text)) out.emplace_back(item[field].text);
  }
  return out;
}

/// Collects the leaves of a set such as `{"f:spec":{"f:replicas":{}}}`.
void add_owned_paths(const Node& set, const std::string& path, std::set<std::string>& out) {
  if (set.children.empty() && !path.empty()) out.insert(path);
  for (const Node& child : set.children) {
    if (child.name == ".") continue;
    const bool is_field = child.name.starts_with("f:");
    add_owned_paths(child,
                    is_field ? field_path(path, ByteView(child.name).substr(2)) : path + "[]", out);
  }
}

std::map<ByteView, std::set<std::string>> owned_paths(const Node& managed_fields) {
  std::map<ByteView, std::set<std::string>> out;
  for (const Node& entry : managed_fields.children)
    add_owned_paths(entry["fieldsV1"], "", out[entry["manager"].text]);
  return out;
}

/// Describes the fields that each client has newly taken over, according to `managedFields`.
/// Kubernetes records those fields by name, so this note needs no descriptor.
std::string ownership_note(const Node& before, const Node& after) {
  auto earlier = owned_paths(before);
  std::vector<std::string> notes;
  for (const auto& [manager, paths] : owned_paths(after)) {
    std::vector<std::string> gained;
    std::ranges::set_difference(paths, earlier[manager], std::back_inserter(gained));
    if (!gained.empty())
      notes.push_back(printable(manager) + " now owns " + join_words(gained, ", "));
  }
  return clipped(join_words(notes, "; "), kMaxPathBytes);
}

class FieldComparison {
 public:
  explicit FieldComparison(bool secret) : secret_(secret) {}
  FieldChanges take() { return std::move(out_); }

  void compare(const Node& a, const Node& b, const std::string& path) {
    using enum Node::Kind;
    if (a.same_as(b)) return;
    const ByteView verb = !a.exists() ? "added" : !b.exists() ? "removed" : "changed";
    const bool objects = a.kind == kObject && b.kind == kObject;
    // Even in a Secret, the names of the top-level fields and of the metadata fields are shown.
    if (objects && (path.empty() || path == "metadata")) return fields(a, b, path);
    const auto hide = [&] { add({.path = path, .verb = verb, .note = "values hidden"}); };
    if (secret_ || is_embedded_secret(a) || is_embedded_secret(b)) return hide();
    if (path == "metadata.managedFields")
      return add({.path = path, .verb = verb, .note = ownership_note(a, b)});
    if (objects) return fields(a, b, path);
    // A field that is known only by its number may be a list although it has a single value.
    const bool numbered =
        !a.name.empty() && a.name.find_first_not_of("0123456789") == ByteView::npos;
    const bool lists = numbered && b.exists() ? a.kind == kList || b.kind == kList
                                              : a.kind == kList && b.kind == kList;
    if (lists) return items(items_of(a), items_of(b), path);
    if (has_embedded_secret(a) || has_embedded_secret(b)) return hide();
    add({path, verb, a, b});
  }

 private:
  void add(FieldChange change) {
    if (out_.list.size() < kMaxChanges) return out_.list.push_back(std::move(change));
    out_.note = "only the first " + std::to_string(kMaxChanges) + " changes are listed";
  }

  void match(const NodeIndex& a, const NodeIndex& b, const auto& path_of) {
    const Node absent;
    for (const auto& [name, node] : a)
      compare(*node, b.contains(name) ? *b.at(name) : absent, path_of(name));
    for (const auto& [name, node] : b) {
      if (!a.contains(name)) compare(absent, *node, path_of(name));
    }
  }

  void fields(const Node& a, const Node& b, const std::string& path) {
    const auto index = [](const Node& object) {
      NodeIndex out;
      for (const Node& child : object.children) out[child.name] = &child;
      return out;
    };
    match(index(a), index(b), [&](ByteView name) { return field_path(path, name); });
  }

  /// Matches the items by name if they have one, so that an insertion is a single change.
  void items(std::span<const Node> a, std::span<const Node> b, const std::string& path) {
    const auto item_path = [&](ByteView id) {
      return clipped(path + "[" + printable(id) + "]", kMaxPathBytes);
    };
    // "1" is the first field of a protobuf message without a descriptor.
    for (const ByteView field : {"name", "type", "1"}) {
      const auto in_a = index_items(a, field);
      const auto in_b = index_items(b, field);
      if (!in_a || !in_b) continue;
      if (common_order(a, field, *in_b) != common_order(b, field, *in_a)) add({path, "reordered"});
      return match(*in_a, *in_b, item_path);
    }
    // Otherwise skip the common end, and compare the remaining items by position.
    while (!a.empty() && !b.empty() && a.back().same_as(b.back())) {
      a = a.first(a.size() - 1);
      b = b.first(b.size() - 1);
    }
    const Node absent;
    for (std::size_t i = 0; i < std::max(a.size(), b.size()); ++i)
      compare(i < a.size() ? a[i] : absent, i < b.size() ? b[i] : absent,
              item_path(std::to_string(i)));
  }

  const bool secret_;
  FieldChanges out_;
};

/// Drops most of the common start of two long texts, so that their difference stays visible.
void skip_common_start(std::string& a, std::string& b) {
  constexpr std::size_t kContextBytes = 40;
  auto same = static_cast<std::size_t>(std::ranges::mismatch(a, b).in1 - a.begin());
  if (same < kShownValueBytes - kContextBytes) return;
  same -= kContextBytes;
  while ((a[same] & 0xC0) == 0x80) --same;  // Do not split a UTF-8 character.
  for (std::string* text : {&a, &b}) *text = std::string("...").append(*text, same);
}

}  // namespace

FieldChanges compare_fields(const Node& before, const Node& after, bool secret) {
  FieldComparison comparison(secret);
  comparison.compare(before, after, "");
  return comparison.take();
}

std::string change_text(const FieldChange& change) {
  std::string before = inline_text(change.before);
  std::string after = inline_text(change.after);
  skip_common_start(before, after);
  std::string out = change.path + ": ";
  if (!before.empty() && !after.empty())
    return out + clipped(before, kShownValueBytes) + " -> " + clipped(after, kShownValueBytes);
  out += change.verb;
  if (!before.empty() || !after.empty())
    out.append(" ").append(clipped(before + after, kShownValueBytes));
  return change.note.empty() ? out : out + " (" + change.note + ")";
}

}  // namespace truss::display
