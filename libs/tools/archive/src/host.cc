#include "truss/archive/host.h"

#include "format/crypto.h"

namespace truss::archive {

std::string Host::scratch_path() const {
  return join_path(scratch, "snapctl-" + to_hex(random_bytes(8)));
}

Result<std::unique_ptr<File>> Host::scratch_file() const {
  const std::string path = scratch_path();
  auto file = files.open(path, {.write = true, .create = true, .exclusive = true});
  if (!file) return fail("cannot create a file in the --scratch directory", file.error());
  TRUSS_TRY(files.remove(path));
  return file;
}

}  // namespace truss::archive
