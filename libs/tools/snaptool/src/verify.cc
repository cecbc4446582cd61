#include "truss/snaptool/verify.h"

#include <algorithm>

#include "truss/bolt/live_check.h"
#include "truss/bolt/meta.h"
#include "truss/bolt/meta_pages.h"
#include "truss/bolt/sound_root.h"
#include "truss/recovery/database_end.h"
#include "truss/snap/image.h"
#include "truss/tool/next.h"

namespace truss::snaptool {
namespace {

using schema::FaultKind;

class Verifier {
 public:
  Verifier(FileSystem& fs, bool skip_hash_check, const FaultSink& fault, const Progress& progress)
      : fs_(fs), skip_hash_check_(skip_hash_check), fault_(fault), progress_(progress) {}

  Result<Inventory> run(const std::string& path, DbFile::Lock lock = DbFile::Lock::kShared) {
    TRUSS_ASSIGN(const std::string db, db_path_of(fs_, path));
    auto file = DbFile::open(fs_, db, lock);
    if (!file) {
      TRUSS_TRY(trailer(db));
      TRUSS_TRY(judge("pages", file));
      return out_;
    }
    out_.page_bytes = file->db().page_size();
    out_.image_bytes = file->tx().size_bytes();
    out_.page_checksums = bolt::meta_of(file->tx()).root_checksum.has_value();
    if (file->file_bytes() < out_.image_bytes) return count_remains(*file);
    TRUSS_TRY(trailer(db));
    check_image_size(*file);
    for (const std::string& what : meta_page_faults(fs_, db)) say("pages", what);
    TRUSS_TRY(pages(*file));
    if (lock == DbFile::Lock::kShared) check_last_commit(db);
    TRUSS_TRY(file->if_unchanged(contents(file->tx())));
    return out_;
  }

 private:
  void say(std::string_view place, const std::string& what,
           FaultKind kind = FaultKind::kUnreadable) {
    out_.count(kind);
    fault_(place, what);
  }
  /// Damage is a fault and no error. Anything else stays one.
  template <class T>
  Result<> judge(std::string_view place, const Result<T>& result) {
    if (result) return {};
    if (result.error().code != Code::kCorruption) return Unexpected(result.error());
    say(place, tool::message_of(result.error()));
    return {};
  }

  /// Counts what a truncated file still has. A truncation is one fault, however many pages refer to
  /// the missing part.
  Result<Inventory> count_remains(DbFile& file) {
    say("pages", file.path() + ": the file is truncated: it has " +
                     std::to_string(file.file_bytes()) + " of the database's " +
                     std::to_string(out_.image_bytes) + " bytes");
    out_.truncated = true;
    out_.trailer = is_members_own(fs_, file.path()) ? Trailer::kAbsent : Trailer::kLost;
    schema::Contents& contents = out_;
    TRUSS_ASSIGN(contents, schema::check_contents(file.tx(), [](const schema::ContentFault&) {}));
    return out_;
  }

  Result<> trailer(const std::string& db) {
    const Result<bool> present = recovery::ends_with_hash(fs_, db);
    if (!present) {
      out_.trailer = Trailer::kLost;
      return judge("trailer", present);
    }
    out_.trailer = *present ? Trailer::kSkipped : Trailer::kAbsent;
    if (skip_hash_check_ || (!*present && is_members_own(fs_, db))) return {};
    const Result<> right = check_trailer(fs_, db, true, progress_);
    if (*present) out_.trailer = right ? Trailer::kVerified : Trailer::kWrong;
    TRUSS_TRY(judge("trailer", right));
    out_.lacks_only_trailer = !*present;
    return {};
  }

  void check_image_size(const DbFile& file) {
    if (out_.trailer == Trailer::kAbsent || out_.trailer == Trailer::kLost) return;
    const std::uint64_t image = file.file_bytes() - snap::kImageHashBytes;
    if (image == out_.image_bytes) return;
    say("trailer", "the database image has " + std::to_string(image) +
                       " bytes, but its meta page specifies " + std::to_string(out_.image_bytes));
  }

