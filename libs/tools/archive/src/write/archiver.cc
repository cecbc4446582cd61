#include "truss/archive/archiver.h"

#include "format/crypto.h"
#include "truss/archive/catalog.h"
#include "write/follower.h"

// From one connection to the next: where the archive ends, and whether its timeline can go on.
namespace truss::archive {
namespace {

class Archiver {
 public:
  explicit Archiver(Context& context)
      : context_(context), state_(context), from_(context.options.from) {}

  Result<> run() {
    while (!context_.options.stop()) {
      auto ended = knows_end_ ? follow() : find_end();
      if (ended) continue;
      const Error& error = ended.error();
      const bool refused =
          needs_operator(error) || (!knows_end_ && error.code == Code::kFailedPrecondition);
      if ((refused && !state_.has_stored) || (context_.options.stop() && !knows_end_)) return ended;
      if (error.code == Code::kDataLoss) {
        end_timeline(error.message);
      } else {
        context_.complain(error.message + (context_.options.stop() ? "" : "; trying again"));
        prefer_next_member();
      }
      context_.pause_before_retry();
    }
    if (state_.writer)
      context_.say("stopped at revision " + std::to_string(state_.writer->last().revision));
    return {};
  }

 private:
  Result<> find_end() {
    state_.writer.reset();
    TRUSS_ASSIGN(const Catalog catalog, read_catalog(context_.store));
    if (!catalog.spans.empty()) TRUSS_TRY(check_stays_encrypted(catalog.spans.back().base));
    for (const Damage& damage : catalog.damage) context_.complain(damage.what);
    timeline_ = catalog.timelines.empty() ? 0 : catalog.timelines.back().number;
    if (timeline_ == 0) {
      state_.bases.want_first("the archive was empty");
    } else if (auto taken = take_up(catalog); !taken) {
      if (taken.error().code != Code::kCorruption && taken.error().code != Code::kDataLoss)
        return taken;
      end_timeline(taken.error().message);
    }
    knows_end_ = true;
    return {};
  }

  /// A flag that was forgotten must not put secrets into a bucket in the clear.
  Result<> check_stays_encrypted(const Head& head) const {
    if (head.key_id.empty() || !context_.options.key.id().empty()) return {};
    return fail(Code::kFailedPrecondition,
                context_.store.address() +
                    " is encrypted: go on with --encrypt-to FILE, or archive elsewhere");
  }

  Result<> take_up(const Catalog& catalog) {
    const auto& runs = catalog.timelines.back().segments;
    if (runs.empty()) return fail(Code::kDataLoss, timeline_folder(timeline_) + " has no segment");
    const ObjectId last{timeline_, runs.back().last};
    for (const Damage& damage : catalog.damage) {
      if (damage.id >= last) return fail(Code::kCorruption, damage.what);
    }
    TRUSS_ASSIGN(ObjectReader reader, ObjectReader::open(context_.store, last));
    TRUSS_TRY(reader.skip_rest());
    TRUSS_TRY(check_stays_encrypted(reader.head()));
    if (reader.head().key_id != context_.options.key.id())
      return fail(Code::kDataLoss, "the key has changed");
    state_.writer.emplace(context_.options.key, reader.head(), reader.digest());
    if (!catalog.spans.empty() && catalog.spans.back().end.id == last)
      state_.bases.found(catalog.spans.back().base);
    return {};
  }

  void end_timeline(const std::string& why) {
    const bool unused = state_.writer && state_.writer->last().id.number == 0;
    state_.writer.reset();
    if (unused) {
      --timeline_;
      return;
    }
    context_.complain("timeline " + std::to_string(timeline_) + " ends: " + why);
    state_.bases.want_first(why);
  }

  Result<std::unique_ptr<Feed>> begin_timeline(Source& source) {
    TRUSS_ASSIGN(const Position now, source.position());
    // With the present revision, where that can be had: it is the witness until another comes.
    TRUSS_ASSIGN(const bool with_present,
                 now.revision > 1 ? source.has(now.revision - 1) : Result<bool>(false));
    const Head start{.id = {++timeline_, 0},
                     .timeline_mark = random_bytes(8),
                     .cluster_id = now.cluster_id,
                     .revision = with_present ? now.revision - 1 : now.revision};
    state_.writer.emplace(context_.options.key, start, "");
    return Feed::begin(context_.host.clock, source, start.revision + 1);
  }

  Result<> follow() {
    const Host& host = context_.host;
    TRUSS_ASSIGN(const auto member, snaptool::connect(host.files, host.clock, from_));
    Source source(*member);
    auto& writer = state_.writer;
    TRUSS_ASSIGN(const auto feed,
                 writer ? Feed::resume(host.clock, source, writer->last(), context_.options.key)
                        : begin_timeline(source));
    context_.say("following " + member->endpoint() + " from revision " +
                 std::to_string(writer->last().revision) + " into " +
                 join_path(context_.store.address(), timeline_folder(timeline_)));
    Follower follower(context_, state_, source, *feed);
    auto ended = follower.run();
    knows_end_ = !follower.out_of_step();
    return ended;
  }

  /// A member that answers may still be cut off from the others.
  void prefer_next_member() {
    const std::size_t comma = from_.address.find(',');
    if (comma != std::string::npos)
      from_.address = from_.address.substr(comma + 1) + "," + from_.address.substr(0, comma);
  }

  Context& context_;
  ArchiverState state_;
  snaptool::Endpoint from_;
  bool knows_end_ = false;
  std::uint64_t timeline_ = 0;  ///< the newest
};

}  // namespace

Result<> run_archiver(const Host& host, Store& store, const ArchiverOptions& options) {
  TRUSS_TRY(host.scratch_file());
  Context context(host, store, options);
  return Archiver(context).run();
}

}  // namespace truss::archive
