#include "kubernetes.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/descriptor_database.h>
#include <google/protobuf/io/coded_stream.h>
#include <isa-l/igzip_lib.h>

#include <algorithm>
#include <cstring>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "cbor.h"
#include "node.h"
#include "proto_decoder.h"
#include "truss/common/bytes.h"
#include "truss/common/coding.h"
#include "truss/common/crc32c.h"
#include "truss/common/join.h"
#include "truss/common/spelling.h"
#include "truss/display/object_metadata.h"
#include "truss/display/protobuf_log.h"

// identify() removes any compression frame, and recognizes the encoding by its prefix: encrypted,
// protobuf, CBOR or JSON. It decodes enough for a summary, and decode_object() decodes all fields.
// A malformed value that may be a Secret keeps the flag `secret`, so that its bytes are not shown.
namespace truss::display {
namespace {

// With --storage-compression-config, kube-apiserver writes each object in a frame.
// Format: the magic, one byte for the algorithm, a CRC-32C of all other bytes, and the body.
constexpr ByteView kFrameMagic{"\0k8s", 4};
constexpr std::size_t kChecksumOffset = 5;
constexpr std::size_t kBodyOffset = 9;
constexpr char kStoredFrame = 0;
constexpr char kDeflatedFrame = 1;

/// Format: the length of the object as a varint, and a raw DEFLATE stream.
std::optional<std::string> inflate_body(ByteView body) {
  constexpr std::uint64_t kBestDeflateRatio = 1032;  // DEFLATE cannot compress more than this.
  const auto* bytes = reinterpret_cast<const std::uint8_t*>(body.data());
  google::protobuf::io::CodedInputStream in(bytes, static_cast<int>(body.size()));
  std::uint64_t size = 0;
  if (!in.ReadVarint64(&size) || size > kMaxValueBytes || size > kBestDeflateRatio * body.size())
    return std::nullopt;
  std::string out(size + 1, '\0');  // The extra byte reveals a stream that is too long.
  const auto state = std::make_unique<inflate_state>();
  isal_inflate_init(state.get());
  // ISA-L takes a non-const pointer to its input, but never writes through it.
  state->next_in = const_cast<std::uint8_t*>(bytes) + in.CurrentPosition();
  state->avail_in =
      static_cast<std::uint32_t>(static_cast<int>(body.size()) - in.CurrentPosition());
  state->next_out = reinterpret_cast<std::uint8_t*>(out.data());
  state->avail_out = static_cast<std::uint32_t>(out.size());
  if (isal_inflate(state.get()) != ISAL_DECOMP_OK || state->block_state != ISAL_BLOCK_FINISH ||
      state->avail_out != 1)
    return std::nullopt;
  out.pop_back();
  return out;
}

/// Returns whether the value starts like a frame.
bool is_framed(ByteView value) { return value.starts_with(kFrameMagic); }

/// Returns the object inside a frame. Returns nullopt if the frame is corrupt, has an unknown
/// algorithm, or holds more than kMaxValueBytes.
std::optional<std::string> unframe(ByteView value) {
  if (!is_framed(value) || value.size() < kBodyOffset || value.size() > kMaxValueBytes)
    return std::nullopt;
  const ByteView body = value.substr(kBodyOffset);
  if (load_le<std::uint32_t>(value.data() + kChecksumOffset) !=
      crc32c(body, crc32c(value.substr(0, kChecksumOffset))))
    return std::nullopt;
  const char algorithm = value[kFrameMagic.size()];
  if (algorithm == kStoredFrame) return std::string(body);
  return algorithm == kDeflatedFrame ? inflate_body(body) : std::nullopt;
}

constexpr ByteView kProtobufPrefix{"k8s\0", 4};
constexpr ByteView kEncryptedPrefix = "k8s:enc:";

// These are the only field numbers that the tools know: the envelope, and the metadata that all
// kinds share.
constexpr FieldType kTypeFields[] = {{1, "apiVersion", Form::kText}, {2, "kind", Form::kText}, {}};
constexpr FieldType kEnvelope[] = {
    {1, "type", Form::kMessage, false, kTypeFields}, {2, "body", Form::kText}, {}};
constexpr FieldType kKmsFields[] = {{2, "keyId", Form::kText}, {}};
constexpr FieldType kOwner[] = {
    {1, "kind", Form::kText}, {3, "name", Form::kText}, {4, "uid", Form::kText}, {}};
constexpr FieldType kManager[] = {
    {1, "manager", Form::kText}, {4, "time", Form::kTime}, {7, "fieldsV1", Form::kWrapped}, {}};
constexpr FieldType kMetadata[] = {
    {17, "managedFields", Form::kMessage, true, kManager},  // A summary skips this first entry.
    {1, "name", Form::kText},
    {3, "namespace", Form::kText},
    {5, "uid", Form::kText},
    {7, "generation"},
    {8, "creationTimestamp", Form::kTime},
    {9, "deletionTimestamp", Form::kTime},
    {11, "labels", Form::kMap, true},
    {12, "annotations", Form::kMap, true},
    {13, "ownerReferences", Form::kMessage, true, kOwner},
    {14, "finalizers", Form::kText, true},
    {}};
constexpr FieldType kAnyObject[] = {{1, "metadata", Form::kMessage, false, kMetadata}, {}};
constexpr FieldType kSummarized[] = {{1, "metadata", Form::kMessage, false, &kMetadata[1]}, {}};

/// ByteView::find() would stop at each occurrence of the first byte, such as each quote of JSON.
bool contains(ByteView text, ByteView part) {
  return !text.empty() && ::memmem(text.data(), text.size(), part.data(), part.size()) != nullptr;
}

/// Whether `text` can be a name, a UID or a time. A corrupt length makes a field include its
/// neighbors, whose protobuf tags fail this test.
bool is_identifier(ByteView text) {
  const auto allowed = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           contains("-./:", {&c, 1});
  };
  return text.size() <= 320 && std::ranges::all_of(text, allowed);
}

/// Matches `PREFIX/secrets/NAMESPACE/NAME`, because --etcd-prefix can be anything.
bool is_secret_key(ByteView key) {
  if (key.starts_with("/registry/secrets/")) return true;
  for (int i = 0; i < 2; ++i) {
    const std::size_t slash = key.rfind('/');
    key = key.substr(0, slash == ByteView::npos ? 0 : slash);
  }
  return key.ends_with("/secrets");
}

/// Parses `PROVIDER:VERSION:KEY:`. With KMS, the last part is the name of the plugin.
StoredValue identify_encrypted(ByteView rest) {
  const auto parts = split(rest.substr(0, 512), ':');
  if (parts.size() < 4 || !is_identifier(parts[0]) || !is_identifier(parts[1])) return {};
  StoredValue out{.encoding = StoredValue::Encoding::kEncrypted, .header = {Node::Kind::kObject}};
  std::size_t i = 0;
  for (const char* name : {"provider", "providerVersion", "keyName"}) {
    rest.remove_prefix(parts[i].size() + 1);
    out.header.add(name, {Node::Kind::kText, parts[i++]});
  }
  if (parts[0] != "kms" || parts[1] != "v2") return out;
  const Node kms = decode_message(rest, {.fields = kKmsFields}, UnknownFields::kSkip);
  if (kms["keyId"].exists()) out.header.children.push_back(kms["keyId"]);
  return out;
}

bool may_be_json_object(ByteView value) {
  // A search for the rare `V` rules out most other values before memmem() has built its table.
  return trim_space(value).starts_with('{') && value.find('V') != ByteView::npos &&
         contains(value, "\"apiVersion\"");
}

StoredValue identify_object(ByteView value) {
  if (value.starts_with(kProtobufPrefix)) {
    const Node envelope = decode_message(value.substr(kProtobufPrefix.size()),
                                         {.fields = kEnvelope}, UnknownFields::kSkip);
    StoredValue out{StoredValue::Encoding::kProtobuf, false, envelope["type"],
                    envelope["body"].text};
    const Node object = decode_message(out.body, {.fields = kSummarized}, UnknownFields::kSkip);
    if (!object["metadata"].exists()) return {};
    out.header.children.push_back(object["metadata"]);
    return out;
  }
  if (value.starts_with(kCborPrefix))
    return {.encoding = StoredValue::Encoding::kCbor, .header = parse_cbor_object(value)};
  if (!may_be_json_object(value)) return {};
  return {.encoding = StoredValue::Encoding::kJson, .header = parse_json_object(value)};
}

/// Whether the header looks intact. The fields that a Secret's summary shows are checked too,
/// because a corrupt field could include the Secret's data.
bool is_well_formed(const StoredValue& stored) {
  for (const char* name : {"apiVersion", "kind"}) {
    const Node& field = stored.header[name];
    if (field.kind != Node::Kind::kText || field.text.empty() || !is_identifier(field.text))
      return false;
  }
  for (const char* name : {"name", "namespace", "uid", "creationTimestamp", "deletionTimestamp"}) {
    if (stored.secret && !is_identifier(stored.header["metadata"][name].text)) return false;
  }
  return true;
}

bool has_kubernetes_prefix(ByteView value) {
  return is_encrypted(value) || is_framed(value) || value.starts_with(kProtobufPrefix) ||
         value.starts_with(kCborPrefix);
}

}  // namespace

