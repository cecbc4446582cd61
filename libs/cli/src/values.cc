#include "truss/tool/values.h"

namespace truss::tool {

std::string hidden_value(ByteView value) { return "<" + std::to_string(value.size()) + " B>"; }

void write_value(JsonWriter& json, const std::string& name, ByteView value, Values values) {
  if (values == Values::kShown) {
    json.bytes(name, value);
  } else {
    json.field(name + "Bytes", value.size());
  }
}

}  // namespace truss::tool