  Result<> pages(DbFile& file) {
    return judge("pages", file.db().check([&](const std::string& what) { say("pages", what); }));
  }

  /// Without checksums in their parents, the pages of a commit that never reached the disk look
  /// valid. The trailers of the pages that early releases of Truss wrote reveal them.
  void check_last_commit(const std::string& db) {
    if (out_.page_checksums || out_.trailer == Trailer::kVerified || out_.faults > 0) return;
    const auto root = bolt::find_sound_root(fs_, db);
    if (root && !root->damage.empty()) say("pages", root->damage);
  }

  Result<> contents(bolt::Tx& tx) {
    const auto report = [&](const schema::ContentFault& fault) {
      if (out_.key_without_lease.empty()) out_.key_without_lease = fault.key;
      say(fault.place, fault.what, fault.kind);
    };
    schema::Contents& contents = out_;
    TRUSS_ASSIGN(contents, schema::check_contents(tx, report));
    return {};
  }

  FileSystem& fs_;
  const bool skip_hash_check_;
  const FaultSink& fault_;
  const Progress& progress_;
  Inventory out_;
};

/// Returns nothing if the member has committed since `watch` began, because pages may have been
/// reused. Faults are held back until that is known.
Result<std::optional<Inventory>> verify_one_state(FileSystem& fs, const std::string& db,
                                                  const bolt::CommitWatch& watch,
                                                  const FaultSink& fault) {
  constexpr std::size_t kMaxHeldFaults = 1000;
  if (watch.moved_on()) return std::nullopt;
  std::vector<std::pair<std::string, std::string>> held;
  const FaultSink hold = [&](std::string_view place, const std::string& what) {
    if (held.size() < kMaxHeldFaults) held.emplace_back(place, what);
  };
  const auto found = Verifier(fs, true, hold, {}).run(db, DbFile::Lock::kNone);
  if (watch.moved_on()) return std::nullopt;
  TRUSS_TRY(found);
  for (const auto& [place, what] : held) fault(place, what);
  return *found;
}

Result<Inventory> verify_running(FileSystem& fs, const std::string& db, const FaultSink& fault,
                                 const Progress& progress) {
  TRUSS_ASSIGN(const auto file, fs.open(db, {}));
  TRUSS_ASSIGN(const auto watch, bolt::CommitWatch::begin(*file));
  TRUSS_ASSIGN(const std::uint64_t bytes, file->size());
  Inventory out;
  out.in_parts = true;
  const auto report = [&](const std::string& what) {
    out.count(FaultKind::kUnreadable);
    fault("pages", what);
  };
  const auto tree = bolt::check_live(fs, db, report, [&](double done) {
    if (progress) progress(static_cast<std::uint64_t>(done * static_cast<double>(bytes)), bytes);
    return Result<>();
  });
  if (!tree && tree.error().code != Code::kCorruption) return Unexpected(tree.error());
  if (!tree) report(tree.error().message);
  if (out.faults == 0) {
    TRUSS_ASSIGN(const auto whole, verify_one_state(fs, db, watch, fault));
    if (whole) out = *whole;
  }
  out.running = true;
  return out;
}

}  // namespace

void Inventory::count(FaultKind kind) {
  ++faults;
  if (kind != FaultKind::kMissingLease) lacks_only_trailer = false;
  kinds.insert(kind);
}

bool Inventory::has_only(std::initializer_list<FaultKind> allowed) const {
  return faults > 0 && std::ranges::all_of(kinds, [&](FaultKind kind) {
           return std::ranges::count(allowed, kind) > 0;
         });
}

Result<Inventory> verify(FileSystem& fs, const std::string& path, bool skip_hash_check,
                         const FaultSink& fault, const Progress& progress) {
  if (is_members_own(fs, path)) {
    TRUSS_ASSIGN(const std::string db, db_path_of(fs, path));
    const auto file = DbFile::open(fs, db);
    if (!file && file.error().code == Code::kUnavailable)
      return verify_running(fs, db, fault, progress);
  }
  return Verifier(fs, skip_hash_check, fault, progress).run(path);
}

}  // namespace truss::snaptool
