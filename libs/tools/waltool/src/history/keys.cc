#include "history/keys.h"

namespace truss::waltool::history {

std::optional<KeyId> Keys::find(ByteView name) const {
  const auto found = std::ranges::find(fingerprints, schema::fingerprint(name));
  if (found == fingerprints.end()) return std::nullopt;
  return static_cast<KeyId>(found - fingerprints.begin());
}

void KeyNames::add(KeyId key, ByteView name) {
  if (places_.try_emplace(key, bytes_.size(), name.size()).second) bytes_ += name;
}

ByteView KeyNames::operator[](KeyId key) const {
  const auto found = places_.find(key);
  if (found == places_.end()) return {};
  return ByteView(bytes_).substr(found->second.first, found->second.second);
}

bool KeyIndex::is_next(const schema::Fingerprint& key) const {
  return next_ < keys_.fingerprints.size() && keys_.fingerprints[next_] == key;
}

std::optional<KeyId> KeyIndex::find(ByteView name) {
  const schema::Fingerprint key = schema::fingerprint(name);
  if (!is_next(key)) {
    const auto found = ids_.find(key);
    if (found == ids_.end()) return std::nullopt;
    next_ = *found;
  }
  return next_++;
}

KeyId KeyIndex::add(ByteView name) {
  const schema::Fingerprint key = schema::fingerprint(name);
  if (!is_next(key)) {
    next_ = *ids_.lazy_emplace(key, [&](const auto& construct) {
      keys_.fingerprints.push_back(key);
      construct(static_cast<KeyId>(keys_.fingerprints.size() - 1));
    });
  }
  return next_++;
}

KeyId KeyIndex::add_range(ByteView first, ByteView end) {
  keys_.ranges.push_back({std::string(first), std::string(end)});
  return static_cast<KeyId>(keys_.ranges.size() - 1);
}

}  // namespace truss::waltool::history
