#pragma once

#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor_database.h>

#include <map>
#include <string>

#include "truss/common/bytes.h"
#include "truss/common/error.h"

namespace truss::display {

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

}  // namespace truss::display
