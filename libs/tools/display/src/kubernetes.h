#pragma once

#include <string>

#include "node.h"
#include "truss/display/value_display.h"

/// Recognizes the forms in which kube-apiserver stores an object.
namespace truss::display {

struct StoredValue {
  enum class Encoding : std::uint8_t { kOther, kProtobuf, kJson, kCbor, kEncrypted };
  Encoding encoding = Encoding::kOther;
  /// The value is a Secret or may be a corrupt one.
  bool secret = false;
  /// The fields apiVersion, kind and metadata, or the provider and key name of an encrypted value.
  Node header{};
  std::string body{};  ///< the message inside the protobuf envelope
  bool compressed = false;
};

/// Whether identify() searches an unrecognized value for signs of a Secret. Only a caller that
/// never reads `secret` of such a value may skip that search.
enum class SecretSearch : bool { kNo, kYes };

/// Returns kOther for a value that is malformed or does not come from Kubernetes.
StoredValue identify(ByteView key, ByteView value, SecretSearch search = SecretSearch::kYes);

/// Returns false if the value is certainly kOther, which is much cheaper than identify().
bool may_be_object(ByteView value);

/// Returns whether bytes that were not decoded seem to contain a Secret.
bool may_contain_secret(ByteView bytes);

struct DecodedObject {
  Node fields{};          ///< absent if the value is encrypted, malformed or too large
  bool numbered = false;  ///< no descriptor matches, so only the metadata has names
};
/// Decodes all fields of a Kubernetes object or of any JSON object. `descriptors` may be null.
DecodedObject decode_object(const StoredValue& stored, ByteView value,
                            const Descriptors* descriptors);

}  // namespace truss::display
