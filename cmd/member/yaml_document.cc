#include "yaml_document.h"

#include <yaml.h>

#include <algorithm>
#include <utility>

#include "truss/common/check.h"

namespace truss::member {
namespace {

using YamlKind = YamlNode::Kind;
using ReplacementKind = YamlNode::Replacement::Kind;

/// A merge copies entries, so each of them counts towards the expanded size again.
constexpr std::size_t kMergedEntryBytes = 16;

std::string_view yaml_text(const yaml_char_t* text) {
  return text == nullptr ? "" : reinterpret_cast<const char*>(text);
}

/// Returns what to do about a syntax error that libyaml describes as `problem`.
std::string_view syntax_advice(std::string_view problem) {
  constexpr std::pair<std::string_view, std::string_view> kAdvice[] = {
      {"while scanning a quoted scalar", "close the quote that begins on this line"},
      {"escape character", "use single quotes around text that contains a backslash"},
      {"expected ':'", "write `key: value`, with an ASCII space after the colon"},
      {"cannot start any token", "indent with spaces, and quote text that begins with @, ` or %"},
      {"tab character", "indent with spaces"},
      {"alphabetic or numeric", "quote text that begins with * or &"},
      {"while parsing a flow", "check the commas and the closing bracket"}};
  for (const auto& [part, advice] : kAdvice) {
    if (problem.find(part) != std::string_view::npos) return advice;
  }
  return "check the indentation, colons and quotes up to this line, and look for no-break spaces";
}

/// The events of libyaml's parser, one at a time.
class YamlEvents {
 public:
  explicit YamlEvents(std::string_view bytes) : bytes_(bytes) {
    TRUSS_CHECK(yaml_parser_initialize(&parser_) == 1, "out of memory");
    const char* const data = bytes.empty() ? "" : bytes.data();  // libyaml rejects a null pointer.
    yaml_parser_set_input_string(&parser_, reinterpret_cast<const unsigned char*>(data),
                                 bytes.size());
  }
  YamlEvents(const YamlEvents&) = delete;
  YamlEvents& operator=(const YamlEvents&) = delete;
  ~YamlEvents() {
    yaml_event_delete(&event_);
    yaml_parser_delete(&parser_);
  }

  Result<> advance() {
    yaml_event_delete(&event_);
    if (yaml_parser_parse(&parser_, &event_) == 1) return {};
    TRUSS_CHECK(parser_.error != YAML_MEMORY_ERROR, "out of memory");
    return parser_.error == YAML_READER_ERROR ? encoding_error() : syntax_error();
  }

  const yaml_event_t& current() const { return event_; }
  std::size_t line() const { return event_.start_mark.line + 1; }

 private:
  /// libyaml reports only a byte offset for these errors.
  Unexpected encoding_error() const {
    const std::string_view before = bytes_.substr(0, parser_.problem_offset);
    const auto line_ends =
        std::max(std::ranges::count(before, '\n'), std::ranges::count(before, '\r'));
    return refused_at(static_cast<std::size_t>(line_ends) + 1,
                      std::string(parser_.problem) + "; save the file as UTF-8 text");
  }

  /// A scanner's error belongs to the line on which the unfinished token begins, because an open
  /// quote is noticed only at the end of the file. The same holds for an open bracket.
  Unexpected syntax_error() const {
    const std::string context = parser_.context == nullptr ? "" : parser_.context;
    const bool is_unfinished = context.starts_with("while parsing a flow") ||
                               context.ends_with("a quoted scalar") || context.ends_with("key");
    const yaml_mark_t& mark = is_unfinished ? parser_.context_mark : parser_.problem_mark;
    const std::string problem = parser_.problem + (context.empty() ? "" : " " + context);
    return refused_at(mark.line + 1, problem + "; " + std::string(syntax_advice(problem)));
  }

  std::string_view bytes_;
  yaml_parser_t parser_{};
  yaml_event_t event_{};
};

/// Builds the nodes. libyaml's own loader is not used, because it rejects a redefined anchor, which
/// etcd accepts, and has no limits.
class YamlBuilder {
 public:
  YamlBuilder(std::string_view bytes, std::deque<YamlNode>& nodes)
      : events_(bytes), nodes_(nodes) {}

