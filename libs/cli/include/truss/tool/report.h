#pragma once

#include <concepts>
#include <cstdint>
#include <functional>
#include <iosfwd>
#include <memory>
#include <optional>
#include <string>
#include <utility>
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

class Record;
class Table;

/// A typed value of a report. A list, a record or a table nests in JSON, and has no text unless
/// shown_as() gives it one. An empty optional is `null` in JSON, and `unknown` in text.
class Cell {
 public:
  // The conversions are implicit, so that a report lists its values without naming this type.
  Cell(std::string text) : value_(std::move(text)) {}
  Cell(const char* text) : value_(std::string(text)) {}
  Cell(Bytes bytes) : value_(std::move(bytes)) {}
  Cell(bool flag) : value_(flag) {}
  Cell(double number) : value_(number) {}
  Cell(std::signed_integral auto number) : value_(std::int64_t{number}) {}
  Cell(std::unsigned_integral auto number) : value_(std::uint64_t{number}) {}
  Cell(std::nullopt_t);
  template <class T>
  Cell(const std::optional<T>& value) : Cell(value ? Cell(*value) : Cell(std::nullopt)) {}
  template <class T>
  Cell(std::vector<T> list) : Cell(of_each(std::move(list), std::identity())) {}
  Cell(Record record);
  Cell(Table table);

  /// Returns a list that converts one item at a time while it is written, which suits long lists.
  template <class T, class Convert>
  static Cell of_each(std::vector<T> items, Convert convert) {
    return Cell(Nested([all = std::move(items), convert](JsonWriter& json) {
      json.begin_array();
      for (const T& item : all) write_item(json, convert(item));
      json.end_array();
    }));
  }
  /// Returns a list of objects, each with one of `keys` as its byte string `key`.
  static Cell of_keys(std::vector<std::string> keys);

  using Nested = std::function<void(JsonWriter&)>;
  /// `write` writes one JSON value when the report is rendered.
  explicit Cell(Nested write) : value_(std::move(write)) {}

 private:
  struct Shown;
  using ShownPointer = std::shared_ptr<const Shown>;
  explicit Cell(ShownPointer shown) : value_(std::move(shown)) {}

  friend class Record;
  friend class Table;
  friend class TableStream;
  friend std::string render_rows(const std::vector<Record>& rows, Format format);
  friend Cell shown_as(Cell cell, std::string text);
  friend Cell known_if(bool known, Cell placeholder);
  friend std::string cell_text(const Cell& cell);
  friend void write_cell(JsonWriter& json, ByteView key, const Cell& cell);
  static void write_item(JsonWriter& json, const Cell& cell);
  static void write_item(JsonWriter& json, const Record& record);
  template <class T>
  static void write_item(JsonWriter& json, const std::vector<T>& list) {
    json.begin_array();
    for (const T& item : list) write_item(json, item);
    json.end_array();
  }

  std::variant<std::string, std::uint64_t, std::int64_t, double, bool, Bytes, Nested, ShownPointer>
      value_;
};

/// Returns a cell that keeps its value in JSON, but that text and tables show as `text`.
Cell shown_as(Cell cell, std::string text);
/// Unless `known`, text shows `unknown`, and JSON keeps the placeholder; see Record::unknown().
Cell known_if(bool known, Cell placeholder);

/// Returns the results of `convert` for all `items`, usually as the cells or records of a list.
template <class Items, class Convert>
auto each(const Items& items, const Convert& convert) {
  std::vector<std::decay_t<decltype(std::invoke(convert, *std::begin(items)))>> out;
  out.reserve(std::size(items));
  for (const auto& item : items) out.push_back(std::invoke(convert, item));
  return out;
}

/// As text shows it.
std::string cell_text(const Cell& cell);
/// As `"key":…`.
void write_cell(JsonWriter& json, ByteView key, const Cell& cell);

/// Returns one JSON object, whose fields `fill` writes, and a line ending. A listing uses this
/// instead of a Record for each of its items, because it keeps no copy of the values.
template <class Fill>
std::string json_line(const Fill& fill) {
  return json_object(fill, JsonStyle::kLog) + "\n";
}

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

/// How Record::lines() presents its lines to people.
struct LineStyle {
  std::string indent{};
  bool wrapped = false;  ///< at the width of a terminal; see wrap_line()
  std::string column{};  ///< if set, the table format draws a box with this title
};

/// One report, from which all formats are rendered in the order in which its parts were added.
///
/// JSON is an object of the parts that have a key. Text has a line `title: value` for each field
/// that has a title, and the table format has a box of two columns. A part that is not a field
/// starts a new group of aligned fields, or a new box. *Thread:* one.
class Record {
 public:
  /// Adds a field. JSON omits it if `key` is empty, and people do not see it if `title` is empty.
  Record& add(std::string title, std::string key, Cell cell);
  /// Adds a field for JSON alone.
  Record& also(std::string key, Cell cell) { return add("", std::move(key), std::move(cell)); }
  /// Adds a field for people alone.
  Record& show(std::string title, Cell cell) { return add(std::move(title), "", std::move(cell)); }
  /// Adds all parts of `other` for JSON alone.
  Record& also(const Record& other);
  /// Adds all parts of `other` for people alone. Its first fields are aligned with the last ones
  /// here.
  Record& show(const Record& other);

  /// Adds a line for people alone, with its control characters escaped.
  Record& line(std::string text) { return lines("", {std::move(text)}); }
  /// Works like line(), but wraps the line on a terminal.
  Record& prose(std::string text) { return lines("", {std::move(text)}, {.wrapped = true}); }
  /// Adds text for people alone, exactly as it is. The caller escapes it and ends its lines.
  Record& verbatim(std::string text);
  /// Adds lines, which are a list of strings in JSON.
  Record& lines(std::string key, std::vector<std::string> texts, const LineStyle& style = {});
  /// Adds the JSON field `next`, and the line `next: COMMAND` unless `command` is empty.
  Record& next(const std::string& command);

  // The following parts nest under `key` in JSON. People see them after the verbatim `heading`.
  Record& section(std::string key, Record record, const std::string& heading = "");
  Record& section(std::string key, Table rows, const std::string& heading = "");
  /// Adds a list of objects, which people see one after the other. An empty list has no heading.
  Record& list(std::string key, std::vector<Record> items, const std::string& heading = "");
  /// Works like list(), but people see a table; see render_rows().
  Record& table(std::string key, std::vector<Record> rows, const std::string& heading = "");

  /// Returns the keys of the fields so far that only hold a placeholder; see known_if().
  std::vector<std::string> unknown() const;
  /// Return the names and the cells of the fields that have a title, for a row of a Table.
  std::vector<Column> columns() const;
  std::vector<Cell> cells() const;

  std::string text() const { return render(Format::kText); }
  /// The fields alone, inside an object that the caller opens and closes.
  void write_fields(JsonWriter& json) const;
  std::string render(Format format) const;

 private:
  using Block = std::function<std::string(Format)>;
  struct Part {
    Column name;
    Cell cell;
    Block block{};  ///< renders a part that is not a field for people
  };

  template <class Content, class Render>
  Record& nest(std::string key, Content content, Render for_people);

  std::vector<Part> parts_;
};

/// Renders a list of objects as JSON, or else a table whose columns are the fields with a title.
/// All rows must have the same titles. For people, the result is empty if there are no rows.
std::string render_rows(const std::vector<Record>& rows, Format format);

}  // namespace truss::tool