bool may_be_object(ByteView value) {
  return has_kubernetes_prefix(value) || may_be_json_object(value);
}

bool is_encrypted(ByteView value) { return value.starts_with(kEncryptedPrefix); }

bool may_contain_secret(ByteView bytes) {
  if (contains(bytes, "/registry/secrets/")) return true;
  if (!contains(bytes, "Secret")) return false;
  // Look for the kind `Secret` in protobuf (after its length, 6), YAML, JSON and CBOR. In CBOR, `D`
  // and `F` are the heads of byte strings of 4 and 6 bytes.
  return contains(bytes, "\x06Secret") || contains(bytes, "kind: Secret") ||
         (contains(bytes, "\"kind") && contains(bytes, "\"Secret")) ||
         (contains(bytes, "Dkind") && contains(bytes, "FSecret")) ||  // byte strings of CBOR
         (bytes.starts_with(kProtobufPrefix) && contains(bytes.substr(0, 24), "Secret"));
}

StoredValue identify(ByteView key, ByteView value, SecretSearch search) {
  const auto unframed = unframe(value);
  if (unframed) value = *unframed;
  StoredValue out = is_encrypted(value) ? identify_encrypted(value.substr(kEncryptedPrefix.size()))
                                        : identify_object(value);
  out.compressed = unframed.has_value();
  const std::string& kind = out.header["kind"].text;
  out.secret = is_secret_key(key) || kind == "Secret" || kind == "SecretList";
  if (out.encoding == StoredValue::Encoding::kEncrypted || is_well_formed(out)) return out;
  return {.secret = out.secret || (search == SecretSearch::kYes && may_contain_secret(value))};
}

