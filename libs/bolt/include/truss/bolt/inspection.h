#pragma once

#include <optional>
#include <string>
#include <vector>

#include "truss/bolt/bolt.h"
#include "truss/bolt/meta.h"
#include "truss/bolt/page.h"

/// Support for tools that examine a file that they do not own.
namespace truss::bolt {

/// Returns a read transaction on the state `meta` of a file that the caller has mapped. It verifies
/// pages like any other transaction, and its keys and values point into `view`. It takes no lock
/// and pins no page, so the caller detects a concurrent writer with CommitWatch. `view.path` must
/// outlive the transaction, which cannot be used with ImmutableLookup or Tx::write_to().
Tx read_mapped_state(View view, const Meta& meta);

struct MetaFault {
  int slot = 0;
  std::string what;
  /// The page may have recorded a later commit than the one that readers see.
  bool may_hide_commit = false;

  /// Returns one line that names the file, the page and its offset.
  std::string message(const std::string& path, std::uint64_t page_size) const;
};

/// Checks both meta pages in `head`, which read_head() has returned. This is stricter than opening
/// the file: it also checks the page headers, and rejects a checksum of 0.
std::vector<MetaFault> check_meta_pages(ByteView head, std::uint64_t page_size);

}  // namespace truss::bolt
