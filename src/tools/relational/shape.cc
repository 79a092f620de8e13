#include "tools/relational/shape.h"

#include <xxhash.h>

#include <algorithm>
#include <set>

#include "absl/strings/ascii.h"
#include "common/base/status.h"
#include "common/base/suggest.h"
#include "common/limits/collection_name.h"
#include "document/builder.h"
#include "document/key_encoding.h"
#include "document/limits.h"
#include "document/validate.h"
#include "tools/relational/sql_text.h"

namespace terrane::relational {
namespace {

using document::Type;
using document::Value;

absl::StatusOr<size_t> ColumnNamed(const Table& table, const std::string& name) {
  if (const std::optional<size_t> found = table.Find(name)) return *found;
  std::vector<std::string> names;
  names.reserve(table.columns.size());
  for (const Column& column : table.columns) names.push_back(column.name);
  return InvalidArgument("table ", table.name.table, " has no column ", name, DidYouMean(name, names));
}

absl::Status BindMember(const FieldRule& rule, Member* member) {
  member->field = rule.name;
  member->utf8_bytes = rule.utf8_bytes;
  member->same_spelling = rule.same_spelling;
  if (rule.utf8_bytes && member->column.kind != Kind::kText) return InvalidArgument("\"bytes\" is for text columns");
  if (rule.name.empty() && member->column.kind == Kind::kUnknown) return absl::OkStatus();
  TERRANE_ASSIGN_OR_RETURN(member->form,
                           rule.type.empty() ? NaturalForm(member->column) : NamedForm(member->column, rule.type));
  return absl::OkStatus();
}

absl::StatusOr<TableShape> BindTable(const TableRule& rule, const Table& table, absl::TimeZone zone) {
  TableShape shape{table, {}, table.KeyColumns()};
  if (shape.key.empty()) {
    return InvalidArgument("table ", rule.table, " has no primary key and no unique key over NOT NULL columns. ",
                           "Add one: ALTER TABLE ", table.name.Quoted(), " ADD id BIGINT AUTO_INCREMENT PRIMARY KEY");
  }
  std::vector<FieldRule> rules;
  rules.reserve(table.columns.size());
  for (const Column& column : table.columns) rules.push_back({column.name, column.name});
  for (const FieldRule& field : rule.fields) {
    TERRANE_ASSIGN_OR_RETURN(const size_t position, ColumnNamed(table, field.column));
    rules[position] = field;
  }
  for (size_t i = 0; i < rules.size(); ++i) {
    Member member{table.columns[i]};
    if (member.column.kind == Kind::kDateTime) member.zone = zone;
    TERRANE_RETURN_IF_ERROR(Annotate(BindMember(rules[i], &member), StrCat(rule.table, ".", member.column.name)));
    shape.members.push_back(std::move(member));
  }
  return shape;
}

absl::StatusOr<Member> IdMember(Member member) {
  const Kind kind = member.column.kind;
  if (kind == Kind::kFloat || kind == Kind::kDouble || kind == Kind::kSet || kind == Kind::kInet ||
      kind == Kind::kSpatial || kind == Kind::kUnknown || member.form == Form::kJson)
    return InvalidArgument("a key of type ", member.column.type, " cannot become an _id");
  if (member.field.empty() || member.utf8_bytes) return InvalidArgument("a key cannot be dropped or have \"bytes\"");
  if (member.form == Form::kBool) member.form = Form::kInt32;
  if (member.form == Form::kDate) member.form = Form::kString;
  return member;
}

// True for columns of other types.
bool IsWrittenAsDate(const Column& column, std::string_view cell) {
  if (column.kind != Kind::kDate && column.kind != Kind::kDateTime && column.kind != Kind::kTimestamp) return true;
  const size_t size = column.kind == Kind::kDate ? 10 : column.scale == 0 ? 19 : 20 + column.scale;
  const std::string_view pattern = kDatePattern.substr(0, size);
  return std::equal(pattern.begin(), pattern.end(), cell.begin(), cell.end(),
                    [](char wanted, char c) { return wanted == '0' ? absl::ascii_isdigit(c) : c == wanted; });
}

absl::Status AddFieldName(const std::string& name, std::set<std::string>* names) {
  if (name.starts_with('$') || name.find('.') != std::string::npos)
    return InvalidArgument("the field \"", name, "\" has a dot or begins with $. Rename it in the mapping");
  if (!names->insert(name).second) return InvalidArgument("two fields are named ", name, ". Rename one in the mapping");
  return absl::OkStatus();
}

absl::Status AddFieldNames(const TableShape& shape, std::set<std::string>* names) {
  for (const Member& member : shape.members) {
    if (!member.field.empty()) TERRANE_RETURN_IF_ERROR(AddFieldName(member.field, names));
  }
  return absl::OkStatus();
}

class Binder {
 public:
  Binder(const Mapping& mapping, const Tables& tables, absl::TimeZone zone)
      : mapping_(mapping), tables_(tables), zone_(zone) {}

