#pragma once

#include <cstdint>
#include <iosfwd>
#include <string>
#include <variant>
#include <vector>

#include "truss/common/bytes.h"
#include "truss/tool/output.h"
#include "truss/tool/values.h"

namespace truss::tool {

/// A cell that is bytes: text shows the printable form, JSON base64 and the printable form.
struct Bytes {
  std::string value;
};
using Cell = std::variant<std::string, std::uint64_t, std::int64_t, double, bool, Bytes>;

/// As text shows it.
std::string cell_text(const Cell& cell);
/// As `"key":…`.
void write_cell(JsonWriter& json, ByteView key, const Cell& cell);

struct Column {
  std::string title;  ///< for text and table
  std::string key;    ///< for JSON, camelCase; stable
};

struct TableText;

/// Rows of typed cells. As text: aligned columns without borders (numbers to the right); as table:
/// a box as etcdctl draws it; as JSON: a list of objects. On a terminal, text and boxes fit the
/// width of the running command's console. *Thread:* one.
class Table {
 public:
  explicit Table(std::vector<Column> columns);
  /// One cell a column.
  void add(std::vector<Cell> row);
  std::size_t rows() const { return rows_.size(); }

  std::string text() const;
  std::string box() const;
  void write_json(JsonWriter& json) const;
  /// The fields of one row alone, inside an object that the caller opens and closes.
  void write_row(JsonWriter& json, std::size_t row) const;
  /// The one asked for, with a line end.
  std::string render(Format format) const;

 private:
  friend class TableStream;
  TableText texts(bool boxed) const;
  bool numeric(std::size_t column) const;

  std::vector<Column> columns_;
  std::vector<std::vector<Cell>> rows_;
};

/// Prints a table of any length in bounded memory, in batches of rows. A table that fits into one
/// batch looks like a Table. A later batch may widen a column. *Thread:* one.
class TableStream {
 public:
  TableStream(std::ostream& out, std::vector<Column> columns, Format format);
  /// Adds a row, which has one cell for each column.
  void add(std::vector<Cell> row);
  /// Prints the remaining rows and ends the table. Call it once.
  void finish();

 private:
  void print_batch(bool last);

  std::ostream& out_;
  Format format_;
  Table batch_;
  std::size_t batch_bytes_ = 0;
  bool first_ = true;
  std::vector<std::size_t> widths_;
};

/// Named values of one thing. As text: lines `title: value`; as table: a box of two columns; as
/// JSON: an object.
class Record {
 public:
  Record& add(std::string title, std::string key, Cell cell);
  /// A field for JSON alone.
  Record& also(std::string key, Cell cell) { return add("", std::move(key), std::move(cell)); }

  std::string text() const;
  std::string box() const;
  /// The fields alone, inside an object that the caller opens and closes.
  void write_fields(JsonWriter& json) const;
  std::string render(Format format) const;

 private:
  struct Field {
    Column name;
    Cell cell;
  };
  std::vector<Field> fields_;
};

}  // namespace truss::tool
