#pragma once

#include "bucket_impl.h"
#include "truss/bolt/tree_walk.h"
#include "tx_impl.h"

namespace truss::bolt {

/// A TreeWalk over one bucket of a read transaction. It reports corrupt pages to
/// Options::on_corruption. A bucket whose `root` is 0 is stored inline in its parent's leaf.
template <class Visitor>
class BucketWalk : public TreeWalk<Visitor> {
 public:
  explicit BucketWalk(const Bucket::Impl& bucket)
      : TreeWalk<Visitor>(bucket.tx.view, nullptr, nullptr), bucket_(bucket) {}

  Subtree root() const {
    return {bucket_.root, {}, /*depth=*/0, /*nesting=*/1, bucket_.root_checksum, Verify::kAll};
  }
  Result<> run() {
    TreeRef top;
    if (bucket_.root == 0 && !bucket_.top(top)) return Unexpected(bucket_.top_error());
    this->visit_contents({}, bucket_.root == 0 ? &top.page : nullptr, root());
    return this->status();
  }
  void on_lost_page(const Subtree& at, const Error& error) {
    static_cast<void>(bucket_.tx.corrupt_page(at.root));  // calls Options::on_corruption
    this->require(Unexpected(error));
  }

 private:
  const Bucket::Impl& bucket_;
};

}  // namespace truss::bolt
