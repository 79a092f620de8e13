#include "tools/formats/csv_columns.h"

#include <algorithm>
#include <map>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_split.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/validate.h"

namespace terrane::formats {
namespace {

using document::Builder;
using document::Value;

// "zip:string" is the column `zip` of type string. Without a type the whole text is the name.
CsvColumn ParseTitle(std::string_view title) {
  for (size_t colon = title.rfind(':'); colon != std::string_view::npos && colon > 0;
       colon = title.rfind(':', colon - 1)) {
    if (const std::optional<ColumnType> type = ColumnType::Parse(title.substr(colon + 1))) {
      return {.name = std::string(WithoutApostrophe(title.substr(0, colon))), .type = *type, .typed = true};
    }
  }
  return {.name = std::string(title), .ignored = title.empty()};
}

bool IsIndex(std::string_view text) {
  return !text.empty() && std::ranges::all_of(text, absl::ascii_isdigit);
}

// With `arrays`, "items[0].name" has the parts items, [0] and name.
std::vector<std::string> PathOfColumn(const std::string& name, bool arrays) {
  std::vector<std::string> path;
  for (const absl::string_view between_dots : absl::StrSplit(name, '.')) {
    std::string_view part = FromAbsl(between_dots);
    const auto begin = std::ssize(path);
    while (arrays && part.ends_with(']')) {
      const size_t open = part.rfind('[');
      if (open == 0 || open == std::string_view::npos || !IsIndex(part.substr(open + 1, part.size() - open - 2))) break;
      path.emplace_back(part.substr(open));
      part = part.substr(0, open);
    }
    path.emplace_back(part);
    std::reverse(path.begin() + begin, path.end());
  }
  return path;
}

// "0" of "[0]"; any other part stays.
std::string_view WithoutBrackets(std::string_view part) {
  const bool has = part.starts_with('[') && part.ends_with(']') && IsIndex(part.substr(1, part.size() - 2));
  return has ? part.substr(1, part.size() - 2) : part;
}

// At the commas, except those in the format of a date.
std::vector<std::string_view> SplitTypes(std::string_view types) {
  std::vector<std::string_view> parts;
  while (true) {
    size_t comma = types.find(',');
    if (const size_t format = types.substr(0, comma).find(":date("); format != std::string_view::npos)
      comma = types.find(',', types.find(')', format));
    parts.push_back(types.substr(0, comma));
    if (comma == std::string_view::npos) return parts;
    types.remove_prefix(comma + 1);
  }
}

}  // namespace

absl::StatusOr<CsvColumns> CsvColumns::Parse(const std::vector<CsvCell>& header, const CsvOptions& options) {
  if (header.size() > kMaxColumns) {
    return InvalidArgument("the header has ", header.size(), " columns; at most ", kMaxColumns, " are possible");
  }
  CsvColumns columns;
  for (const CsvCell& cell : header) {
    columns.columns_.push_back(ParseTitle(cell.quoted ? cell.text : FromAbsl(absl::StripAsciiWhitespace(cell.text))));
  }
  columns.arrays_ = options.arrays;
  for (const std::string& rename : options.renames) TERRANE_RETURN_IF_ERROR(columns.Rename(rename));
  TERRANE_RETURN_IF_ERROR(columns.SetTypes(options.types));
  for (size_t i = 0; i < columns.columns_.size(); ++i) {
    if (!columns.columns_[i].ignored) TERRANE_RETURN_IF_ERROR(columns.AddField(i));
  }
  if (options.arrays) {
    for (Node& node : columns.fields_) TERRANE_RETURN_IF_ERROR(columns.FindArrays(&node));
  }
  // Check an example document, so that invalid names are reported before the first row.
  const std::vector<std::optional<Value>> values(columns.columns_.size(), Value::Int32(0));
  Builder example;
  Append(columns.fields_, /*is_array=*/false, values, &example);
  if (absl::Status status = document::ValidateStrictDocument(example.Finish()); !status.ok()) {
    return Annotate(status, "the header");
  }
  return columns;
}

std::vector<std::string> CsvColumns::Doubts() const {
  const auto is_odd = [](const std::string& part) { return part.empty() || part.find(' ') != std::string::npos; };
  std::vector<std::string> doubts;
  bool told_of_arrays = arrays_;
  for (const CsvColumn& column : columns_) {
    const std::string name = absl::Utf8SafeCEscape(column.name);
    const std::vector<std::string> path = PathOfColumn(column.name, /*arrays=*/true);
    if (name.find('.') != std::string::npos && std::ranges::any_of(path, is_odd)) {
      doubts.push_back(StrCat("the dot in the column \"", name, "\" makes a field inside of \"",
                              name.substr(0, name.find('.')), "\". For one plain field: --rename '", name, "=NAME'"));
    }
    if (!told_of_arrays &&
        std::ranges::count(path.begin() + 1, path.end(), std::string_view("0"), WithoutBrackets) > 0) {
      doubts.push_back(StrCat("columns such as ", name, " become fields. To make arrays of them: --arrays"));
      told_of_arrays = true;
    }
  }
  return doubts;
}

absl::Status CsvColumns::Rename(std::string_view rename) {
  const size_t equals = rename.rfind('=');
  if (equals == std::string_view::npos || equals == 0 || equals + 1 == rename.size())
    return InvalidArgument("--rename: \"", rename, "\" is not COLUMN=NAME");
  const auto column = std::ranges::find(columns_, rename.substr(0, equals), &CsvColumn::name);
  if (column == columns_.end()) return InvalidArgument("--rename: the table has no column ", rename.substr(0, equals));
  column->name = rename.substr(equals + 1);
  return absl::OkStatus();
}

absl::Status CsvColumns::SetTypes(std::string_view types) {
  if (types.empty()) return absl::OkStatus();
  for (const std::string_view part : SplitTypes(types)) {
    const CsvColumn wanted = ParseTitle(FromAbsl(absl::StripAsciiWhitespace(ToAbsl(part))));
    if (!wanted.typed) {
      return InvalidArgument("--types: \"", part,
                             "\" is not COLUMN:TYPE with one of the types string, number, int, long, double, decimal, "
                             "bool, date, date(%d.%m.%Y), objectId, json");
    }
    const auto column = std::find_if(columns_.begin(), columns_.end(),
                                     [&wanted](const CsvColumn& c) { return c.name == wanted.name && !c.ignored; });
    if (column == columns_.end()) return InvalidArgument("--types: the table has no column ", wanted.name);
    column->type = wanted.type;
    column->typed = true;
  }
  return absl::OkStatus();
}

absl::Status CsvColumns::AddField(size_t column) {
  const std::vector<std::string> path = PathOfColumn(columns_[column].name, arrays_);
  // Only to limit the stack. Documents have a lower limit.
  constexpr size_t kLongestPath = 1000;
  if (path.size() > kLongestPath) return InvalidArgument("the header: column ", column + 1, " is nested too deeply");
  std::vector<Node>* fields = &fields_;
  for (size_t i = 0; i < path.size(); ++i) {
    const bool last = i + 1 == path.size();
    const auto same =
        std::find_if(fields->begin(), fields->end(), [&](const Node& node) { return node.name == path[i]; });
    if (same != fields->end() && (last || same->fields.empty())) {
      if (last && same->fields.empty()) {
        return InvalidArgument("the header names the field ", columns_[column].name, " twice");
      }
      return InvalidArgument("the header names ", same->name, " both as a value and as a document with fields");
    }
    Node& node = same != fields->end() ? *same : fields->emplace_back(Node{.name = path[i], .column = column});
    fields = &node.fields;
  }
  return absl::OkStatus();
}

absl::Status CsvColumns::FindArrays(Node* node) const {
  std::vector<Node>& fields = node->fields;
  std::map<std::string, size_t> places;
  for (size_t i = 0; i < fields.size(); ++i) {
    TERRANE_RETURN_IF_ERROR(FindArrays(&fields[i]));
    places.emplace(WithoutBrackets(fields[i].name), i);
  }
  size_t count = 0;
  while (places.contains(StrCat(count))) ++count;
  if (count < fields.size()) {
    // Fields such as sales.2024 are no elements.
    const auto element = std::ranges::find_if(
        fields, [](const Node& field) { return field.name == "0" || WithoutBrackets(field.name) != field.name; });
    if (element == fields.end()) return absl::OkStatus();
    return InvalidArgument("--arrays: the columns of the array with ", columns_[element->column].name,
                           " must all have numbers, from 0 and without a gap");
  }
  std::vector<Node> elements;
  elements.reserve(count);
  for (size_t i = 0; i < count; ++i) elements.emplace_back(std::move(fields[places[StrCat(i)]])).name = StrCat(i);
  fields = std::move(elements);
  node->is_array = count > 0;
  return absl::OkStatus();
}

bool CsvColumns::HasValue(const Node& node, const std::vector<std::optional<Value>>& values) {
  if (node.fields.empty()) return values[node.column].has_value();
  return std::ranges::any_of(node.fields, [&](const Node& field) { return HasValue(field, values); });
}

void CsvColumns::Append(const std::vector<Node>& fields, bool is_array, const std::vector<std::optional<Value>>& values,
                        Builder* builder) {
  size_t appended = 0;
  for (size_t i = 0; i < fields.size(); ++i) {
    const Node& node = fields[i];
    if (!HasValue(node, values)) continue;
    // An element keeps its position.
    for (; is_array && appended < i; ++appended) builder->Append(fields[appended].name, Value::Null());
    ++appended;
    if (node.fields.empty()) {
      builder->Append(node.name, *values[node.column]);
      continue;
    }
    Builder inner;
    Append(node.fields, node.is_array, values, &inner);
    const std::string bson = inner.Finish();
    builder->Append(node.name,
                    document::ValueView(node.is_array ? document::Type::kArray : document::Type::kDocument, bson));
  }
}

absl::StatusOr<std::string> CsvColumns::ToBson(const std::vector<CsvCell>& row, bool decimal_comma) const {
  // A line break outside of quotes cuts a row in two. A part with one cell must not become a document.
  if (row.size() == 1 && columns_.size() > 1) {
    return InvalidArgument("the row has one cell, but the header has ", columns_.size(), " columns");
  }
  std::vector<std::optional<Value>> values(columns_.size());
  for (size_t i = 0; i < row.size(); ++i) {
    if (i >= columns_.size() || columns_[i].ignored) {
      if (row[i].text.empty()) continue;
      return InvalidArgument("cell ", i + 1, " (\"", row[i].text, "\") has no column in the header");
    }
    absl::StatusOr<std::optional<Value>> value = ReadCell(row[i], columns_[i].type, decimal_comma);
    if (!value.ok()) return Annotate(value.status(), StrCat("column ", columns_[i].name));
    values[i] = *std::move(value);
  }
  Builder builder;
  Append(fields_, /*is_array=*/false, values, &builder);
  std::string bson = builder.Finish();
  TERRANE_RETURN_IF_ERROR(document::ValidateStrictDocument(bson));
  return bson;
}

std::string CsvColumns::Header(char separator) const {
  std::string header;
  for (const CsvColumn& column : columns_) {
    if (&column != &columns_[0]) header.push_back(separator);
    if (!column.ignored) AppendCell({ColumnTitle(column.name, column.type, false)}, separator, &header);
  }
  return header;
}

std::string ColumnTitle(std::string_view name, const ColumnType& type, bool for_spreadsheet) {
  return StrCat(for_spreadsheet || name.starts_with('\'') ? WithApostrophe(name) : std::string(name), ":",
                type.ToString());
}

}  // namespace terrane::formats
