#include <absl/cleanup/cleanup.h>

#include <utility>

#include "checksum_scan.h"
#include "cursor_impl.h"
#include "database.h"
#include "truss/common/check.h"

namespace truss::bolt {

Tx::Impl::Impl(Database& database, const Meta& state, int state_slot, View file_view,
               Writer* own_writer)
    : db(database.shared_from_this()),
      meta(state),
      slot(state_slot),
      view(std::move(file_view)),
      writer(own_writer),
      root(*this, nullptr, {}) {
  root.root = meta.root;
  root.root_checksum = meta.root_checksum;
  root.sequence = meta.sequence;
  if (!writer) return;
  meta.txid = next_txid(state.txid, state_slot);
  if (database.options().defragment_in_commits) moves = database.options().defragment_pages;
}

Tx::Impl::Impl(const Meta& state, View file_view)
    : meta(state), view(std::move(file_view)), root(*this, nullptr, {}) {
  root.root = meta.root;
  root.root_checksum = meta.root_checksum;
  root.sequence = meta.sequence;
}

Tx::Impl::Impl() : root(*this, nullptr, {}), done(true) {
  static const std::string kNoPath = "(moved transaction)";
  view.path = &kNoPath;
}

Tx::Impl::~Impl() { finish(); }

Tx::Impl::Pin::Pin(const Impl& tx) : tx_(std::const_pointer_cast<Impl>(tx.shared_from_this())) {
  ++tx_->pins_;
}

Tx::Impl::Pin::~Pin() {
  if (--tx_->pins_ == 0 && tx_->done) tx_->release();
}

void Tx::Impl::finish() {
  done = true;
  if (pins_ == 0) release();
}

void Tx::Impl::release() {
  if (!view.map) return;
  // A mapping holds the file open, and with it the lock of a database closed meanwhile.
  view.map.reset();
  view.page_limit = 0;
  const auto callbacks = std::move(on_commit);  // They may hold buckets, and thus this object.
  if (!db) return;
  if (!writer) return db->end_read(meta.txid);
  writer->freelist.rollback();
  db->end_write();
}

Result<> Tx::Impl::check_open() const {
  if (done)
    return fail(Code::kFailedPrecondition, "bolt " + *view.path + ": the transaction has ended");
  return {};
}

Result<> Tx::Impl::check_writable() const {
  TRUSS_TRY(check_open());
  if (writer && pins_ == 0 && !db->closed()) return {};
  const char* why = !writer        ? "a read transaction can't write"
                    : db->closed() ? "the database has been closed"
                                   : "a callback can't change the transaction that called it";
  return fail(Code::kFailedPrecondition, "bolt " + *view.path + ": " + why);
}

Result<> Tx::Impl::free(Run run) {
  if (run.count == 0 || writer->freelist.free(run)) return {};
  return fail(Code::kCorruption, "bolt " + *view.path + ": pages [" + std::to_string(run.first) +
                                     ", " + std::to_string(run.first + run.count) +
                                     ") are referenced twice, already free, or outside the file");
}

Error Tx::Impl::corrupt_page(std::uint64_t id) const {
  // A listener that reads the page again must not be called recursively.
  thread_local bool listening = false;
  const Pin pin(*this);
  if (!done && !listening && db && !db->closed() && db->options().on_corruption) {
    listening = true;
    const absl::Cleanup reset = [] { listening = false; };
    for (const Corruption& found : locate_corruption(view, meta, id))
      db->options().on_corruption(found);
  }
  return view.explain(id);
}

bool Tx::Impl::writes_checksums() const {
  return view.checksums || db->options().page_checksums.value_or(false);
}

char* Tx::Impl::new_page(std::uint64_t id, std::uint64_t pages) {
  const std::uint64_t size = pages * view.page_size;
  char* room = static_cast<char*>(writer->objects.allocate(size));
  dirty.push_back({id, size, room});
  return room;
}

Tx::Tx(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}
Tx::Tx(Tx&&) noexcept = default;
Tx& Tx::operator=(Tx&& other) noexcept {
  Tx previous(std::move(other));
  impl_.swap(previous.impl_);
  return *this;
}
Tx::~Tx() { rollback(); }

Tx::Impl& Tx::impl() const {
  if (!impl_) impl_ = std::make_shared<Impl>();
  return *impl_;
}

TxId Tx::id() const { return TxId(impl().meta.txid); }
bool Tx::writable() const { return impl().writable(); }

std::uint64_t Tx::size_bytes() const {
  const std::uint64_t pages = impl().writable() && !impl().done
                                  ? impl().writer->freelist.high_water()
                                  : impl().meta.high_water;
  return pages * impl().view.page_size;
}

Result<std::optional<Bucket>> Tx::bucket(ByteView name) {
  return Bucket(&impl().root).bucket(name);
}
Result<Bucket> Tx::create_bucket(ByteView name) { return Bucket(&impl().root).create_bucket(name); }
Result<Bucket> Tx::create_bucket_if_absent(ByteView name) {
  return Bucket(&impl().root).create_bucket_if_absent(name);
}
Result<> Tx::remove_bucket(ByteView name) { return Bucket(&impl().root).remove_bucket(name); }
Bucket Tx::top() { return Bucket(&impl().root); }
Cursor Tx::cursor() { return Bucket(&impl().root).cursor(); }

Result<> Tx::commit() {
  const auto tx = impl().shared_from_this();  // A callback may destroy this Tx.
  Result<> committed = tx->commit();
  if (!committed && committed.error().code == Code::kResourceExhausted)
    tx->db->reclaim_pending_pages();
  return committed;
}
void Tx::on_commit(std::function<void()> then) {
  if (then && impl().check_open()) impl_->on_commit.push_back(std::move(then));
}
void Tx::drop_resident() const {
  if (!impl().done) impl().view.map->drop_resident();
}
void Tx::rollback() {
  if (impl_) impl_->finish();
}

const View& view_of(const Tx& tx) { return Tx::Impl::of(tx).view; }
const Meta& meta_of(const Tx& tx) { return Tx::Impl::of(tx).meta; }
Result<std::string> image_head(const Tx& tx) { return Tx::Impl::of(tx).image_head(); }

}  // namespace truss::bolt
