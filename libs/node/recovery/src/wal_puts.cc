#include "wal_puts.h"

#include "renamed_files.h"
#include "truss/apply/log_request.h"
#include "truss/raft/codec.h"
#include "truss/recovery/settings.h"
#include "truss/wal/salvage.h"
#include "truss/wal/scan.h"

namespace truss::recovery {
namespace {

using PutVisitor = std::function<void(const mvcc::PutRequest&)>;

/// `op` is the variant of a LogRequest or of a RequestOp.
template <class Op>
void visit_puts_of(const Op& op, const PutVisitor& visit) {
  if (const auto* put = std::get_if<mvcc::PutRequest>(&op)) visit(*put);
  const auto* txn = std::get_if<mvcc::TxnRequest>(&op);
  if (txn == nullptr) return;
  for (const mvcc::RequestOp& nested : txn->success) visit_puts_of(nested.op, visit);
  for (const mvcc::RequestOp& nested : txn->failure) visit_puts_of(nested.op, visit);
}

void visit_segments(FileSystem& files, const std::string& wal_dir,
                    const std::vector<wal::SegmentName>& names, const PutVisitor& visit) {
  const auto on_record = [&](const wal::inspect::ScannedRecord& scanned) {
    if (scanned.record.type != wal::RecordType::kEntry) return;
    const auto entry = raft::decode_entry(scanned.record.data);
    if (!entry || entry->type != raft::EntryType::kNormal || entry->data.empty()) return;
    if (const auto request = decode_log_request(entry->data.view())) {
      visit_puts_of(request->op, visit);
    }
  };
  (void)wal::inspect::scan(files, wal_dir, names,
                           {on_record, [](const wal::inspect::Fault&) {}, {}});
}

}  // namespace

void for_each_wal_put(FileSystem& files, const std::string& wal_dir, const PutVisitor& visit) {
  if (const auto names = wal::inspect::segments_of(files, wal_dir))
    visit_segments(files, wal_dir, *names, visit);
  for (const std::string& file : files.list(wal_dir).value_or(std::vector<std::string>())) {
    const auto name = wal::parse_segment_name(file.substr(0, file.rfind('.')));
    if (!name || !file.ends_with(wal::kCorruptSuffix)) continue;
    RenamedFiles view(files, wal_dir);
    view.show_as(file, name->file_name());
    visit_segments(view, wal_dir, {*name}, visit);
  }
}

}  // namespace truss::recovery
