#include "truss/server/naming_logger.h"

#include <algorithm>
#include <deque>
#include <set>
#include <utility>

namespace truss::server {
namespace {

/// Returns the key under which the name, or the names, of the field `key` are logged.
std::string name_key_for(std::string_view key, std::string_view plural) {
  const std::string id_suffix = "-id" + std::string(plural);
  if (key.ends_with(id_suffix)) key.remove_suffix(id_suffix.size());
  return std::string(key) + "-name" + std::string(plural);
}

/// Whether `id` occurs in `text` other than as part of a longer hexadecimal number or of a URL's
/// path. The path of a stream has the ID of the member that dials it.
bool mentions_id(std::string_view text, std::string_view id) {
  const auto is_digit = [text](std::size_t at) {
    return at < text.size() && std::string_view("0123456789abcdef").find(text[at]) != text.npos;
  };
  for (std::size_t at = text.find(id); at != text.npos; at = text.find(id, at + 1)) {
    if ((at == 0 || (!is_digit(at - 1) && text[at - 1] != '/')) && !is_digit(at + id.size()))
      return true;
  }
  return false;
}

}  // namespace

/// The fields of one line with their names, and the strings that the added fields refer to.
class NamingLogger::Line {
 public:
  Line(const std::vector<Name>& names, std::string_view message, std::span<const LogField> given)
      : given_(given) {
    for (const LogField& field : given) {
      fields_.push_back(field);
      if (const auto* id = std::get_if<std::string_view>(&field.value)) {
        add_name(names, field.key, *id);
      } else if (const auto* ids = std::get_if<std::vector<std::string>>(&field.value)) {
        add_names(names, field.key, *ids);
      }
    }
    add_mentioned(names, message);
  }

  std::span<const LogField> fields() const { return fields_; }

 private:
  void add_name(const std::vector<Name>& names, std::string_view key, std::string_view id) {
    const auto known = std::ranges::find(names, id, &Name::id);
    if (known == names.end()) return;
    named_.insert(known->id);
    add(name_key_for(key, ""), keep(known->name));
  }

  void add_names(const std::vector<Name>& names, std::string_view key,
                 const std::vector<std::string>& ids) {
    std::vector<std::string> list = ids;
    for (std::string& item : list) {
      const auto known = std::ranges::find(names, item, &Name::id);
      if (known == names.end()) continue;
      named_.insert(known->id);
      item = known->name;
    }
    if (list != ids) add(name_key_for(key, "s"), std::move(list));
  }

  void add_mentioned(const std::vector<Name>& names, std::string_view message) {
    std::vector<std::string> list;
    for (const Name& known : names) {
      const auto in_field = [&known](const LogField& field) {
        const auto* text = std::get_if<std::string_view>(&field.value);
        return text != nullptr && mentions_id(*text, known.id);
      };
      if (named_.contains(known.id)) continue;
      if (mentions_id(message, known.id) || std::ranges::any_of(given_, in_field)) {
        list.push_back(known.id + "=" + known.name);
      }
    }
    if (!list.empty()) add("member-names", std::move(list));
  }

  /// A JSON object must not repeat a key.
  void add(std::string key, LogField::Value value) {
    if (std::ranges::count(given_, std::string_view(key), &LogField::key) > 0) return;
    fields_.push_back({keep(std::move(key)), std::move(value)});
  }

  std::string_view keep(std::string text) { return texts_.emplace_back(std::move(text)); }

  const std::span<const LogField> given_;
  std::vector<LogField> fields_;
  std::deque<std::string> texts_;
  std::set<std::string> named_;  // the IDs that a field already names
};

void NamingLogger::learn(const cluster::Member& member) {
  Name name{cluster::id_text(member.id), member.name, member.started()};
  if (!name.published && !member.peer_urls.empty()) name.name = member.peer_urls.front();
  if (name.name.empty()) return;
  const std::lock_guard lock(mutex_);
  if (const auto known = std::ranges::find(names_, name.id, &Name::id); known != names_.end()) {
    // A member that replays its log sees the other members without their names again.
    if (known->published && !name.published) name = *known;
    names_.erase(known);
  }
  if (names_.size() == kMaxNames) names_.erase(names_.begin());
  names_.push_back(std::move(name));
}

void NamingLogger::write(LogLevel level, std::string_view message, std::span<const LogField> fields,
                         LogCaller by) {
  std::unique_lock lock(mutex_);
  const Line line(names_, message, fields);
  lock.unlock();
  next_.write(level, message, line.fields(), by);
}

}  // namespace truss::server
