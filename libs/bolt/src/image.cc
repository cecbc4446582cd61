#include <algorithm>

#include "database.h"
#include "truss/bolt/image_verifier.h"
#include "truss/bolt/unused_space.h"

// The image of a read transaction: what `etcdctl snapshot save` puts before its hash.
namespace truss::bolt {
namespace {

constexpr std::uint64_t kPiece = 64 * 1024;

}  // namespace

Result<std::string> Tx::Impl::image_head() const {
  if (writable() || done) {
    return fail(Code::kFailedPrecondition,
                "bolt " + *view.path + ": only an open read transaction can be copied");
  }
  if (view.page_limit < meta.high_water) {
    return fail(Code::kCorruption, "bolt " + *view.path + ": file ends at page " +
                                       std::to_string(view.page_limit) + ", before its last page " +
                                       std::to_string(meta.high_water - 1));
  }
  Meta image = meta;
  image.freelist = kNoFreelist;
  std::string metas(2 * view.page_size, '\0');
  for (int page = 0; page < 2; ++page) {
    image.txid = meta.txid - static_cast<std::uint64_t>(page);
    encode_meta(image, page, metas.data() + static_cast<std::size_t>(page) * view.page_size);
  }
  return metas;
}

Result<> Tx::write_to(const std::function<Result<>(ByteView piece)>& sink) {
  TRUSS_ASSIGN(const std::string head, image_head(*this));
  const Impl& tx = *impl_;
  const View& view = tx.view;
  if (!sink) return fail(Code::kInvalidArgument, "bolt " + *view.path + ": the sink is empty");
  const Impl::Pin pin(tx);
  const std::uint64_t end = size_bytes();
  ImageVerifier verifier(*this);
  TRUSS_TRY(sink(head));
  TRUSS_TRY(verifier.check(0, head));
  TRUSS_ASSIGN(const UnusedPages unused, UnusedPages::of_tree(view, tx.meta));
  std::string piece;
  for (std::uint64_t at = 2 * view.page_size; at < end; at += kPiece) {
    piece.assign(view.base + at, std::min(kPiece, end - at));
    unused.blank(at, piece);
    TRUSS_TRY(verifier.check(at, piece));
    TRUSS_TRY(sink(piece));
  }
  return {};
}

}  // namespace truss::bolt