  absl::StatusOr<Shape> Bind(const CollectionRule& rule) {
    Shape shape{rule.collection};
    TERRANE_ASSIGN_OR_RETURN(shape.root, BindOnce(rule.rows));
    for (const size_t column : shape.root.key) {
      const Member& member = shape.root.members[column];
      const absl::StatusOr<Member> id = IdMember(member);
      if (!id.ok()) return Annotate(id.status(), StrCat(rule.rows.table, ".", member.column.name));
      shape.id.push_back(*id);
    }
    if (shape.id.size() == 1) shape.root.members[shape.root.key[0]].field.clear();
    std::set<std::string> names = {"_id"};
    TERRANE_RETURN_IF_ERROR(AddFieldNames(shape.root, &names));
    for (const EmbedRule& embed : rule.embed) {
      TERRANE_RETURN_IF_ERROR(AddFieldName(embed.field, &names));
      TERRANE_ASSIGN_OR_RETURN(shape.embedded.emplace_back(), BindEmbedding(embed, shape));
    }
    return shape;
  }

 private:
  absl::StatusOr<TableShape> BindOnce(const TableRule& rule) {
    const auto found = tables_.find({mapping_.source.database, rule.table});
    if (found == tables_.end()) return InvalidArgument("no table ", rule.table);
    if (!used_.insert(rule.table).second) return InvalidArgument("table ", rule.table, " is mapped twice");
    return BindTable(rule, found->second, zone_);
  }

  absl::StatusOr<Embedding> BindEmbedding(const EmbedRule& rule, const Shape& parent) {
    Embedding embedding{.field = rule.field, .one = rule.one};
    TERRANE_ASSIGN_OR_RETURN(embedding.rows, BindOnce(rule.rows));
    if (rule.by.size() != parent.id.size())
      return InvalidArgument(rule.field,
                             ": \"by\" must name as many columns as the parent's key has: ", parent.id.size());
    for (size_t i = 0; i < rule.by.size(); ++i) {
      TERRANE_ASSIGN_OR_RETURN(const size_t column, ColumnNamed(embedding.rows.table, rule.by[i]));
      Member& member = embedding.rows.members[column];
      const Column& key = parent.id[i].column;
      if (member.column.kind != key.kind || member.column.scale != key.scale)
        return InvalidArgument(rule.field, ": ", rule.by[i], " is ", member.column.type, ", but the key is ", key.type);
      member.field.clear();
      embedding.by.push_back(column);
    }
    std::set<std::string> names;
    TERRANE_RETURN_IF_ERROR(AddFieldNames(embedding.rows, &names));
    return embedding;
  }

