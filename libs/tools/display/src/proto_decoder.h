#pragma once

#include <google/protobuf/descriptor.h>

#include "node.h"

namespace truss::display {

/// How a length-delimited field is decoded.
enum class Form : std::uint8_t {
  kGuess,  ///< as text if it is printable, or else as a message if it parses as one
  kText,
  kMessage,
  kMap,      ///< entries with a key in field 1 and a value in field 2
  kTime,     ///< seconds in field 1 and nanoseconds in field 2
  kWrapped,  ///< text or JSON in field 1
};

/// What is known about a field. Fields that are not known are named by their numbers.
struct FieldType {
  int number = 0;
  ByteView name{};
  Form form = Form::kGuess;
  bool repeated = false;
  const FieldType* fields = nullptr;  ///< of a message; the list ends with number 0
  const google::protobuf::Descriptor* message = nullptr;  ///< takes the place of `fields`
  const google::protobuf::FieldDescriptor* declared = nullptr;
};

enum class UnknownFields : std::uint8_t { kSkip, kDecode };

/// Decodes a message. Returns an absent node if it is malformed, does not match `type`, or exceeds
/// the limits in node.h.
Node decode_message(ByteView bytes, const FieldType& type, UnknownFields unknown);

}  // namespace truss::display
