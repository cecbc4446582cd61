#pragma once

#include <string>
#include <vector>

#include "gateway/json_message.h"
#include "truss/common/bytes.h"
#include "truss/common/coding.h"

namespace google::protobuf {
class Descriptor;
}  // namespace google::protobuf

namespace truss::api {

/// Converts an encoded message to JSON piece by piece, so that a large response is never held as
/// objects or as text. The JSON has no spaces, and lists the fields by their proto names in
/// declaration order. It omits zero values, and has 64-bit integers as strings, bytes as base64,
/// and enum values by name, or by number if they are unknown.
///
/// The fields may be encoded in any order. Unlike a protobuf parser, this class merges nothing, so
/// a message field that is not repeated may occur only once, and a oneof may have only one member.
/// Thread: one at a time.
class JsonPieces {
 public:
  JsonPieces(const google::protobuf::Descriptor& type, SharedBytes encoded, JsonDialect dialect);

  bool done() const { return open_.empty(); }
  /// Returns the next piece, which has at least `bytes` unless it is the last.
  /// Errors: kInternal if the message does not parse.
  Result<std::string> next(std::size_t bytes);

 private:
  /// A message whose closing brace has not been written yet.
  struct OpenMessage {
    const google::protobuf::Descriptor* type;
    ByteView encoded;
    PbReader reader{encoded};  ///< searches for the values of the present field
    int field = 0;             ///< the index of the present field, in declaration order
    bool has_value = false;    ///< a value of the present field has been written
    bool has_field = false;    ///< any field has been written
  };

  bool step(std::string& out);
  bool append_value(PbReader value, std::string& out);
  void begin_value(std::string& out);

  const SharedBytes encoded_;
  const JsonDialect dialect_;
  std::vector<OpenMessage> open_;  ///< a stack; the innermost message is last
  bool begun_ = false;
};

/// Returns all pieces of JsonPieces as one text. Errors: kInternal if the message does not parse.
Result<std::string> to_json(const google::protobuf::Descriptor& type, SharedBytes encoded,
                            JsonDialect dialect);

}  // namespace truss::api
