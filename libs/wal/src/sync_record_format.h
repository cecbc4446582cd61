#pragma once

#include "truss/wal/sync_record.h"
#include "truss/wal/wal.h"

namespace truss::wal {

inline constexpr std::size_t kWordBytes = sizeof(std::uint64_t);
/// Ten fixed fields, the terms and the CRC.
inline constexpr std::size_t kSyncRecordBytes = (10 + 2 * LogTerms::kMaxTerms + 1) * kWordBytes;
/// Two words and their CRC. One unused pair follows the record, and then the takeover mark.
inline constexpr std::size_t kWordPairBytes = 3 * kWordBytes;
/// The takeover mark, which follows the identity: the index and term of an entry, and a CRC.
inline constexpr std::size_t kTakeoverOffset = kSyncRecordBytes + kWordPairBytes;
/// The resume point, which follows the takeover mark: its four fields and a CRC.
inline constexpr std::size_t kResumePointOffset = kTakeoverOffset + 3 * kWordBytes;
inline constexpr std::size_t kResumePointBytes = 5 * kWordBytes;
static_assert(kResumePointOffset + kResumePointBytes <= kSectorBytes);

/// Returns the first sector of the sync record's file, or an empty string after an error. The size
/// of the file is ignored, because the writer never truncates a file that a misdirected write has
/// extended.
std::string read_sync_sector(FileSystem& fs, const std::string& path);

/// Appends `point`. A full list first drops every second point, so recent points stay dense.
void add_resume_point(std::vector<ResumePoint>& points, const ResumePoint& point);

/// Returns the bytes at kResumePointOffset in the file of the sync record.
std::string encode_resume_point(const ResumePoint& point);

}  // namespace truss::wal
