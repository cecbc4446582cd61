#include "truss/tool/report.h"

#include <algorithm>
#include <cstdio>
#include <ostream>

#include "table_layout.h"
#include "truss/common/check.h"
#include "truss/common/visible_text.h"
#include "typed.h"

namespace truss::tool {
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
  std::string operator()(auto number) const { return std::to_string(number); }
};

}  // namespace

std::string cell_text(const Cell& cell) { return std::visit(CellText(), cell); }

void write_cell(JsonWriter& json, ByteView key, const Cell& cell) {
  std::visit(
      [&](const auto& value) {
        if constexpr (std::is_same_v<std::decay_t<decltype(value)>, Bytes>) {
          json.bytes(key, value.value);
        } else {
          json.field(key, value);
        }
      },
      cell);
}

Table::Table(std::vector<Column> columns) : columns_(std::move(columns)) {}

void Table::add(std::vector<Cell> row) {
  TRUSS_CHECK(row.size() == columns_.size());
  rows_.push_back(std::move(row));
}

bool Table::numeric(std::size_t column) const {
  return std::ranges::all_of(rows_, [&](const auto& row) {
    return std::holds_alternative<std::uint64_t>(row[column]) ||
           std::holds_alternative<std::int64_t>(row[column]) ||
           std::holds_alternative<double>(row[column]);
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
  for (std::size_t row = 0; row < rows_.size(); ++row) {
    json.begin_object();
    write_row(json, row);
    json.end_object();
  }
  json.end_array();
}

void Table::write_row(JsonWriter& json, std::size_t row) const {
  for (std::size_t i = 0; i < columns_.size(); ++i)
    write_cell(json, columns_[i].key, rows_[row][i]);
}

std::string Table::render(Format format) const {
  if (format == Format::kText) return text();
  if (format == Format::kTable) return box();
  std::string out;
  JsonWriter json(out);
  write_json(json);
  return out + "\n";
}

TableStream::TableStream(std::ostream& out, std::vector<Column> columns, Format format)
    : out_(out), format_(format), batch_(std::move(columns)) {}

void TableStream::add(std::vector<Cell> row) {
  constexpr std::size_t kBatchRows = 1000;
  constexpr std::size_t kBatchBytes = std::size_t{1} << 20;
  if (batch_.rows() == kBatchRows || batch_bytes_ >= kBatchBytes) print_batch(false);
  for (const Cell& cell : row) {
    if (const auto* text = std::get_if<std::string>(&cell)) batch_bytes_ += text->size();
    if (const auto* bytes = std::get_if<Bytes>(&cell)) batch_bytes_ += bytes->value.size();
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
  fields_.push_back({{std::move(title), std::move(key)}, std::move(cell)});
  return *this;
}

std::string Record::text() const {
  std::size_t width = 0;
  for (const Field& field : fields_) width = std::max(width, width_of(field.name.title));
  std::string out;
  for (const Field& field : fields_) {
    if (field.name.title.empty()) continue;
    out += field.name.title + ":" + std::string(width + 1 - width_of(field.name.title), ' ');
    out += cell_text(field.cell) + "\n";
  }
  return out;
}

std::string Record::box() const {
  Table table({{"FIELD", ""}, {"VALUE", ""}});
  for (const Field& field : fields_)
    if (!field.name.title.empty()) table.add({field.name.title, cell_text(field.cell)});
  return table.box();
}

void Record::write_fields(JsonWriter& json) const {
  for (const Field& field : fields_) write_cell(json, field.name.key, field.cell);
}

std::string Record::render(Format format) const {
  if (format == Format::kText) return text();
  if (format == Format::kTable) return box();
  std::string out;
  JsonWriter json(out);
  json.begin_object();
  write_fields(json);
  json.end_object();
  return out + "\n";
}

}  // namespace truss::tool
