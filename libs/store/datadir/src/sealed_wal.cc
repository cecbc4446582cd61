#include "truss/datadir/sealed_wal.h"

namespace truss::datadir {

bool is_sealed(FileSystem& fs, const std::string& wal_dir) {
  return !wal_dir.empty() && exists(fs, join_path(wal_dir, kSealedSegment));
}

Error interrupted_reset(const DataDir& dir) {
  return {Code::kFailedPrecondition,
          dir.member + ": `walctl reset-members` was interrupted; run it with --undo " +
              dir.remember_undo() + (dir.has_separate_wal() ? " and the member's --wal-dir" : "") +
              ", which loses nothing, and then repeat it"};
}

}  // namespace truss::datadir
