#pragma once

#include "truss/wal/sync_record.h"

namespace truss::wal {

inline constexpr std::size_t kWordBytes = sizeof(std::uint64_t);
/// Ten fixed fields, the terms and the CRC.
inline constexpr std::size_t kSyncRecordBytes = (10 + 2 * LogTerms::kMaxTerms + 1) * kWordBytes;
/// The identity of the file, which follows the record: its inode, its creation time and a CRC.
inline constexpr std::size_t kSyncFileIdentityBytes = 3 * kWordBytes;
static_assert(kSyncRecordBytes + kSyncFileIdentityBytes <= kSectorBytes);

}  // namespace truss::wal