/// The message types of a FileDescriptorSet that the user has supplied.
class Descriptors {
 public:
  /// Errors: kInvalidArgument if `bytes` are not a complete descriptor set.
  Result<> load(ByteView bytes);
  /// Finds the message `kind` in a package that ends with the group and the version, such as
  /// `k8s.io.api.apps.v1` for `apps/v1`. Returns null if there is none.
  const google::protobuf::Descriptor* find(const std::string& api_version,
                                           const std::string& kind) const;

 private:
  google::protobuf::SimpleDescriptorDatabase files_;
  google::protobuf::DescriptorPool pool_{&files_};
  std::multimap<std::string, const google::protobuf::Descriptor*> by_name_;
};

Result<> Descriptors::load(ByteView bytes) {
  constexpr int kMaxFiles = 1000;  // The pool follows imports recursively.
  silence_protobuf_log();
  google::protobuf::FileDescriptorSet set;
  if (!set.ParseFromString(std::string(bytes)) || set.file_size() == 0 ||
      set.file_size() > kMaxFiles)
    return fail(Code::kInvalidArgument, "not a descriptor set of 1 to 1000 files");
  for (const auto& file : set.file()) files_.Add(file);  // It ignores a repeated file.
  for (const auto& file : set.file()) {
    const auto* const built = pool_.FindFileByName(file.name());
    if (built == nullptr)
      return fail(Code::kInvalidArgument,
                  truss::quoted(file.name()) + " is invalid, or a file that it imports is missing");
    for (int i = 0; i < built->message_type_count(); ++i)
      by_name_.emplace(built->message_type(i)->name(), built->message_type(i));
  }
  return {};
}

