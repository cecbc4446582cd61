#include "truss/top/json.h"

#include <rapidjson/memorystream.h>
#include <rapidjson/reader.h>

#include <algorithm>
#include <cstdio>
#include <variant>

#include "truss/common/text.h"
#include "truss/top/text.h"

namespace truss::top {
namespace {

// Each overload of fields() lists the JSON fields of one type, for both the writer and the reader.

void fields(Usage& it, auto& field) {
  for (const UsageField& usage : kUsageFields) field(usage.name, it.*usage.value);
}

void fields(Client& it, auto& field) {
  field("user", it.identity.user);
  field("certificate", it.identity.certificate);
  field("address", it.identity.address);
  field("userAgent", it.identity.user_agent);
  fields(it.usage, field);
}

void fields(Prefix& it, auto& field) {
  field("prefix", it.prefix);
  fields(it.usage, field);
}

void fields(Window& it, auto& field) {
  field("seconds", it.seconds);
  field("total", it.total);
  field("clients", it.clients);
  field("prefixes", it.prefixes);
}

void fields(Minute& it, auto& field) {
  field("requestsPerSecond", it.requests_per_second);
  field("bytesInPerSecond", it.bytes_in_per_second);
  field("bytesOutPerSecond", it.bytes_out_per_second);
  field("p50Seconds", it.p50_seconds);
  field("p99Seconds", it.p99_seconds);
}

/// The recent window is left out, because its amounts are not exact for a cluster.
void fields(Load& it, auto& field) {
  field("lastMinute", it.last_minute);
  field("lastHour", it.last_hour);
  field("minutes", it.minutes);
}

void fields(Event& it, auto& field) {
  field("time", it.time);
  field("kind", it.kind);
  field("text", it.text);
}

void fields(Outage& it, auto& field) {
  field("since", it.since);
  field("exact", it.exact);
}

void fields(MemberStatus& it, auto& field) {
  field("software", it.software);
  field("trussVersion", it.truss_version);
  field("etcdVersion", it.etcd_version);
  field("state", it.state);
  field("faults", it.faults);
  field("databaseBytes", it.database_bytes);
  field("requestsPerSecond", it.requests_per_second);
  field("p99Seconds", it.p99_seconds);
  field("down", it.down);
}

void fields(PeerView& it, auto& field) {
  field("id", it.id);
  field("lag", it.lag);
  field("lagReason", it.lag_reason);
  field("down", it.down);
}

void fields(MemberReport& it, auto& field) {
  field("id", it.id);
  fields(it.status, field);
  field("started", it.started);
  field("committed", it.committed);
  field("applied", it.applied);
  field("clientPages", it.client_pages);
  field("metricsPages", it.metrics_pages);
  field("peers", it.peers);
  field("events", it.events);
  field("recent", it.load.recent);
  fields(it.load, field);
}

void fields(Noisy& it, auto& field) {
  field("summary", it.summary);
  field("measure", it.measure);
  field("share", it.share);
  field("prefix", it.prefix);
  field("client", it.client);
}

void fields(Member& it, auto& field) {
  field("id", it.id);
  field("name", it.name);
  field("role", it.role);
  field("lag", it.lag);
  fields(it.status, field);
}

void fields(Report& it, auto& field) {
  field("cluster", it.cluster);
  field("reportedBy", it.reported_by);
  field("time", it.time);
  field("namesHidden", it.names_hidden);
  field("noisy", it.noisy);
  field("members", it.members);
  fields(it.load, field);
  field("events", it.events);
}

class FieldWriter {
 public:
  std::string take() { return std::move(out_); }

  void operator()(const char* name, auto& value) {
    separate();
    out_.append("\"").append(name).append("\":");
    write(value);
  }

  void write(std::string& text) { append_json_string(out_, displayable(text)); }
  void write(bool& flag) { out_ += flag ? "true" : "false"; }
  void write(std::uint64_t& number) { out_ += std::to_string(number); }
  void write(std::int64_t& number) { out_ += std::to_string(number); }
  void write(double& number) {
    char text[32];
    std::snprintf(text, sizeof text, "%.6g", number);
    out_ += text;
  }
  template <class T>
  void write(std::optional<T>& value) {
    if (value) return write(*value);
    out_ += "null";
  }
  template <class T>
  void write(std::vector<T>& list) {
    out_ += '[';
    for (T& item : list) {
      separate();
      write(item);
    }
    out_ += ']';
  }
  template <class T>
  void write(T& object) {
    out_ += '{';
    fields(object, *this);
    out_ += '}';
  }

 private:
  void separate() {
    if (out_.back() != '{' && out_.back() != '[') out_ += ',';
  }

