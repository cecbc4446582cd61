#pragma once

#include <cereal/archives/json.hpp>
#include <cmath>
#include <sstream>
#include <string>
#include <type_traits>
#include <vector>

#include "one_line.h"
#include "plain_numbers.h"
#include "truss/common/text_file.h"
#include "truss/json/json.h"

namespace truss::peertool {

/// Wraps Cereal's JSON input archive for files that people edit. An error names its field, and a
/// whole number may be written as `5.0` or `1e3`. It stops at the first error.
class FieldLoader {
 public:
  using is_saving = std::false_type;

  /// Calls `load` with a loader for `json`. Returns the error, or an empty string.
  template <class Load>
  static std::string run(const std::string& saved, Load load) {
    const auto text = plain_text(saved);
    if (!text) return text.error().message;
    const std::string& json = *text;
    if (nesting(json) > kMostNesting) return "the JSON is nested too deeply";
    const auto plain = with_plain_numbers(json);
    if (!plain) {
      return line_at(json, plain.error()) +
             " has a number that is not valid JSON, too large or too close to zero";
    }
    std::istringstream in(*plain);
    try {
      FieldLoader loader(in);
      load(loader);
      return loader.error_;
    } catch (const cereal::Exception&) {
      Json::SyntaxError error;
      if (Json::parse(json, &error).exists()) return "the file is not a JSON object";
      return line_at(json, error.offset) + " is not valid JSON: " + error.reason;
    }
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
  explicit FieldLoader(std::istream& in) : archive_(in) {}

  static std::string line_at(ByteView json, std::size_t offset) {
    return "line " + std::to_string(std::ranges::count(json.substr(0, offset), '\n') + 1);
  }

  template <class T>
  void field(const char* name, T& value, bool required) {
    archive_.setNextName(name);
    load_at((path_.empty() ? "" : ".") + std::string(name), value, required);
    archive_.setNextName(nullptr);
  }

  template <class T>
  void load_at(const std::string& step, T& value, bool required) {
    if (!error_.empty()) return;
    path_ += step;
    try {
      read(value);
    } catch (const cereal::RapidJSONException&) {
      error_ = "key `" + path_ + "` must be " + expected_;
    } catch (const cereal::Exception&) {
      if (required) error_ = "key `" + path_ + "` is missing";
    }
    path_.resize(path_.size() - step.size());
  }

  template <class T>
  void read_scalar(T& value, const char* expected) {
    expected_ = expected;
    archive_.loadValue(value);
  }
  void read(std::string& value) { read_scalar(value, "a string"); }
  void read(bool& value) { read_scalar(value, "true or false"); }
  void read(double& value) { read_scalar(value, "a number, without quotes"); }

  void read(std::uint64_t& value) {
    double number = 0;
    read_scalar(number, "a whole number, without quotes");
    if (number >= 0 && number < 0x1p64 && number == std::floor(number)) {
      value = static_cast<std::uint64_t>(number);
    } else {
      error_ = "key `" + path_ + "` must be a whole number that is not negative";
    }
  }

  template <class T>
  void read(std::vector<T>& items) {
    expected_ = "a list";
    archive_.startNode();
    cereal::size_type size = 0;
    archive_.loadSize(size);
    items.clear();
    for (cereal::size_type i = 0; i < size && error_.empty(); ++i)
      load_at("[" + std::to_string(i) + "]", items.emplace_back(), true);
    archive_.finishNode();
  }

  template <class T>
  void read(T& object) {
    expected_ = "an object";
    archive_.startNode();
    serialize(*this, object);
    archive_.finishNode();
  }

  cereal::JSONInputArchive archive_;
  std::string path_;
  const char* expected_ = "";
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
