#pragma once

#include <algorithm>
#include <cereal/cereal.hpp>
#include <cmath>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "truss/common/text_file.h"
#include "truss/json/json.h"

namespace truss::peertool {

/// Loads a file that people edit, through the serialize() functions with which Cereal writes it. An
/// error names its field, and a whole number may be written as `5.0` or `1e3`. The loader stops at
/// the first error.
class FieldLoader {
 public:
  using is_saving = std::false_type;

  /// Calls `load` with a loader for the JSON file `saved`. Returns the error, or an empty string.
  template <class Load>
  static std::string run(const std::string& saved, Load load) {
    constexpr std::size_t kMaxDepth = 32;
    const auto text = plain_text(saved);
    if (!text) return text.error().message;
    Json::SyntaxError error;
    const Json json = Json::parse_within(*text, {kMaxDepth, text->size(), text->size()}, &error);
    if (!json.exists()) {
      const auto line = std::ranges::count(ByteView(*text).substr(0, error.offset), '\n') + 1;
      return "line " + std::to_string(line) + " is not valid JSON: " + error.reason;
    }
    if (!json.is_object()) return "the file is not a JSON object";
    FieldLoader loader(json);
    load(loader);
    return loader.error_;
  }

  template <class... T>
  void operator()(cereal::NameValuePair<T>... fields) {
    (field(fields.name, fields.value, true), ...);
  }
  /// Loads fields that may be missing.
  template <class... T>
  void optional(cereal::NameValuePair<T>... fields) {
    (field(fields.name, fields.value, false), ...);
  }

 private:
  explicit FieldLoader(Json root) : at_(std::move(root)) {}

  template <class T>
  void field(const char* name, T& value, bool required) {
    const Json json = at_[name];
    if (required || json.exists())
      load_at((path_.empty() ? "" : ".") + std::string(name), json, value);
  }

  template <class T>
  void load_at(const std::string& step, const Json& json, T& value) {
    if (!error_.empty()) return;
    path_ += step;
    const Json parent = std::exchange(at_, json);
    json.exists() ? read(value) : reject("is missing");
    at_ = parent;
    path_.resize(path_.size() - step.size());
  }

  void reject(const char* why) { error_ = "key `" + path_ + "` " + why; }

  template <class T>
  void assign(T& value, std::optional<T> found, const char* why_not) {
    if (!found) return reject(why_not);
    value = *std::move(found);
  }
  void read(std::string& value) { assign(value, at_.text(), "must be a string"); }
  void read(bool& value) { assign(value, at_.flag(), "must be true or false"); }
  void read(double& value) {
    assign(value, at_.number(), "must be a number, without quotes");
    if (!std::isfinite(value)) reject("is too large");
  }

  void read(std::uint64_t& value) {
    auto whole = at_.uint64();
    const double number = at_.number().value_or(-1);
    if (!whole && number >= 0 && number < 0x1p64 && number == std::floor(number))
      whole = static_cast<std::uint64_t>(number);
    assign(value, whole, "must be a whole number that is not negative, without quotes");
  }

  template <class T>
  void read(std::vector<T>& items) {
    if (!at_.is_array()) return reject("must be a list");
    items.clear();
    const std::vector<Json> found = at_.items();
    for (std::size_t i = 0; i < found.size() && error_.empty(); ++i)
      load_at("[" + std::to_string(i) + "]", found[i], items.emplace_back());
  }

  template <class T>
  void read(T& object) {
    at_.is_object() ? serialize(*this, object) : reject("must be an object");
  }

  Json at_;  ///< the value that `path_` names
  std::string path_;
  std::string error_;
};

/// Saves or loads fields that the reports of earlier releases lack.
template <class Archive, class... T>
void added_fields(Archive& archive, cereal::NameValuePair<T>... fields) {
  if constexpr (Archive::is_saving::value) {
    archive(fields...);
  } else {
    archive.optional(fields...);
  }
}

}  // namespace truss::peertool
