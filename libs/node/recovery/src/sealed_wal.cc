#include "truss/recovery/sealed_wal.h"

namespace truss::recovery {

bool is_sealed(FileSystem& files, const std::string& wal_dir) {
  return exists(files, join_path(wal_dir, kSealedSegment.file_name()));
}

Result<> check_not_sealed(FileSystem& files, const datadir::DataDir& dir) {
  if (!is_sealed(files, dir.wal)) return {};
  return fail(Code::kFailedPrecondition,
              dir.wal + ": `walctl reset-members` was interrupted; run it with --undo " +
                  dir.remember_undo() + ", which loses nothing, and then repeat it");
}

}  // namespace truss::recovery
