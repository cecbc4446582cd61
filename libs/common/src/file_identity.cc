#include "truss/common/file_identity.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

namespace truss {

std::optional<FileIdentity> identify_file(const std::string& path) {
  struct statx info {};
  if (::statx(AT_FDCWD, path.c_str(), 0, STATX_INO | STATX_BTIME | STATX_MNT_ID, &info) != 0) {
    return std::nullopt;
  }
  FileIdentity identity{.inode = info.stx_ino};
  if ((info.stx_mask & STATX_BTIME) != 0) {
    identity.created_ns =
        static_cast<std::uint64_t>(info.stx_btime.tv_sec) * 1'000'000'000 + info.stx_btime.tv_nsec;
  }
  identity.mount = (info.stx_mask & STATX_MNT_ID) != 0
                       ? info.stx_mnt_id
                       : makedev(info.stx_dev_major, info.stx_dev_minor);
  return identity;
}

}  // namespace truss