const google::protobuf::Descriptor* Descriptors::find(const std::string& api_version,
                                                      const std::string& kind) const {
  // For example, `apps/v1` matches the package k8s.io.api.apps.v1, and `v1` is in the group core.
  const auto parts = split(api_version, '/');
  const std::string group = parts.size() == 1 ? "core" : split(parts.front(), '.').front();
  const std::string suffix = group + "." + parts.back();
  const google::protobuf::Descriptor* similar = nullptr;
  for (auto [it, end] = by_name_.equal_range(kind); it != end; ++it) {
    const std::string package(it->second->file()->package());
    if (package.ends_with("." + suffix)) return it->second;
    // The group internal.apiserver.k8s.io has the package apiserverinternal.
    if (package.ends_with(suffix)) similar = it->second;
  }
  return similar;
}

Result<std::shared_ptr<const Descriptors>> parse_descriptors(ByteView bytes) {
  auto out = std::make_shared<Descriptors>();
  TRUSS_TRY(out->load(bytes));
  return out;
}

DecodedObject decode_object(const StoredValue& stored, ByteView value,
                            const Descriptors* descriptors) {
  if (stored.encoding == StoredValue::Encoding::kJson ||
      stored.encoding == StoredValue::Encoding::kCbor)
    return {stored.header};
  if (stored.encoding != StoredValue::Encoding::kProtobuf) return {parse_json_object(value)};
  const Node& api_version = stored.header["apiVersion"];
  const Node& kind = stored.header["kind"];
  DecodedObject out;
  if (const auto* type =
          descriptors != nullptr ? descriptors->find(api_version.text, kind.text) : nullptr)
    out.fields = decode_message(stored.body, {.message = type}, UnknownFields::kDecode);
  out.numbered = !out.fields.exists();
  if (out.numbered)
    out.fields = decode_message(stored.body, {.fields = kAnyObject}, UnknownFields::kDecode);
  if (out.fields.exists())
    out.fields.children.insert(out.fields.children.begin(), {api_version, kind});
  return out;
}

std::optional<ObjectMetadata> object_metadata(ByteView value) {
  const StoredValue stored = identify({}, value);
  const Node& metadata = stored.header["metadata"];
  if (!metadata.exists())
    return has_kubernetes_prefix(value) ? std::optional(ObjectMetadata()) : std::nullopt;
  ObjectMetadata out{.readable = true,
                     .api_version = stored.header["apiVersion"].text,
                     .kind = stored.header["kind"].text,
                     .namespace_name = metadata["namespace"].text,
                     .name = metadata["name"].text,
                     .uid = metadata["uid"].text,
                     .marked = metadata["deletionTimestamp"].kind == Node::Kind::kText};
  for (const Node& owner : metadata["ownerReferences"].children)
    out.owners.push_back({owner["kind"].text, owner["name"].text, owner["uid"].text});
  return out;
}

}  // namespace truss::display
