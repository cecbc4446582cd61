#include "descriptors.h"

#include <google/protobuf/descriptor.pb.h>

#include "truss/common/join.h"
#include "truss/display/protobuf_log.h"
#include "truss/display/value_display.h"

namespace truss::display {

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

}  // namespace truss::display
