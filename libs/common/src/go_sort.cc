#include "truss/common/go_sort.h"

#include <algorithm>
#include <array>
#include <bit>
#include <numeric>
#include <span>

/// Sorts exactly as Go's sort.Sort does, because etcd's clients can see the order of equal items.
/// The algorithm is Orson Peters' pattern-defeating quicksort. Every threshold, sample and swap
/// affects the order of equal items, so do not tune them or replace them with standard library
/// algorithms.
namespace truss {
namespace {

class GoOrder {
 public:
  using Part = std::span<std::size_t>;
  using Place = Part::iterator;

  GoOrder(Part all, const LessByPosition& less, GoRelease go) : all_(all), less_(less), go_(go) {}

  /// Sorts the first `limit` items. Partitions are independent, so they are kept on a stack, and
  /// those after the limit stay unsorted.
  void run(std::size_t limit) {
    todo_.push_back({all_, static_cast<int>(std::bit_width(all_.size()))});
    while (!todo_.empty()) {
      const Job job = todo_.back();
      todo_.pop_back();
      if (static_cast<std::size_t>(job.part.data() - all_.data()) >= limit) continue;
      if (job.part.size() <= kShort) {
        for (auto it = job.part.begin(); it != job.part.end(); ++it) sink(job.part.begin(), it);
      } else {
        job.shuffles_left == 0 ? sort_by_heap(job.part) : divide(job);
      }
    }
  }

 private:
  /// kShort is the longest range for insertion sort. From kLong items on, a range gets a larger
  /// pivot sample and repair().
  static constexpr std::size_t kShort = 12;
  static constexpr std::size_t kLong = 50;
  static constexpr int kMaxRepairs = 5;
  static constexpr int kAllInverted = 12;  // three comparisons for each of four medians

  /// A range to sort. The flags describe the partitioning step that produced this range as its
  /// larger side.
  struct Job {
    Part part;
    int shuffles_left = 0;    ///< at 0, the range falls back to heapsort
    bool unbalanced = false;  ///< the smaller side had less than an eighth of the items
    bool disturbed = false;   ///< the step had to swap items
  };
  struct Sample {
    Place median;
    int inversions = 0;
  };
  struct Border {
    Place at;
    bool swapped = false;
  };

  /// Chooses a pivot and partitions the range, unless the range turns out to be sorted.
  void divide(Job job) {
    const Part part = job.part;
    if (job.unbalanced) {
      shuffle(part);
      --job.shuffles_left;
    }
    Sample pivot = sample(part);
    // Every comparison was inverted, so the range is probably descending.
    if (pivot.inversions == kAllInverted) {
      std::reverse(part.begin(), part.end());
      pivot = {part.end() - 1 - (pivot.median - part.begin())};
    }
    if (pivot.inversions == 0 && !job.unbalanced && !job.disturbed && repair(part)) return;
    std::iter_swap(part.begin(), pivot.median);
    // The item before the range is no greater than any item in the range. If that item is not less
    // than the pivot either, the pivot is the minimum of the range.
    const bool is_least = part.data() != all_.data() && !less_(*(part.data() - 1), part.front());
    is_least ? skip_equal(job) : split(job);
  }

  /// Handles a pivot (the first item) that equals the item before the range. All items equal to the
  /// pivot are in their final positions once they are moved to the front.
  void skip_equal(Job job) {
    const auto equal = [&](std::size_t item) { return !less_(job.part.front(), item); };
    job.part = {gather(job.part.subspan(1), equal).at, job.part.end()};
    todo_.push_back(job);
  }

  void split(const Job& job) {
    const Part part = job.part;
    const auto smaller = [&](std::size_t item) { return less_(item, part.front()); };
    const Border border = gather(part.subspan(1), smaller);
    std::iter_swap(part.begin(), border.at - 1);
    const Part low(part.begin(), border.at - 1);
    const Part high(border.at, part.end());
    // The pivot counts toward the size of the high side.
    const bool unbalanced = std::min(low.size(), high.size() + 1) < part.size() / 8;
    const bool high_is_larger = low.size() <= high.size();
    todo_.push_back({high_is_larger ? high : low, job.shuffles_left, unbalanced, border.swapped});
    todo_.push_back({high_is_larger ? low : high, job.shuffles_left});
  }