  Result<> read_stream() {
    do {
      TRUSS_TRY(events_.advance());
      if (is(YAML_DOCUMENT_START_EVENT)) TRUSS_TRY(read_document());
    } while (!is(YAML_STREAM_END_EVENT));
    if (nodes_.empty()) nodes_.emplace_back();
    return {};
  }

 private:
  struct Anchor {
    const YamlNode* node = nullptr;
    std::size_t bytes = 0;  ///< expanded size; 0 until the node is complete
    std::size_t height = 0;
  };

  bool is(yaml_event_type_t type) const { return events_.current().type == type; }

  Result<> read_document() {
    const bool is_first = nodes_.empty();
    const std::size_t line = events_.line();
    TRUSS_TRY(events_.advance());
    TRUSS_ASSIGN(const YamlNode* root, read_node(0));
    if (is_first || root->kind == YamlKind::kNull) return {};
    return refused_at(
        line,
        "a second YAML document begins, whose keys would be ignored; remove the separator (---)");
  }

  /// Reads the node that begins with the current event, and stops at its last event.
  Result<const YamlNode*> read_node(std::size_t depth) {
    if (is(YAML_ALIAS_EVENT)) return read_alias(depth);
    YamlNode& node = nodes_.emplace_back();
    node.line = events_.line();
    const std::string name(anchor_name());
    if (!name.empty()) anchors_[name] = {&node};
    const std::size_t bytes_before = bytes_;
    const std::size_t deepest_before = std::exchange(deepest_, depth);
    TRUSS_TRY(count(1, depth));
    TRUSS_TRY(is(YAML_SCALAR_EVENT)           ? read_scalar(node, depth)
              : is(YAML_SEQUENCE_START_EVENT) ? read_list(node, depth)
                                              : read_map(node, depth));
    if (!name.empty() && anchors_[name].node == &node)
      anchors_[name] = {&node, bytes_ - bytes_before, deepest_ - depth};
    deepest_ = std::max(deepest_, deepest_before);
    return &node;
  }

  std::string_view anchor_name() const {
    const auto& data = events_.current().data;
    if (is(YAML_SCALAR_EVENT)) return yaml_text(data.scalar.anchor);
    return yaml_text(is(YAML_SEQUENCE_START_EVENT) ? data.sequence_start.anchor
                                                   : data.mapping_start.anchor);
  }

  Result<> count(std::size_t bytes, std::size_t depth) {
    bytes_ += bytes;
    deepest_ = std::max(deepest_, depth);
    if (depth > YamlDocument::kMaxDepth) {
      return refused_at(events_.line(), "the values are nested more than " +
                                            std::to_string(YamlDocument::kMaxDepth) +
                                            " levels deep; check the brackets");
    }
    if (bytes_ <= YamlDocument::kMaxBytes) return {};
    return refused_at(events_.line(), "the aliases and merges expand to more than " +
                                          std::to_string(YamlDocument::kMaxBytes >> 20) +
                                          " MiB; use fewer of them");
  }

  Result<const YamlNode*> read_alias(std::size_t depth) {
    const std::string name(yaml_text(events_.current().data.alias.anchor));
    const auto found = anchors_.find(name);
    if (found == anchors_.end() || found->second.bytes == 0) {
      return refused_at(events_.line(), "no complete value before this alias has the anchor &" +
                                            name + "; define the anchor first, or quote the text");
    }
    TRUSS_TRY(count(found->second.bytes, depth + found->second.height));
    return found->second.node;
  }

  Result<> read_scalar(YamlNode& node, std::size_t depth) {
    const auto& scalar = events_.current().data.scalar;
    const std::string_view tag = yaml_text(scalar.tag);
    if (tag == "tag:yaml.org,2002:binary")
      return refused_at(node.line, "the tag !!binary is not supported; write the value as text");
    node.text.assign(reinterpret_cast<const char*>(scalar.value), scalar.length);
    node.plain = tag.empty() ? scalar.style == YAML_PLAIN_SCALAR_STYLE
                             : tag.starts_with("tag:yaml.org,2002:") && tag != YAML_STR_TAG;
    constexpr std::string_view kNulls[] = {"", "~", "null", "Null", "NULL"};
    const bool is_null = node.plain && std::ranges::count(kNulls, node.text) > 0;
    node.kind = is_null ? YamlKind::kNull : YamlKind::kScalar;
    return count(scalar.length, depth);
  }

