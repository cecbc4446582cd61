#pragma once

#include <string>
#include <vector>

#include "gateway/json_message.h"
#include "truss/common/bytes.h"
#include "truss/common/coding.h"

namespace google::protobuf {
class Descriptor;
class FieldDescriptor;
}  // namespace google::protobuf

namespace truss::api {

/// Converts an encoded message to JSON piece by piece, so that a large response is never held as
/// objects or as text. Together, the pieces equal the output of append_json().
/// Thread: one at a time.
class JsonPieces {
 public:
  /// Nested messages of up to `whole_bytes` are converted in one step.
  JsonPieces(const google::protobuf::Descriptor& type, SharedBytes encoded, JsonDialect dialect,
             std::size_t whole_bytes = 64 << 10);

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

  Result<> step(std::string& out);
  Result<> append_scalars(OpenMessage& message, std::string& out) const;
  Result<> append_nested(const google::protobuf::FieldDescriptor& field, ByteView encoded,
                         std::string& out);

  const SharedBytes encoded_;
  const JsonDialect dialect_;
  const std::size_t whole_bytes_;
  std::vector<OpenMessage> open_;  ///< a stack; the innermost message is last
  bool begun_ = false;
};

}  // namespace truss::api
