#include "truss/waltool/salvage_mark.h"

#include "truss/bolt/meta_pages.h"
#include "truss/common/crc32c.h"
#include "truss/schema/records.h"
#include "truss/snap/image.h"

// The mark consists of kSalvageMagic, the CRC-32C of the current meta page's fields, and the number
// of revisions. Both numbers have 8 bytes.
namespace truss::waltool {
namespace {

constexpr std::string_view kSalvageMagic = "truss-incomplete";
constexpr std::size_t kSalvageMarkOffset = 512;
constexpr std::size_t kSalvageMarkBytes = kSalvageMagic.size() + 16;
static_assert(kSalvageMarkOffset + kSalvageMarkBytes <= bolt::kMinPageSize);

/// Returns what a mark starts with in the file that starts with `head`, or nullopt if that file has
/// no valid meta page.
std::optional<std::string> salvage_mark_prefix(ByteView head) {
  const auto choice = bolt::choose_meta(head, "");
  if (!choice || head.size() < kSalvageMarkOffset + kSalvageMarkBytes) return std::nullopt;
  const std::size_t page = choice->slot == 0 ? 0 : choice->meta.page_size;
  return std::string(kSalvageMagic) +
         schema::encode_u64(crc32c(head.substr(page, bolt::kMetaBytes)));
}

}  // namespace

Result<std::optional<SalvageMark>> read_salvage_mark(File& file) {
  TRUSS_ASSIGN(const std::string head, bolt::read_head(file));
  const auto prefix = salvage_mark_prefix(head);
  if (!prefix) return std::nullopt;
  const ByteView stored = ByteView(head).substr(kSalvageMarkOffset, kSalvageMarkBytes);
  if (!stored.starts_with(*prefix)) return std::nullopt;
  TRUSS_ASSIGN(const std::uint64_t revisions, schema::decode_u64(stored.substr(prefix->size())));
  return std::optional(SalvageMark{revisions});
}

Result<> write_salvage_mark(File& file, std::optional<SalvageMark> mark) {
  TRUSS_ASSIGN(const std::string head, bolt::read_head(file));
  const auto prefix = salvage_mark_prefix(head);
  if (!prefix) return {};
  TRUSS_TRY(file.pwrite(
      mark ? *prefix + schema::encode_u64(mark->revisions) : std::string(kSalvageMarkBytes, '\0'),
      kSalvageMarkOffset));
  TRUSS_ASSIGN(const std::uint64_t size, file.size());
  if (!snap::has_image_hash(size)) return {};
  return snap::write_image_hash(file, size - snap::kImageHashBytes).transform([](const auto&) {});
}

}  // namespace truss::waltool