  std::string out_;
};

/// A JSON value. Negative numbers, which no field has, become null.
struct Json {
  enum class Kind : std::uint8_t { kScalar, kObject, kArray };
  Kind kind = Kind::kScalar;
  std::variant<std::monostate, bool, std::uint64_t, double, std::string> scalar{};
  std::string name{};  ///< set in a field of an object
  std::vector<Json> items{};
};

/// Builds a Json from the events of RapidJSON's parser, and stops the parser at a limit.
class JsonBuilder : public rapidjson::BaseReaderHandler<rapidjson::UTF8<>, JsonBuilder> {
 public:
  const Json& root() const { return open_.front().items.front(); }

  bool Default() { return add({}); }
  bool Bool(bool flag) { return add({.scalar = flag}); }
  bool Uint(unsigned number) { return Uint64(number); }
  bool Uint64(std::uint64_t number) { return add({.scalar = number}); }
  bool Double(double number) { return number >= 0 ? add({.scalar = number}) : Default(); }
  bool String(const char* text, rapidjson::SizeType size, bool) {
    return add({.scalar = displayable({text, size})});
  }
  bool Key(const char* text, rapidjson::SizeType size, bool) {
    name_.assign(text, size);
    return true;
  }
  bool StartObject() { return open(Json::Kind::kObject); }
  bool StartArray() { return open(Json::Kind::kArray); }
  bool EndObject(rapidjson::SizeType) { return close(); }
  bool EndArray(rapidjson::SizeType) { return close(); }

 private:
  static constexpr std::size_t kMaxDepth = 16;
  static constexpr std::size_t kMaxNameBytes = 64;
  static constexpr std::size_t kMaxValues = 20'000;
  static constexpr std::size_t kMaxItems = 256;  // of one list or object

  bool add(Json value) {
    value.name = name_.substr(0, kMaxNameBytes);
    open_.back().items.push_back(std::move(value));
    return ++values_ <= kMaxValues && open_.back().items.size() <= kMaxItems;
  }
  bool open(Json::Kind kind) {
    open_.push_back({.kind = kind, .name = name_.substr(0, kMaxNameBytes)});
    return open_.size() <= kMaxDepth;
  }
  bool close() {
    Json value = std::move(open_.back());
    open_.pop_back();
    name_ = value.name;
    return add(std::move(value));
  }

  std::vector<Json> open_ = std::vector<Json>(1);  ///< the first one receives the root
  std::string name_;
  std::size_t values_ = 0;
};

/// Reads the fields of one JSON object.
class ObjectReader {
 public:
  void operator()(const char* name, auto& value) const {
    const auto found = std::ranges::find(object_.items, name, &Json::name);
    if (found != object_.items.end()) read(*found, value);
  }

  static void read(const Json& json, std::string& text) { take(json, text); }
  static void read(const Json& json, bool& flag) { take(json, flag); }
  static void read(const Json& json, std::uint64_t& number) { take(json, number); }
  static void read(const Json& json, std::int64_t& number) {
    double value = 0;
    read(json, value);
    number = static_cast<std::int64_t>(value);
  }
  static void read(const Json& json, double& number) {
    constexpr double kLargest = 1e15;
    std::uint64_t whole = 0;
    take(json, whole);
    number = static_cast<double>(whole);
    take(json, number);
    number = std::min(number, kLargest);
  }
  template <class T>
  static void read(const Json& json, std::optional<T>& value) {
    const bool is_null = json.kind == Json::Kind::kScalar && json.scalar.index() == 0;
    if (!is_null) read(json, value.emplace());
  }
  template <class T>
  static void read(const Json& json, std::vector<T>& list) {
    if (json.kind != Json::Kind::kArray) return;
    for (const Json& item : json.items) read(item, list.emplace_back());
  }
  template <class T>
  static void read(const Json& json, T& object) {
    if (json.kind != Json::Kind::kObject) return;
    const ObjectReader reader(json);
    fields(object, reader);
  }

 private:
  explicit ObjectReader(const Json& object) : object_(object) {}

  template <class T>
  static void take(const Json& json, T& value) {
    if (const T* const held = std::get_if<T>(&json.scalar)) value = *held;
  }

  const Json& object_;
};

template <class T>
std::string write_document(T& report) {
  FieldWriter writer;
  writer.write(report);
  return writer.take();
}

template <class T>
Result<T> parse_document(std::string_view json) {
  JsonBuilder builder;
  rapidjson::MemoryStream stream(json.data(), json.size());
  if (json.size() > kMaxJsonBytes || rapidjson::Reader().Parse(stream, builder).IsError() ||
      builder.root().kind != Json::Kind::kObject)
    return fail(Code::kCorruption, "the member's report is not a JSON object, or is too large");
  T out;
  ObjectReader::read(builder.root(), out);
  return out;
}

}  // namespace

std::string to_json(Report report) { return write_document(report); }
std::string to_json(MemberReport report) { return write_document(report); }

Result<Report> parse_report(std::string_view json) { return parse_document<Report>(json); }

Result<MemberReport> parse_member_report(std::string_view json) {
  return parse_document<MemberReport>(json);
}

}  // namespace truss::top
