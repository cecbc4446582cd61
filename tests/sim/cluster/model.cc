#include "model.h"

#include <algorithm>

namespace truss::simulator {
namespace {

Record deletion(const std::string& key, std::int64_t revision) {
  Record record;
  record.key = key;
  record.mod_revision = revision;
  return record;
}

std::string describe_steps(const std::vector<Step>& steps) {
  constexpr const char* kVerbs[] = {"put ", "delete ", "get "};
  std::string out;
  for (const Step& step : steps) {
    out += (out.empty() ? "" : ", ") + (kVerbs[static_cast<int>(step.kind)] + step.key);
    if (!step.range_end.empty()) out += ".." + step.range_end;
    if (!step.value.empty()) out += "=" + step.value;
    if (step.lease != 0) out += " with lease " + std::to_string(step.lease);
  }
  return out;
}

}  // namespace

bool in_range(const std::string& key, const std::string& begin, const std::string& end) {
  return end.empty() ? key == begin : key >= begin && key < end;
}

const Record* Model::find(const std::string& key) const {
  const auto it = records_.find(key);
  return it == records_.end() ? nullptr : &it->second;
}

bool Model::holds(const Comparison& comparison) const {
  using enum Comparison::Relation;
  const Record* found = find(comparison.key);
  if (comparison.target == Comparison::Target::kValue) {
    return found && (found->value == comparison.value) == (comparison.relation == kEqual);
  }
  const Record record = found ? *found : Record();
  const std::int64_t numbers[] = {record.version, record.create_revision, record.mod_revision};
  const std::int64_t number = numbers[static_cast<int>(comparison.target)];
  if (comparison.relation == kGreater) return number > comparison.number;
  if (comparison.relation == kLess) return number < comparison.number;
  return (number == comparison.number) == (comparison.relation == kEqual);
}

Records Model::range(const Step& step) const {
  Records out;
  for (const auto& [key, record] : records_) {
    if (in_range(key, step.key, step.range_end)) out.push_back(record);
  }
  return out;
}

void Model::store(const Record& change) {
  if (change.version == 0) {
    records_.erase(change.key);
  } else {
    records_[change.key] = change;
  }
}

Records Model::execute(const Step& step, Records& changes) {
  Records before = range(step);
  if (step.kind == Step::Kind::kDelete) {
    for (const Record& old : before) store(changes.emplace_back(deletion(old.key, revision_ + 1)));
  } else if (step.kind == Step::Kind::kPut) {
    Record record = before.empty() ? Record() : before.front();
    if (record.version++ == 0) record.create_revision = revision_ + 1;
    record.key = step.key;
    record.mod_revision = revision_ + 1;
    record.value = step.value;
    record.lease = step.lease;
    store(changes.emplace_back(std::move(record)));
    if (!step.prev_kv) before.clear();
  }
  return before;
}

Model::Effect Model::evaluate(const Request& request) const {
  Effect effect;
  Response& response = effect.response;
  response.succeeded = std::all_of(request.comparisons.begin(), request.comparisons.end(),
                                   [this](const Comparison& c) { return holds(c); });
  Model scratch = *this;
  for (const Step& step : response.succeeded ? request.success : request.failure) {
    response.results.push_back(scratch.execute(step, effect.changes));
  }
  response.revision = revision_ + (effect.changes.empty() ? 0 : 1);
  return effect;
}

Records Model::revoke(std::int64_t lease) const {
  Records changes;
  for (const auto& [key, record] : records_) {
    if (record.lease == lease) changes.push_back(deletion(key, revision_ + 1));
  }
  return changes;
}

void Model::commit(const Records& changes) {
  for (const Record& change : changes) store(change);
  ++revision_;
}

std::string describe(const Records& records) {
  std::string out;
  for (const Record& record : records) {
    out += (out.empty() ? "" : " ") + record.key;
    out += (record.version == 0 ? " deleted" : "=" + record.value) + "@" +
           std::to_string(record.mod_revision);
    if (record.version > 0) out += "v" + std::to_string(record.version);
  }
  return "[" + out + "]";
}

std::string describe(const Request& request) {
  constexpr const char* kTargets[] = {"version(", "create(", "mod(", "value("};
  constexpr const char* kRelations[] = {") = ", ") > ", ") < ", ") != "};
  std::string out;
  for (const Comparison& c : request.comparisons) {
    out += out.empty() ? "if " : " and ";
    out += kTargets[static_cast<int>(c.target)] + c.key + kRelations[static_cast<int>(c.relation)];
    out += c.target == Comparison::Target::kValue ? c.value : std::to_string(c.number);
  }
  if (!out.empty()) {
    return out + " {" + describe_steps(request.success) + "} else {" +
           describe_steps(request.failure) + "}";
  }
  out = describe_steps(request.success);
  if (request.revision > 0) out += " at " + std::to_string(request.revision);
  return request.serializable ? out + " (serializable)" : out;
}

std::string describe(const Response& response) {
  std::string out = "revision " + std::to_string(response.revision);
  if (!response.succeeded) out += " else";
  for (const Records& records : response.results) out += " " + describe(records);
  return out;
}

}  // namespace truss::simulator
