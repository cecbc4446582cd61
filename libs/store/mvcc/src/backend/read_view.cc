#include <algorithm>
#include <cstring>

#include "backend/backend_impl.h"
#include "backend/long_read.h"
#include "truss/bolt/immutable_lookup.h"

namespace truss::mvcc {

ReadView::ReadView(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
ReadView::ReadView(ReadView&&) noexcept = default;
ReadView& ReadView::operator=(ReadView&&) noexcept = default;
ReadView::~ReadView() = default;

const StoredRecord* ReadView::Impl::in_memory(Revision revision) const {
  for (auto slice = slices.rbegin(); slice != slices.rend(); ++slice) {
    if (revision < slice->batch->records[0].revision) continue;
    const std::size_t at = slice->lower_bound(revision);
    const bool found = at < slice->size && slice->batch->records[at].revision == revision;
    return found ? &slice->batch->records[at] : nullptr;
  }
  return nullptr;
}

Unexpected ReadView::Impl::missing(Revision revision) const {
  return fail(Code::kCorruption, file->db->path() + ": no record of revision " +
                                     std::to_string(revision.main) + "/" +
                                     std::to_string(revision.sub));
}

namespace {

/// Moves the values that point into the file into one shared block.
void own(std::vector<KeyValue>& kvs, std::size_t from, std::size_t total) {
  const SharedBytes block = SharedBytes::build(total, [&](char* out) {
    for (std::size_t i = from; i < kvs.size(); ++i) {
      if (!kvs[i].owner.empty()) continue;
      if (!kvs[i].record.empty()) {
        std::memcpy(out, kvs[i].record.data(), kvs[i].record.size());
      }
      out += kvs[i].record.size();
    }
  });
  std::size_t offset = 0;
  for (std::size_t i = from; i < kvs.size(); ++i) {
    if (!kvs[i].owner.empty()) continue;
    kvs[i].record = block.view().substr(offset, kvs[i].record.size());
    kvs[i].owner = block;
    offset += kvs[i].record.size();
  }
}

Result<> decode_records(std::span<KeyValue> kvs) {
  for (KeyValue& kv : kvs) {
    TRUSS_ASSIGN(kv.kv, schema::decode_key_value(kv.record));
  }
  return {};
}

}  // namespace

Result<std::size_t> ReadView::Impl::locate_in_file(std::span<const Revision> revisions,
                                                   std::span<KeyValue> out, Places& places) const {
  TRUSS_CHECK(file != nullptr);
  std::sort(places.begin(), places.end(),
            [&](std::size_t a, std::size_t b) { return revisions[a] < revisions[b]; });
  using Misses = bolt::ImmutableLookup::Misses;
  const bool is_point_read = cold_reads != nullptr && places.size() <= ColdReads::kMaxRecords;
  const MonoTime start = is_point_read ? cold_reads->begin_read() : MonoTime{};
  bolt::ImmutableLookup lookup(
      file->keys, is_point_read && cold_reads->is_cold() ? Misses::kExact : Misses::kReadAhead);
  LongRead read;
  std::size_t total = 0;
  for (const std::size_t place : places) {
    read.read_one();
    TRUSS_ASSIGN(const auto value, lookup.get(RevisionKey(revisions[place]).view()));
    if (!value) return missing(revisions[place]);
    out[place].record = *value;
    total += value->size();
  }
  if (is_point_read) cold_reads->end_read(start, places.size());
  return total;
}

Result<std::size_t> ReadView::Impl::locate(std::span<const Revision> revisions,
                                           std::vector<KeyValue>& out) const {
  const std::size_t from = out.size();
  out.resize(from + revisions.size());
  Places in_file;
  for (std::size_t i = 0; i < revisions.size(); ++i) {
    if (const StoredRecord* record = in_memory(revisions[i])) {
      out[from + i].owner = record->bytes;
      out[from + i].record = record->bytes.view();
    } else {
      in_file.push_back(i);
    }
  }
  if (in_file.empty()) return 0;
  return locate_in_file(revisions, std::span(out).subspan(from), in_file);
}

Result<> ReadView::fetch(std::span<const Revision> revisions, std::vector<KeyValue>& out) {
  const std::size_t from = out.size();
  TRUSS_ASSIGN(const std::size_t in_file, impl_->locate(revisions, out));
  if (in_file > 0) own(out, from, in_file);
  return decode_records(std::span(out).subspan(from));
}

Result<std::shared_ptr<const void>> ReadView::fetch_in_place(std::span<const Revision> revisions,
                                                             std::vector<KeyValue>& out) {
  const std::size_t from = out.size();
  TRUSS_TRY(impl_->locate(revisions, out));
  TRUSS_TRY(decode_records(std::span(out).subspan(from)));
  return impl_->file;
}

Result<bool> ReadView::Impl::scan_bolt(Revision& next, Revision last, const Visitor& visit) {
  auto cursor = file->keys.cursor();
  TRUSS_ASSIGN(auto pair, cursor.seek(RevisionKey(next).view()));
  LongRead read;
  while (pair) {
    read.read_one();
    TRUSS_ASSIGN(const auto decoded, schema::decode_revision(pair->key));
    if (decoded.revision >= last) break;
    next = {decoded.revision.main, decoded.revision.sub + 1};
    TRUSS_ASSIGN(const bool go_on, visit({decoded.revision, decoded.tombstone, pair->key,
                                          pair->value, SharedBytes()}));
    if (!go_on) return false;
    TRUSS_ASSIGN(pair, cursor.next());
  }
  return true;
}

Result<bool> ReadView::Impl::scan_memory(Revision& next, Revision last, const Visitor& visit) {
  for (const BatchSlice& slice : slices) {
    for (std::size_t i = slice.lower_bound(next); i < slice.size; ++i) {
      const StoredRecord& record = slice.batch->records[i];
      if (record.revision >= last) return true;
      next = {record.revision.main, record.revision.sub + 1};
      const RevisionKey key(record.revision, record.tombstone);
      TRUSS_ASSIGN(const bool go_on, visit({record.revision, record.tombstone, key.view(),
                                            record.bytes.view(), record.bytes}));
      if (!go_on) return false;
    }
  }
  return true;
}

Result<> ReadView::read_leaves(bolt::LeafReader& reader) {
  TRUSS_CHECK(impl_->file != nullptr);
  return bolt::read_leaves(impl_->file->keys, reader);
}

Result<> ReadView::read_leaves(std::span<bolt::LeafReader* const> readers) {
  TRUSS_CHECK(impl_->file != nullptr);
  return bolt::read_leaves(impl_->file->keys, readers);
}

Result<> ReadView::scan(Revision first, Revision last, const Visitor& visit) {
  bool go_on = true;
  if (impl_->file != nullptr) {
    TRUSS_ASSIGN(go_on, impl_->scan_bolt(first, last, visit));
  }
  if (go_on) TRUSS_TRY(impl_->scan_memory(first, last, visit));
  return {};
}

}  // namespace truss::mvcc
