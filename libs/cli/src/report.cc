#include "truss/tool/report.h"

#include <algorithm>
#include <cstdio>
#include <memory>
#include <ostream>

#include "table_layout.h"
#include "truss/common/check.h"
#include "truss/common/visible_text.h"
#include "truss/tool/prose.h"
#include "typed.h"

namespace truss::tool {

struct Cell::Shown {
  Cell value;
  std::string text;
  bool unknown = false;
};

namespace {

std::string double_text(double value) {
  char text[32];
  std::snprintf(text, sizeof text, "%.6g", value);
  return text;
}

std::size_t console_columns() { return typed().console != nullptr ? typed().console->columns : 0; }

struct CellText {
  std::string operator()(const std::string& text) const { return visible_text(text); }
  std::string operator()(bool flag) const { return flag ? "true" : "false"; }
  std::string operator()(double value) const { return double_text(value); }
  std::string operator()(const Bytes& bytes) const { return printable(bytes.value); }
  std::string operator()(std::uint64_t number) const { return std::to_string(number); }
  std::string operator()(std::int64_t number) const { return std::to_string(number); }
  std::string operator()(const std::function<void(JsonWriter&)>&) const { return {}; }
  template <class Shown>
  std::string operator()(const std::shared_ptr<Shown>& shown) const {
    return visible_text(shown->text);
  }
};

template <class Write>
std::string json_text(const Write& write) {
  std::string out;
  JsonWriter json(out);
  write(json);
  return out + "\n";
}

using FieldTexts = std::vector<std::pair<std::string, std::string>>;

std::string fields_text(const FieldTexts& fields, Format format) {
  if (fields.empty()) return {};
  if (format == Format::kTable) {
    Table table({{"FIELD", ""}, {"VALUE", ""}});
    for (const auto& [title, text] : fields) table.add({title, text});
    return table.box();
  }
  std::size_t width = 0;
  for (const auto& [title, text] : fields) width = std::max(width, width_of(title));
  std::string out;
  for (const auto& [title, text] : fields)
    out += title + ":" + std::string(width + 1 - width_of(title), ' ') + text + "\n";
  return out;
}

std::string lines_text(const std::vector<std::string>& lines, const LineStyle& style,
                       Format format) {
  if (format == Format::kTable && !style.column.empty() && !lines.empty()) {
    Table table(std::vector<Column>{{style.column, ""}});
    for (const std::string& line : lines) table.add({line});
    return table.box();
  }
  std::string out;
  for (const std::string& line : lines)
    out += wrap_line(style.indent + visible_text(line), style.wrapped ? console_columns() : 0);
  return out;
}

}  // namespace

Cell::Cell(std::nullopt_t)
    : Cell(shown_as(Cell(Nested([](JsonWriter& json) { json.null(); })), "unknown")) {}

Cell::Cell(Record record)
    : value_(Nested([all = std::move(record)](JsonWriter& json) { write_item(json, all); })) {}

Cell::Cell(Table table)
    : value_(Nested([all = std::move(table)](JsonWriter& json) { all.write_json(json); })) {}

Cell Cell::of_keys(std::vector<std::string> keys) {
  return of_each(std::move(keys),
                 [](const std::string& key) { return Record().also("key", Bytes{key}); });
}

void Cell::write_item(JsonWriter& json, const Cell& cell) {
  std::visit(
      [&]<class T>(const T& value) {
        if constexpr (std::is_same_v<T, Nested>) {
          value(json);
        } else if constexpr (std::is_same_v<T, ShownPointer>) {
          write_item(json, value->value);
        } else if constexpr (std::is_same_v<T, Bytes>) {
          TRUSS_CHECK(false, "a byte string takes two fields, so it cannot be an item of a list");
        } else {
          json.value(value);
        }
      },
      cell.value_);
}

void Cell::write_item(JsonWriter& json, const Record& record) {
  record.write_fields(json.begin_object());
  json.end_object();
}

Cell shown_as(Cell cell, std::string text) {
  return Cell(std::make_shared<const Cell::Shown>(Cell::Shown{std::move(cell), std::move(text)}));
}

Cell known_if(bool known, Cell placeholder) {
  if (known) return placeholder;
  return Cell(
      std::make_shared<const Cell::Shown>(Cell::Shown{std::move(placeholder), "unknown", true}));
}

std::string cell_text(const Cell& cell) { return std::visit(CellText(), cell.value_); }

void write_cell(JsonWriter& json, ByteView key, const Cell& cell) {
  if (const auto* bytes = std::get_if<Bytes>(&cell.value_)) {
    json.bytes(key, bytes->value);
  } else if (const auto* shown = std::get_if<Cell::ShownPointer>(&cell.value_)) {
    write_cell(json, key, (*shown)->value);
  } else {
    Cell::write_item(json.key(key), cell);
  }
}

Table::Table(std::vector<Column> columns) : columns_(std::move(columns)) {}

void Table::add(std::vector<Cell> row) {
  TRUSS_CHECK(row.size() == columns_.size());
  rows_.push_back(std::move(row));
}

bool Table::numeric(std::size_t column) const {
  return std::ranges::all_of(rows_, [&](const auto& row) {
    const auto& value = row[column].value_;
    return std::holds_alternative<std::uint64_t>(value) ||
           std::holds_alternative<std::int64_t>(value) || std::holds_alternative<double>(value);
  });
}

TableText Table::texts(bool boxed) const {
  TableText table{.rows = {}, .right_aligned = {}, .boxed = boxed};
  table.rows.emplace_back();
  for (std::size_t i = 0; i < columns_.size(); ++i) {
    table.rows.front().push_back(columns_[i].title);
    table.right_aligned.push_back(numeric(i));
  }
  for (const auto& row : rows_) {
    auto& line = table.rows.emplace_back();
    for (const Cell& cell : row) line.push_back(cell_text(cell));
  }
  return table;
}

std::string Table::text() const { return lay_out(texts(false), console_columns()); }
std::string Table::box() const { return lay_out(texts(true), console_columns()); }

void Table::write_json(JsonWriter& json) const {
  json.begin_array();
  for (const auto& row : rows_) {
    json.begin_object();
    for (std::size_t i = 0; i < columns_.size(); ++i) write_cell(json, columns_[i].key, row[i]);
    json.end_object();
  }
  json.end_array();
}

std::string Table::render(Format format) const {
  if (format == Format::kText) return text();
  if (format == Format::kTable) return box();
  return json_text([&](JsonWriter& json) { write_json(json); });
}

TableStream::TableStream(std::ostream& out, std::vector<Column> columns, Format format)
    : out_(out), format_(format), batch_(std::move(columns)) {}

void TableStream::add(std::vector<Cell> row) {
  constexpr std::size_t kBatchRows = 1000;
  constexpr std::size_t kBatchBytes = std::size_t{1} << 20;
  if (batch_.rows() == kBatchRows || batch_bytes_ >= kBatchBytes) print_batch(false);
  for (const Cell& cell : row) {
    if (const auto* text = std::get_if<std::string>(&cell.value_)) batch_bytes_ += text->size();
    if (const auto* bytes = std::get_if<Bytes>(&cell.value_)) batch_bytes_ += bytes->value.size();
  }
  batch_.add(std::move(row));
}

void TableStream::finish() { print_batch(true); }

void TableStream::print_batch(bool last) {
  if (format_ == Format::kJson) {
    std::string array;
    JsonWriter json(array);
    batch_.write_json(json);
    out_ << (first_ ? "[" : ",") << std::string_view(array).substr(1, array.size() - 2)
         << (last ? "]\n" : "");
  } else {
    TableText table = batch_.texts(format_ == Format::kTable);
    table.first = first_;
    table.last = last;
    table.least_widths = widths_;
    out_ << lay_out(table, console_columns());
    widths_ = widest_cells(table, 1);
    // One very long cell must not pad all later rows.
    constexpr std::size_t kMostKeptWidth = 120;
    for (std::size_t& width : widths_) width = std::min(width, kMostKeptWidth);
  }
  first_ = false;
  batch_.rows_.clear();
  batch_bytes_ = 0;
}

Record& Record::add(std::string title, std::string key, Cell cell) {
  parts_.push_back({{std::move(title), std::move(key)}, std::move(cell)});
  return *this;
}

Record& Record::also(const Record& other) {
  for (const Part& part : other.parts_) also(part.name.key, part.cell);
  return *this;
}

Record& Record::show(const Record& other) {
  for (const Part& part : other.parts_)
    parts_.push_back({{part.name.title, ""}, part.cell, part.block});
  return *this;
}

/// Both forms share the content, and only the requested one is rendered.
template <class Content, class Render>
Record& Record::nest(std::string key, Content content, Render for_people) {
  const auto shared = std::make_shared<const Content>(std::move(content));
  const auto write = [shared](JsonWriter& json) {
    if constexpr (std::is_same_v<Content, Table>) {
      shared->write_json(json);
    } else {
      Cell::write_item(json, *shared);
    }
  };
  parts_.push_back({{"", std::move(key)},
                    Cell(Cell::Nested(write)),
                    [shared, for_people](Format format) { return for_people(*shared, format); }});
  return *this;
}

Record& Record::verbatim(std::string text) {
  return nest("", std::move(text), [](const std::string& all, Format) { return all; });
}

Record& Record::lines(std::string key, std::vector<std::string> texts, const LineStyle& style) {
  return nest(std::move(key), std::move(texts),
              [style](const auto& all, Format format) { return lines_text(all, style, format); });
}

Record& Record::next(const std::string& command) {
  return also("next", command).verbatim(command.empty() ? "" : "next: " + command + "\n");
}

Record& Record::section(std::string key, Record record, const std::string& heading) {
  return verbatim(heading).nest(std::move(key), std::move(record), std::mem_fn(&Record::render));
}

Record& Record::section(std::string key, Table rows, const std::string& heading) {
  return verbatim(heading).nest(std::move(key), std::move(rows), std::mem_fn(&Table::render));
}

Record& Record::list(std::string key, std::vector<Record> items, const std::string& heading) {
  if (!items.empty()) verbatim(heading);
  return nest(std::move(key), std::move(items), [](const auto& all, Format format) {
    std::string out;
    for (const Record& item : all) out += item.render(format);
    return out;
  });
}

Record& Record::table(std::string key, std::vector<Record> rows, const std::string& heading) {
  if (!rows.empty()) verbatim(heading);
  return nest(std::move(key), std::move(rows), &render_rows);
}

std::vector<std::string> Record::unknown() const {
  std::vector<std::string> keys;
  for (const Part& part : parts_) {
    const auto* shown = std::get_if<Cell::ShownPointer>(&part.cell.value_);
    if (shown != nullptr && (*shown)->unknown && !part.name.key.empty())
      keys.push_back(part.name.key);
  }
  return keys;
}

std::vector<Column> Record::columns() const {
  std::vector<Column> out;
  for (const Part& part : parts_)
    if (!part.name.title.empty()) out.push_back(part.name);
  return out;
}

std::vector<Cell> Record::cells() const {
  std::vector<Cell> out;
  for (const Part& part : parts_)
    if (!part.name.title.empty()) out.push_back(part.cell);
  return out;
}

void Record::write_fields(JsonWriter& json) const {
  for (const Part& part : parts_)
    if (!part.name.key.empty()) write_cell(json, part.name.key, part.cell);
}

std::string Record::render(Format format) const {
  if (format == Format::kJson)
    return json_text([&](JsonWriter& json) { Cell::write_item(json, *this); });
  std::string out;
  FieldTexts group;
  for (const Part& part : parts_) {
    if (part.block) out += fields_text(std::exchange(group, {}), format) + part.block(format);
    if (!part.name.title.empty()) group.emplace_back(part.name.title, cell_text(part.cell));
  }
  return out + fields_text(group, format);
}

std::string render_rows(const std::vector<Record>& rows, Format format) {
  if (format == Format::kJson)
    return json_text([&](JsonWriter& json) { Cell::write_item(json, rows); });
  if (rows.empty()) return {};
  Table table(rows.front().columns());
  for (const Record& row : rows) table.add(row.cells());
  return table.render(format);
}

}  // namespace truss::tool