  /// Hoare's partition: moves the items that satisfy `matches` to the front.
  template <class Predicate>
  static Border gather(Part part, Predicate matches) {
    Border border{part.begin()};
    for (Place end = part.end();; border.swapped = true) {
      border.at = std::find_if_not(border.at, end, matches);
      while (border.at != end && !matches(end[-1])) --end;
      if (border.at == end) return border;
      std::iter_swap(border.at++, --end);
    }
  }

  /// Picks the median of the three quartile items as the pivot. In a long range, each quartile item
  /// is first replaced by the median of itself and its two neighbors.
  Sample sample(Part part) const {
    Sample out;
    const auto median = [&](std::array<Place, 3> three) {
      for (const std::size_t i : {0U, 1U, 0U}) {
        if (!less_(*three[i + 1], *three[i])) continue;
        std::swap(three[i], three[i + 1]);
        ++out.inversions;
      }
      return three[1];
    };
    const auto quartile = [&](std::ptrdiff_t n) {
      const Place at = part.begin() + std::ssize(part) / 4 * n;
      return part.size() < kLong ? at : median({at - 1, at, at + 1});
    };
    out.median = median({quartile(1), quartile(2), quartile(3)});
    return out;
  }

  /// Moves a few misplaced items of a long range into order. Returns true if the range is then
  /// known to be sorted.
  bool repair(Part part) const {
    Place stray = part.begin() + 1;
    for (int repairs = 0; repairs < kMaxRepairs; ++repairs) {
      stray = std::is_sorted_until(stray - 1, part.end(), std::cref(less_));
      if (stray == part.end()) return true;
      if (part.size() < kLong) break;
      sink(part.begin(), stray);
      const auto stays = [&](std::size_t item) { return !less_(item, *stray); };
      std::rotate(stray, stray + 1, std::find_if(stray + 1, part.end(), stays));
    }
    return false;
  }

  /// Moves `item` toward `first`, past all greater items that immediately precede it.
  void sink(Place first, Place item) const {
    Place to = item;
    while (to != first && less_(*item, to[-1])) --to;
    std::rotate(to, item, item + 1);
  }

  /// Swaps the three middle items with items chosen by Marsaglia's xorshift generator.
  void shuffle(Part part) const {
    const bool old = go_ == GoRelease::k119;
    std::uint64_t state = part.size();
    for (std::size_t& item : part.subspan(part.size() / 4 * 2 - 1, 3)) {
      state ^= state << 13;
      state ^= state >> (old ? 17 : 7);
      state ^= state << (old ? 5 : 17);
      std::swap(item, part[state % (2 * std::bit_floor(part.size())) % part.size()]);
    }
  }

  void sort_by_heap(Part heap) const {
    for (std::size_t node = heap.size() / 2; node-- > 0;) sift_down(heap, node);
    while (heap.size() > 1) {
      std::swap(heap.front(), heap.back());
      heap = heap.first(heap.size() - 1);
      sift_down(heap, 0);
    }
  }

  void sift_down(Part heap, std::size_t node) const {
    std::size_t greatest = node;
    for (const std::size_t child : {2 * node + 1, 2 * node + 2}) {
      if (child < heap.size() && less_(heap[greatest], heap[child])) greatest = child;
    }
    if (greatest == node) return;
    std::swap(heap[node], heap[greatest]);
    sift_down(heap, greatest);
  }

  const Part all_;
  const LessByPosition& less_;
  const GoRelease go_;
  std::vector<Job> todo_;
};

}  // namespace

std::vector<std::size_t> go_sort_order(std::size_t count, const LessByPosition& less, GoRelease go,
                                       std::size_t limit) {
  std::vector<std::size_t> order(count);
  std::iota(order.begin(), order.end(), std::size_t{0});
  GoOrder(order, less, go).run(limit);
  order.resize(std::min(count, limit));
  return order;
}

}  // namespace truss
