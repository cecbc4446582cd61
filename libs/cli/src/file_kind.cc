#include "truss/tool/file_kind.h"

#include <algorithm>
#include <bit>
#include <cstdint>
#include <string_view>

#include "truss/common/coding.h"
#include "truss/common/zeros.h"
#include "truss/datadir/data_dir.h"
#include "truss/datadir/database_owner.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/next.h"
#include "truss/tool/piped_input.h"
#include "typed.h"

// recognize_file() reads the first mebibyte. If that has a bolt page, the file is a corrupt bolt
// file, unless its page size is unsupported or a terminal has changed its line endings. Otherwise
// the function tries known signatures, a bolt file after other data, and a scan of the whole file.
// Each `by_*` function returns nullopt if its case does not apply.
namespace truss::tool {
namespace {

using namespace std::string_view_literals;
constexpr auto kCompressed = OtherFile::Packing::kCompressed;

struct Signature {
  std::size_t offset;
  ByteView bytes;
  const char* what;
  const char* command = nullptr;  ///< the command to suggest; the file name is appended
  OtherFile::Packing packing = OtherFile::Packing::kNone;
  bool unpacks = false;  ///< `command` decompresses the file to standard output
};

constexpr Signature kSignatures[] = {
    {0, "\x1f\x8b\x08"sv, "is compressed with gzip", "gzip -dc", kCompressed, true},
    {0, "\x28\xb5\x2f\xfd"sv, "is compressed with zstd", "zstd -dc", kCompressed, true},
    {0, "\3757zXZ\0"sv, "is compressed with xz", "xz -dc", kCompressed, true},
    {0, "BZh"sv, "is compressed with bzip2", "bzip2 -dc", kCompressed, true},
    {0, "\x04\x22\x4d\x18"sv, "is compressed with lz4", "lz4 -dc", kCompressed, true},
    {4, "sNaPpY"sv, "is compressed with snappy: unpack it first", nullptr, kCompressed},
    {0, "PK\3\4"sv, "is compressed with zip: unpack it first", "unzip -l", kCompressed},
    {0, "7z\xbc\xaf"sv, "is compressed with 7-Zip: unpack it first", "7z l", kCompressed},
    {257, "ustar"sv, "is a tar archive: unpack it first", "tar -tvf", OtherFile::Packing::kArchive},
    {0, "Salted__"sv, "is encrypted with openssl: decrypt it first"},
    {0, "age-encryption.org/"sv, "is encrypted with age: decrypt it first"},
    {0, "TRUSSARC"sv,
     "is a single object from a backup archive: give snapctl the archive's top directory, which "
     "contains the timeline directories"},
    {0, "SQLite format 3\0"sv, "is an SQLite database, not a bolt file"},
    {16, "\xde\xc0\xef\xbe"sv, "is an LMDB database, not a bolt file"},
    {0, "\177ELF"sv, "is a program or a core dump, not a bolt file"},
    {16, "\xed\x0c\xda\xed"sv,
     "is a bolt file from a big-endian machine, such as s390x: read it on a big-endian machine",
     "bbolt check"},
};

constexpr std::uint64_t kSmallestPage = 1024;
constexpr std::uint64_t kChunkBytes = 1 << 20;

bool has_at(ByteView bytes, std::size_t offset, ByteView part) {
  return bytes.size() >= offset && bytes.substr(offset).starts_with(part);
}

/// Whether `page`, which is at `offset` in the file, starts like a bolt page.
/// Format: a page starts with its ID and its type: 1 for a branch, 2 for a leaf and 4 for a meta
/// page. In a meta page, the magic number follows. `offset / id` must be a possible page size.
bool is_bolt_page(ByteView page, std::uint64_t offset) {
  if (offset == 0) return has_at(page, 16, "\xed\xda\x0c\xed");
  if (page.size() < 16) return false;
  const auto id = load_le<std::uint64_t>(page.data());
  const auto type = load_le<std::uint16_t>(page.data() + 8);
  if (id == 0 || offset % id != 0 || offset / id < kSmallestPage) return false;
  return std::has_single_bit(offset / id) && (id == 1 ? type == 4 : type == 1 || type == 2);
}

bool has_bolt_page(ByteView chunk, std::uint64_t offset) {
  for (std::size_t at = 0; at < chunk.size(); at += kSmallestPage)
    if (is_bolt_page(chunk.substr(at), offset + at)) return true;
  return false;
}

bool looks_like_text(ByteView head) {
  return std::ranges::none_of(head, [](char c) {
    return static_cast<unsigned char>(c) < ' ' && "\t\n\r\f\033"sv.find(c) == ByteView::npos;
  });
}

std::string list_neighbours(const std::string& path) {
  return command_line({"ls", "-l", parent_path(path)});
}

OtherFile describe_signature(const Signature& kind, const std::string& path) {
  if (kind.command == nullptr) return {kind.what, list_neighbours(path), kind.packing};
  const std::string command = std::string(kind.command) + " " + command_line({path});
  if (!kind.unpacks) return {kind.what, command, kind.packing};
  return {std::string(kind.what) + ": unpack it first",
          command + " > " + command_line({beside(path, ".unpacked")}), kind.packing};
}

std::optional<OtherFile> by_signature(ByteView head, const std::string& path) {
  for (const Signature& kind : kSignatures)
    if (has_at(head, kind.offset, kind.bytes)) return describe_signature(kind, path);
  const std::string info = command_line({"walctl", "info", parent_path(path)});
  // Format: a WAL segment starts with a frame length, followed by a CRC record.
  if (has_at(head, 1, "\0\0\0\0\0\0"sv) && has_at(head, 8, "\x08\x04\x10"))
    return OtherFile{"is a segment of a write-ahead log, not a bolt file", info};
  if (path.ends_with(".snap") && head.starts_with('\x08'))
    return OtherFile{
        "is a .snap file, which holds the cluster membership but no keys: the keys are in "
        "member/snap/db",
        info};
  return std::nullopt;
}

/// Recognizes a bolt file whose page size bbolt accepts but Truss does not. A second meta page at
/// that offset proves that the page size field is not just corrupt.
std::optional<OtherFile> by_page_size(File& file, ByteView head, const std::string& path) {
  // The 12 bytes from kMagicAt on are the meta page's magic number, version and page size.
  constexpr std::size_t kMagicAt = 16, kSizeAt = 24, kThroughSize = 12;
  constexpr std::uint64_t kLargestPage = 16 << 20;
  if (head.size() < kMagicAt + kThroughSize || !is_bolt_page(head, 0)) return std::nullopt;
  const std::uint64_t size = load_le<std::uint32_t>(head.data() + kSizeAt);
  if (size == 0 || (std::has_single_bit(size) && size >= kSmallestPage && size <= kLargestPage))
    return std::nullopt;
  std::string second(kThroughSize, '\0');
  if (!file.pread(second, size + kMagicAt) || !has_at(head, kMagicAt, second)) return std::nullopt;
  return OtherFile{
      "is a bolt file with pages of " + std::to_string(size) +
          " bytes: Truss supports only page sizes that are powers of two from 1 KiB to 16 MiB",
      command_line({"bbolt", "compact", "-o", beside(path, ".new"), path})};
}

/// Recognizes a bolt file that follows other output, such as a message that went to the same pipe.
/// The first meta page states the distance to the second one, which rules out a coincidence.
std::optional<OtherFile> by_leading_bytes(ByteView head, const std::string& path) {
  constexpr ByteView kFirstPage = "\0\0\0\0\0\0\0\0\4\0\0\0\0\0\0\0\xed\xda\x0c\xed"sv;
  constexpr std::size_t kMagicAt = 16, kSizeAt = 24;
  const std::size_t start = head.find(kFirstPage);
  if (start == ByteView::npos || head.size() - start < kSmallestPage) return std::nullopt;
  const std::uint64_t page_size = load_le<std::uint32_t>(head.data() + start + kSizeAt);
  if (page_size < kSmallestPage ||
      !has_at(head, start + page_size + kMagicAt, kFirstPage.substr(kMagicAt)))
    return std::nullopt;
  return OtherFile{
      "has " + std::to_string(start) + " bytes of other data before a bolt file: remove them first",
      command_line({"tail", "-c", "+" + std::to_string(start + 1), path}) + " > " +
          command_line({beside(path, ".trimmed")})};
}

/// Recognizes a bolt file in which a terminal, such as that of `docker exec -t`, has put a carriage
/// return before every line feed. Every etcd record starts with a line feed byte.
std::optional<OtherFile> by_line_endings(ByteView head, const std::string& path) {
  constexpr std::ptrdiff_t kMinLineFeeds = 4;
  const auto lone = [](char before, char c) { return c == '\n' && before != '\r'; };
  if (std::ranges::count(head, '\n') < kMinLineFeeds ||
      std::ranges::adjacent_find(head, lone) != head.end())
    return std::nullopt;
  return OtherFile{
      "appears to have passed through a terminal, which turned every LF into CRLF: undo that first",
      command_line({"perl", "-pe", "s/\\r\\n/\\n/"}) + " < " + command_line({path}) + " > " +
          command_line({beside(path, ".binary")})};
}

/// Searches the rest of the file for bolt pages, because corruption may have overwritten its start.
std::optional<OtherFile> by_contents(File& file, ByteView head, const std::string& path) {
  bool zeros = all_zero(head);
  std::string buffer(head.size() < kChunkBytes ? 0 : kChunkBytes, '\0');
  for (std::uint64_t at = kChunkBytes; !buffer.empty(); at += kChunkBytes) {
    const auto read = file.pread(buffer, at);
    buffer.resize(read.value_or(0));
    if (!read || has_bolt_page(buffer, at)) return std::nullopt;
    zeros = zeros && all_zero(buffer);
  }
  if (head.empty()) return OtherFile{"is empty: look for another copy", list_neighbours(path)};
  if (zeros) return OtherFile{"contains only zeros: look for another copy", list_neighbours(path)};
  if (looks_like_text(head))
    return OtherFile{"is text, not a bolt file", command_line({"head", "-c", "500", path})};
  return OtherFile{
      "is not a bolt file (it contains no bolt pages): it may be encrypted or belong to another "
      "program",
      list_neighbours(path)};
}

std::optional<OtherFile> recognize_file(FileSystem& fs, const std::string& path) {
  const auto file = fs.open(path, {});
  if (!file) return std::nullopt;
  std::string head(std::min((*file)->size().value_or(kChunkBytes), kChunkBytes), '\0');
  if (!(*file)->pread(head, 0)) return std::nullopt;
  // A bolt file consists of whole pages, and a snapshot adds a hash of 32 bytes.
  const std::uint64_t rest = (*file)->size().value_or(0) % kSmallestPage;
  const bool whole_pages = rest == 0 || rest == 32;
  if (has_bolt_page(head, 0)) {
    auto other = by_page_size(**file, head, path);
    return other || whole_pages ? other : by_line_endings(head, path);
  }
  if (auto known = by_signature(head, path)) return known;
  if (auto shifted = by_leading_bytes(head, path)) return shifted;
  auto other = by_contents(**file, head, path);
  // If the file is a member's database, the member's WAL may still contain the keys.
  const datadir::DataDir member = datadir::owner_of_database(fs, path);
  if (other && !member.wal.empty())
    other->next = command_line({"walctl", "fsck", parent_path(member.wal)});
  return other;
}

}  // namespace

std::optional<OtherFile> other_file(FileSystem& fs, const std::string& path) {
  auto other = recognize_file(fs, path);
  // No other command can read a pipe that this one has consumed.
  if (other && names_piped_input(path)) other->next = typed().help;
  return other;
}

Error with_file_kind(FileSystem& fs, const std::string& path, Error error) {
  if (exit_code_of(error) != kCorruptInput) return error;
  if (error.code == Code::kNotFound) error = {Code::kCorruption, error.message};
  if (const auto other = other_file(fs, path)) {
    error.message = path + ": " + other->what;
    error.suggestion = Suggestion(other->next);
  }
  return error;
}

}  // namespace truss::tool
