#include "truss/bolt/inspection.h"

#include "truss/bolt/meta_pages.h"
#include "tx_impl.h"

namespace truss::bolt {
namespace {

std::optional<MetaFault> check_meta_page(ByteView head, int slot, std::uint64_t page_size) {
  const auto id = static_cast<std::uint64_t>(slot);
  if (id * page_size + kMetaBytes > head.size())
    return MetaFault{slot, "the file is too short", true};
  const ByteView page = head.substr(id * page_size);
  const auto meta = decode_tree_meta(page);
  if (!meta) return MetaFault{slot, meta.error().message, true};
  if (meta->page_size != page_size) {
    return MetaFault{
        slot, "it records an unexpected page size of " + std::to_string(meta->page_size), true};
  }
  // The zeros that replaced the checksum may also have replaced the transaction ID before it.
  if (load_le<std::uint64_t>(page.data() + kMetaBytes - 8) == 0)
    return MetaFault{slot, "its checksum is missing", true};
  if (load_le<std::uint64_t>(page.data()) != id ||
      load_le<std::uint16_t>(page.data() + 8) != kMetaFlag)
    return MetaFault{slot, "the page header has the wrong page number or type for a meta page"};
  return std::nullopt;
}

}  // namespace

Tx read_mapped_state(View view, const Meta& meta) {
  view.checksums = meta.root_checksum.has_value();
  return Tx(std::make_shared<Tx::Impl>(meta, std::move(view)));
}

std::string MetaFault::message(const std::string& path, std::uint64_t page_size) const {
  return "bolt " + path + ": meta page " + std::to_string(slot) + " at offset " +
         std::to_string(static_cast<std::uint64_t>(slot) * page_size) + ": " + what;
}

std::vector<MetaFault> check_meta_pages(ByteView head, std::uint64_t page_size) {
  std::vector<MetaFault> faults;
  for (const int slot : {0, 1}) {
    if (auto fault = check_meta_page(head, slot, page_size)) faults.push_back(*std::move(fault));
  }
  return faults;
}

}  // namespace truss::bolt
