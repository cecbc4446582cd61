#include "truss/archive/store.h"

namespace truss::archive {
namespace {

Result<> upload_once(Store& store, const std::string& name, ByteView bytes) {
  TRUSS_ASSIGN(const auto upload, store.create(name));
  TRUSS_TRY(upload->append(bytes));
  return upload->commit();
}

}  // namespace

Result<> put_object(Store& store, const std::string& name, ByteView bytes) {
  auto put = upload_once(store, name, bytes);
  if (put || put.error().code != Code::kAlreadyExists) return put;
  // An earlier attempt may have succeeded although its response was lost.
  TRUSS_ASSIGN(const std::string there, store.read(name, 0, bytes.size() + 1));
  if (there == bytes) return {};
  return put;
}

}  // namespace truss::archive