  const Mapping& mapping_;
  const Tables& tables_;
  const absl::TimeZone zone_;
  std::set<std::string> used_;
};

absl::Status AppendFields(const TableShape& shape, const Row& row, document::Builder* fields, int64_t* zero_dates) {
  for (size_t i = 0; i < shape.members.size(); ++i) {
    const Member& member = shape.members[i];
    if (member.field.empty() || !row[i]) continue;
    const auto value = ValueOfCell(member, *row[i]);
    if (!value.ok()) return Annotate(value.status(), StrCat(shape.table.name.table, ".", member.column.name));
    if (*value) {
      fields->Append(member.field, **value);
    } else {
      ++*zero_dates;
    }
  }
  return absl::OkStatus();
}

// Bytes that order embedded rows by their key.
std::string OrderOfRow(const TableShape& shape, const Row& row) {
  std::string order;
  for (const size_t column : shape.key) {
    const std::string cell = row[column].value_or("");
    const auto value = ValueOfCell(shape.members[column], cell);
    const bool is_number = value.ok() && *value && (*value)->view().IsNumber();
    document::AppendKey(is_number ? **value : Value::String(cell), &order);
  }
  return order;
}

absl::Status AppendEmbedded(const Embedding& embedding, const std::vector<Row>& rows, document::Builder* fields,
                            int64_t* zero_dates) {
  if (embedding.one && rows.size() > 1)
    return InvalidArgument(embedding.rows.table.name.table, ": expected one row, found ", rows.size());
  std::vector<std::pair<std::string, const Row*>> sorted;
  sorted.reserve(rows.size());
  for (const Row& row : rows) sorted.emplace_back(OrderOfRow(embedding.rows, row), &row);
  std::sort(sorted.begin(), sorted.end());
  document::ArrayBuilder elements;
  for (const auto& [order, row] : sorted) {
    document::Builder element;
    TERRANE_RETURN_IF_ERROR(AppendFields(embedding.rows, *row, &element, zero_dates));
    if (embedding.one) {
      fields->Append(embedding.field, element);
    } else {
      elements.Add(element);
    }
  }
  if (!embedding.one) fields->Append(embedding.field, elements);
  return absl::OkStatus();
}

void Describe(const TableShape& shape, std::string* text) {
  StrAppend(text, shape.table.name.Quoted());
  for (const size_t column : shape.key) StrAppend(text, " ", column);
  for (const Member& member : shape.members) {
    StrAppend(text, QuoteName(member.column.name), member.column.type, member.column.collation, QuoteName(member.field),
              static_cast<int>(member.form), member.utf8_bytes ? "b" : "", member.zone.name());
  }
}

}  // namespace

Key Shape::KeyOfRow(const Row& row) const {
  Key key;
  for (const size_t column : root.key) key.push_back(row[column].value_or(""));
  return key;
}

Value Shape::IdOfKey(const Key& key) const {
  document::Builder parts;
  for (size_t i = 0; i < id.size(); ++i) {
    auto converted = ValueOfCell(id[i], key[i]);
    Value value = converted.ok() && *converted ? std::move(**converted) : Value::Binary(key[i]);
    if (id.size() == 1) return value;
    parts.Append(id[i].field, value);
  }
  return Value::Document(parts.Finish());
}

absl::StatusOr<Key> Shape::KeyOfId(document::ValueView value) const {
  Key key;
  for (const Member& member : id) {
    std::optional<document::ValueView> part = value;
    if (id.size() > 1)
      part = value.type() == Type::kDocument ? document::FindDirect(value.AsDocument(), member.field) : std::nullopt;
    if (!part) return InvalidArgument("_id: expected a document with the field ", member.field);
    const bool is_raw = member.form != Form::kBinary && member.form != Form::kUuid && part->type() == Type::kBinary;
    const absl::StatusOr<std::string> cell = is_raw ? std::string(part->AsBinary()) : CellOfValue(member, *part);
    if (!cell.ok()) return Annotate(cell.status(), "_id");
    if (!IsWrittenAsDate(member.column, *cell))
      return InvalidArgument("_id: expected a ", member.column.type, " as MySQL prints it");
    key.push_back(*cell);
  }
  if (document::Equal(IdOfKey(key), value)) return key;
  return InvalidArgument("_id: the key of ", root.table.name.table, " cannot hold exactly this value");
}

std::string Shape::IdPath(size_t number) const {
  return id.size() == 1 ? "_id" : "_id." + id[number].field;
}

absl::StatusOr<std::string> Shape::Document(const RowSet& rows, int64_t* zero_dates) const {
  const Key key = KeyOfRow(rows.row);
  for (size_t i = 0; i < id.size(); ++i) {
    const absl::Status status = ValueOfCell(id[i], key[i]).status();
    if (!status.ok()) return Annotate(status, StrCat(root.table.name.table, ".", id[i].column.name));
  }
  document::Builder fields;
  fields.Append("_id", IdOfKey(key));
  TERRANE_RETURN_IF_ERROR(AppendFields(root, rows.row, &fields, zero_dates));
  for (size_t i = 0; i < embedded.size(); ++i)
    TERRANE_RETURN_IF_ERROR(AppendEmbedded(embedded[i], rows.embedded[i], &fields, zero_dates));
  std::string bson = fields.Finish();
  if (bson.size() > document::kMaxDocumentBytes)
    return InvalidArgument(root.table.name.table, ": the document would be larger than 16 MiB");
  if (const absl::Status valid = document::ValidateStrictDocument(bson); !valid.ok())
    return Annotate(valid, root.table.name.table);
  return bson;
}

int64_t Shape::Fingerprint() const {
  std::string text;
  Describe(root, &text);
  for (const Embedding& embedding : embedded) {
    StrAppend(&text, QuoteName(embedding.field), embedding.one ? "one" : "many");
    for (const size_t column : embedding.by) StrAppend(&text, " ", column);
    Describe(embedding.rows, &text);
  }
  return static_cast<int64_t>(XXH3_64bits(text.data(), text.size()));
}

absl::StatusOr<std::vector<Shape>> BindMapping(const Mapping& mapping, const Tables& tables) {
  TERRANE_ASSIGN_OR_RETURN(const absl::TimeZone zone, ParseTimeZone(mapping.time_zone));
  Binder binder(mapping, tables, zone);
  std::vector<Shape> shapes;
  for (const CollectionRule& rule : mapping.collections) {
    TERRANE_RETURN_IF_ERROR(Annotate(CheckCollectionName(rule.collection), rule.collection));
    absl::StatusOr<Shape> shape = binder.Bind(rule);
    if (!shape.ok()) return Annotate(shape.status(), rule.collection);
    shapes.push_back(*std::move(shape));
  }
  return shapes;
}

}  // namespace terrane::relational