  Result<> read_list(YamlNode& list, std::size_t depth) {
    list.kind = YamlKind::kList;
    while (true) {
      TRUSS_TRY(events_.advance());
      if (is(YAML_SEQUENCE_END_EVENT)) return {};
      TRUSS_ASSIGN(const YamlNode* item, read_node(depth + 1));
      list.items.push_back(item);
    }
  }

  Result<> read_map(YamlNode& map, std::size_t depth) {
    map.kind = YamlKind::kMap;
    while (true) {
      TRUSS_TRY(events_.advance());
      if (is(YAML_MAPPING_END_EVENT)) return {};
      TRUSS_TRY(read_entry(map, depth + 1));
    }
  }

  Result<> read_entry(YamlNode& map, std::size_t depth) {
    const std::size_t line = events_.line();
    TRUSS_ASSIGN(const YamlNode* key, read_node(depth));
    if (key->kind != YamlKind::kScalar) {
      return refused_at(
          line,
          "a key is empty, a list or a map; check for a template variable that was not filled in");
    }
    TRUSS_TRY(events_.advance());
    const bool defines_anchor = !is(YAML_ALIAS_EVENT) && !anchor_name().empty();
    TRUSS_ASSIGN(const YamlNode* value, read_node(depth));
    if (key->plain && key->text == "<<") return merge(*value, line, map);
    const auto earlier = map.entries.find(key->text);
    const bool overrides = earlier != map.entries.end() && earlier->second.is_merged;
    insert(key->text, {line, value, defines_anchor},
           {overrides ? ReplacementKind::kOverride : ReplacementKind::kRepetition, line}, map);
    return {};
  }

  static void insert(const std::string& key, const YamlNode::Entry& entry,
                     YamlNode::Replacement replacement, YamlNode& map) {
    const auto [place, is_new] = map.entries.try_emplace(key, entry);
    if (!is_new) map.replaced.push_back({key, std::exchange(place->second, entry), replacement});
  }

  Result<> merge(const YamlNode& value, std::size_t line, YamlNode& into) {
    const auto sources = value.kind == YamlKind::kList ? value.items : std::vector{&value};
    YamlNode merged;
    for (auto source = sources.rbegin(); source != sources.rend(); ++source) {
      if ((*source)->kind != YamlKind::kMap)
        return refused_at(line, "<< can merge only maps; give it a map or a list of maps");
      TRUSS_TRY(
          count(kMergedEntryBytes * ((*source)->entries.size() + (*source)->replaced.size()), 0));
      copy_entries(**source, {ReplacementKind::kOverride, line}, merged);
    }
    copy_entries(merged, {ReplacementKind::kLaterMerge, line}, into);
    return {};
  }

  static void copy_entries(const YamlNode& from, YamlNode::Replacement replacement, YamlNode& to) {
    for (const auto& [key, entry] : from.entries)
      insert(key, {entry.line, entry.value, entry.defines_anchor, true}, replacement, to);
    to.replaced.insert(to.replaced.end(), from.replaced.begin(), from.replaced.end());
  }

  YamlEvents events_;
  std::deque<YamlNode>& nodes_;
  std::map<std::string, Anchor> anchors_;
  std::size_t bytes_ = 0;    ///< expanded size of all nodes so far
  std::size_t deepest_ = 0;  ///< greatest depth within the node that is being read
};

}  // namespace

Result<YamlDocument> YamlDocument::parse(std::string_view bytes) {
  YamlDocument document;
  TRUSS_TRY(YamlBuilder(bytes, document.nodes_).read_stream());
  return document;
}

Unexpected refused_at(std::size_t line, const std::string& why) {
  return fail(Code::kInvalidArgument, "line " + std::to_string(line) + ": " + why);
}

}  // namespace truss::member
