#include "truss/bolttool/page_map.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <utility>

#include "truss/bolttool/space_usage.h"
#include "truss/bolttool/svg.h"
#include "truss/bolttool/typed_names.h"
#include "truss/common/log_text.h"

namespace truss::bolttool {
namespace {

/// The parts that `boltctl top` reports, except that lost pages have a color of their own.
enum Kind : std::uint8_t { kLive, kHistory, kFree, kOverhead, kLost, kKinds };

struct Style {
  const char* name;
  const char* color;
};
constexpr std::array<Style, kKinds> kStyles = {{{"live", "#2e86de"},
                                                {"history", "#e67e22"},
                                                {"free", "#e3e3e3"},
                                                {"overhead", "#8e44ad"},
                                                {"lost", "#ff00aa"}}};

using BytesByKind = std::array<std::uint64_t, kKinds>;

/// The bytes of each kind in each cell of the map. A cell covers `cell_bytes` of the file.
struct Cells {
  /// Reassigns bytes of tree pages, which begin as overhead.
  void assign(Kind kind, std::uint64_t offset, std::uint64_t count) {
    totals[kind] += count;
    totals[kOverhead] -= std::min(count, totals[kOverhead]);
    for (std::uint64_t cell = offset / cell_bytes; count > 0 && cell < bytes.size(); ++cell) {
      const std::uint64_t part = std::min(count, (cell + 1) * cell_bytes - offset);
      bytes[cell][kind] += part;
      bytes[cell][kOverhead] -= std::min(part, bytes[cell][kOverhead]);
      offset += part;
      count -= part;
    }
  }

  /// Small records leave much of a page unused, so overhead colors only a cell without records.
  Kind kind_at(std::size_t cell) const {
    BytesByKind own = bytes[cell];
    if (own[kLive] + own[kHistory] > 0)
      own[own[kLive] >= own[kHistory] ? kLive : kHistory] += std::exchange(own[kOverhead], 0);
    return static_cast<Kind>(std::ranges::max_element(own) - own.begin());
  }

  std::uint64_t cell_bytes;
  std::vector<BytesByKind> bytes;
  BytesByKind totals{};  ///< exact, whereas a cell only approximates the headers of its elements
};

Cells cells_of(const Image& image, const Census& census, std::size_t pages_per_cell) {
  const bool etcd = is_db_of_etcd(image);
  const Kind leaf = etcd ? kOverhead : kLive;
  const Kind by_use[] = {kFree, kOverhead, kOverhead, leaf, kOverhead, leaf, kLost};
  Cells cells{pages_per_cell * image.page_size(), {}};
  cells.bytes.resize((census.pages.size() + pages_per_cell - 1) / pages_per_cell);
  for (std::size_t page = 0; page < census.pages.size(); ++page) {
    const Kind kind = by_use[static_cast<std::size_t>(census.pages[page])];
    cells.bytes[page / pages_per_cell][kind] += image.page_size();
    cells.totals[kind] += image.page_size();
  }
  // The caller reports corruption, and the revisions behind it remain overhead.
  if (etcd)
    (void)for_each_revision(image, census, [&](const StoredRevision& r) {
      const auto end =
          static_cast<std::uint64_t>(r.stored.data() - image.view().base) + r.stored.size();
      cells.assign(r.live ? kLive : kHistory, end - r.bytes, r.bytes);
    });
  return cells;
}

void draw_legend(Svg& svg, const Cells& cells, double x, double top) {
  for (std::size_t kind = 0; kind < kKinds; ++kind) {
    const std::uint64_t sum = cells.totals[kind];
    if (sum == 0) continue;
    svg.rectangle(x, top, 12, 12, kStyles[kind].color);
    const std::string words = std::string(kStyles[kind].name) + " " + binary_size_text(sum);
    svg.text(x + 17, top + 11, words);
    x += 32 + 7.0 * static_cast<double>(words.size());
  }
}

}  // namespace

std::string draw_map(const Image& image, const Census& census) {
  constexpr std::size_t kMostCells = 24000, kColumns = 200, kRowsPerLabel = 10,
                        kColumnsPerLabel = 50;
  constexpr double kCell = 5, kLeft = 90, kTop = 76, kMinHeight = 100;
  const auto pixels = [](std::size_t count) { return kCell * static_cast<double>(count); };
  const std::size_t group = census.pages.size() / kMostCells + 1;
  const Cells cells = cells_of(image, census, group);
  const std::size_t count = cells.bytes.size();
  const std::size_t rows = (count + kColumns - 1) / kColumns;
  const double row_height =
      std::max(kCell, std::floor(kMinHeight / std::max(1.0, static_cast<double>(rows))));
  const auto top_of = [&](std::size_t row) { return kTop + row_height * static_cast<double>(row); };
  Svg svg(static_cast<int>(kLeft + pixels(kColumns) + 20), static_cast<int>(top_of(rows) + 20));
  svg.text(kLeft, 20,
           std::to_string(census.pages.size()) + " pages of " + std::to_string(image.page_size()) +
               " bytes, " + std::to_string(group) + " per cell");
  draw_legend(svg, cells, kLeft, 32);
  svg.text(kLeft - 8, kTop - 8, "file offset", "end");
  for (std::size_t column = 0; column < kColumns; column += kColumnsPerLabel)
    svg.text(kLeft + pixels(column), kTop - 8, "+" + binary_size_text(column * cells.cell_bytes));
  for (std::size_t row = 0; row < rows; row += kRowsPerLabel)
    svg.text(kLeft - 8, top_of(row) + 7, binary_size_text(row * kColumns * cells.cell_bytes),
             "end");
  for (std::size_t cell = 0; cell < count;) {
    const Kind kind = cells.kind_at(cell);
    std::size_t end = cell + 1;  // neighbours of one kind in a row make one rectangle
    while (end < count && end % kColumns != 0 && cells.kind_at(end) == kind) ++end;
    svg.rectangle(kLeft + pixels(cell % kColumns), top_of(cell / kColumns), pixels(end - cell),
                  row_height, kStyles[kind].color);
    cell = end;
  }
  return svg.finish();
}

}  // namespace truss::bolttool
