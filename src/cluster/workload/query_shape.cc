#include "cluster/workload/query_shape.h"

#include <algorithm>

#include "cluster/workload/filter_shape.h"
#include "document/collation.h"
#include "document/extended_json.h"
#include "document/utf8.h"
#include "document/value.h"

namespace terrane::workload {
namespace {

using document::Field;
using document::Fields;
using document::Type;
using document::ValueView;
using Paths = google::protobuf::RepeatedPtrField<std::string>;

constexpr int kMostPaths = 8;  // of each kind
constexpr int kMostChangedPaths = 16;
constexpr size_t kLongestPath = 200;
constexpr size_t kLongestNameInShape = 255;

// Empty if there is none, or it cannot be read.
class SentPart {
 public:
  SentPart(std::string_view sent, bool json)
      : bson_(sent.empty() ? std::string_view() : ReadableBson(sent, json, &storage_).value_or("")) {}
  SentPart(const SentPart&) = delete;
  SentPart& operator=(const SentPart&) = delete;
  ~SentPart() = default;

  std::string_view bson() const { return bson_; }

 private:
  std::string storage_;
  std::string_view bson_;
};

std::string_view FieldsIn(std::optional<ValueView> value) {
  return value && value->IsContainer() ? value->AsDocument() : "";
}

void AppendSort(const Query& query, std::string* out) {
  const SentPart sort(query.sort, query.is_json);
  const size_t begin = out->size();
  for (const Field& field : Fields(sort.bson())) {
    if (out->size() - begin > kLongestPath) break;
    *out += out->size() == begin ? "{" : ", ";
    AppendQuoted(field.name, out);
    *out += !field.value.IsNumber() ? ": ?" : field.value.ToInt64().value_or(1) < 0 ? ": -1" : ": 1";
  }
  if (out->size() > begin) out->push_back('}');
}

// Each request does this, so a usual name is not copied on its way.
void AppendCollection(const Query& query, std::string* out) {
  const size_t begin = out->size();
  out->append(query.database.substr(0, kLongestNameInShape));
  if (!query.database.empty() && !query.collection.empty()) out->push_back('.');
  out->append(query.collection.substr(0, kLongestNameInShape + 1));
  const std::string_view name = std::string_view(*out).substr(begin);
  if (name.size() > kLongestNameInShape || !document::IsUtf8(name))
    out->replace(begin, name.size(), Excerpt(name, kLongestNameInShape));
}

// Only a valid one is shown, because anything else could be data.
std::string TextOfCollation(const Query& query) {
  const SentPart sent(query.collation, query.is_json);
  if (sent.bson().empty() || !document::Collation::FromBson(sent.bson()).ok()) return "";
  return Excerpt(document::ToRelaxedJson(sent.bson()));
}

void AddPath(const std::string& path, Paths* paths) {
  if (paths->size() < kMostPaths && path.size() <= kLongestPath && IsUtf8(path) &&
      std::ranges::count(*paths, path) == 0)
    paths->Add(std::string(path));
}

bool HasOperators(ValueView value) {
  const Fields::Iterator first = Fields(value.type() == Type::kDocument ? value.AsDocument() : "").begin();
  return first != std::default_sentinel && first->name.starts_with('$');
}

// An index would be read from end to end for a regular expression without a fixed beginning.
bool ListsOpenRegex(ValueView list) {
  for (const Field& element : Fields(FieldsIn(list))) {
    if (element.value.type() == Type::kRegex && !HasFixedBeginning(element.value)) return true;
  }
  return false;
}

class ConditionReader {
 public:
  // Without `shape`, it passes over each $or.
  ConditionReader(v1::QueryShape::Conditions* conditions, v1::QueryShape* shape)
      : conditions_(*conditions), shape_(shape) {}

  void ReadFilter(std::string_view filter, const std::string& prefix = "") {
    for (const Field& field : Fields(filter)) {
      if (field.name == "$and") {
        for (const Field& part : Fields(FieldsIn(field.value))) ReadFilter(FieldsIn(part.value), prefix);
      } else if (field.name == "$or" && prefix.empty()) {
        ReadAlternatives(FieldsIn(field.value));
      } else if (!field.name.starts_with('$')) {
        ReadCondition(prefix + std::string(field.name), field.value);
      }
    }
  }

 private:
  void ReadCondition(const std::string& path, ValueView value) {
    if (value.type() == Type::kRegex) {
      if (HasFixedBeginning(value)) AddPath(path, conditions_.mutable_range());
      return;
    }
    if (!HasOperators(value)) return AddPath(path, conditions_.mutable_equal());
    const std::optional<ValueView> regex = document::FindDirect(value.AsDocument(), "$regex");
    if (regex && HasFixedBeginning(*regex, value.AsDocument())) AddPath(path, conditions_.mutable_range());
    for (const auto& [name, operand, element] : Fields(value.AsDocument())) {
      if (name == "$eq") {
        AddPath(path, conditions_.mutable_equal());
      } else if ((name == "$in" || name == "$all") && !ListsOpenRegex(operand)) {
        AddPath(path, conditions_.mutable_among());
      } else if (name == "$elemMatch" && operand.type() == Type::kDocument) {
        HasOperators(operand) ? ReadCondition(path, operand) : ReadFilter(operand.AsDocument(), path + ".");
      } else if (name == "$exists" && AsksForPresence(operand)) {
        AddPath(path, conditions_.mutable_present());
      } else if (name.starts_with("$gt") || name.starts_with("$lt") || name == "$ne" || name == "$nin" ||
                 name == "$exists" || name == "$type") {
        AddPath(path, conditions_.mutable_range());
      }
    }
  }

  // Indexes serve an $or only if each branch has one.
  void ReadAlternatives(std::string_view branches) {
    if (shape_ == nullptr || !shape_->alternatives().empty()) return;
    for (const Field& branch : Fields(branches)) {
      v1::QueryShape::Conditions own;
      ConditionReader(&own, nullptr).ReadFilter(FieldsIn(branch.value));
      const std::string bytes = own.SerializeAsString();
      const auto is_same = [&](const auto& other) { return other.SerializeAsString() == bytes; };
      if (std::ranges::any_of(shape_->alternatives(), is_same)) continue;
      if (bytes.empty() || shape_->alternatives_size() == kMostPaths) return shape_->clear_alternatives();
      *shape_->add_alternatives() = std::move(own);
    }
  }

  v1::QueryShape::Conditions& conditions_;
  v1::QueryShape* const shape_;
};

void ReadOrder(std::string_view sort, v1::QueryShape* shape) {
  for (const Field& field : Fields(sort)) {
    if (!field.value.IsNumber() || field.name.starts_with('$') || field.name.size() > kLongestPath ||
        !IsUtf8(field.name) || shape->order_size() == kMostPaths)
      return shape->clear_order();
    v1::QueryShape::SortField& added = *shape->add_order();
    added.set_path(std::string(field.name));
    added.set_descending(field.value.ToInt64().value_or(1) < 0);
  }
}

void ReadJoin(std::string_view operand, std::string_view name_of_field, v1::QueryShape* shape) {
  const auto text = [operand](std::string_view name) {
    const std::optional<ValueView> value = document::FindDirect(operand, name);
    return value && value->type() == Type::kString ? Excerpt(value->AsString()) : "";
  };
  if (text("from").empty() || text(name_of_field).empty() || shape->joins_size() == kMostPaths) return;
  v1::QueryShape::Join& join = *shape->add_joins();
  join.set_collection(shape->collection().substr(0, shape->collection().find('.')) + "." + text("from"));
  join.set_field(text(name_of_field));
}

void ReadStages(std::string_view pipeline, v1::QueryShape* shape) {
  bool selects = true;  // the stages so far leave the documents as they are stored
  for (const Field& element : Fields(pipeline)) {
    for (const auto& [name, operand, bytes] : Fields(FieldsIn(element.value))) {
      if (name == "$lookup") ReadJoin(FieldsIn(operand), "foreignField", shape);
      if (name == "$graphLookup") ReadJoin(FieldsIn(operand), "connectToField", shape);
      selects = selects && (name == "$match" || name == document::kCollationOperator ||
                            (name == "$sort" && shape->order().empty()));
      if (selects && name == "$match")
        ConditionReader(shape->mutable_conditions(), shape).ReadFilter(FieldsIn(operand));
      if (selects && name == "$sort") ReadOrder(FieldsIn(operand), shape);
    }
  }
}

}  // namespace

std::string CollectionOf(const Query& query) {
  std::string name;
  AppendCollection(query, &name);
  return name;
}

void AppendKey(const Query& query, std::string* key) {
  key->append(query.operation).push_back('\0');
  AppendCollection(query, key);
  key->push_back('\0');
  if (const SentPart filter(query.filter, query.is_json); !filter.bson().empty()) AppendShape(filter.bson(), key);
  key->push_back('\0');
  if (!query.sort.empty()) AppendSort(query, key);
  key->push_back('\0');
  if (!query.collation.empty()) key->append(TextOfCollation(query));
}

v1::QueryShape ShapeOf(const Query& query) {
  v1::QueryShape shape;
  shape.set_operation(std::string(query.operation));
  shape.set_collection(CollectionOf(query));
  AppendSort(query, shape.mutable_sort());
  shape.set_collation(TextOfCollation(query));
  ReadOrder(SentPart(query.sort, query.is_json).bson(), &shape);
  const SentPart filter(query.filter, query.is_json);
  if (filter.bson().empty()) return shape;
  AppendShape(filter.bson(), shape.mutable_filter());
  IsPipeline(filter.bson()) ? ReadStages(filter.bson(), &shape)
                            : ConditionReader(shape.mutable_conditions(), &shape).ReadFilter(filter.bson());
  return shape;
}

void CountChangedPaths(const Query& query, v1::QueryFigures* figures) {
  const SentPart update(query.update, query.is_json);
  int left = kMostChangedPaths;
  for (const Field& change : Fields(update.bson())) {
    if (!change.name.starts_with('$')) return;
    if (change.name == "$setOnInsert") continue;
    for (const Field& field : Fields(FieldsIn(change.value))) {
      if (left-- == 0) return;
      if (field.name.size() <= kLongestPath && IsUtf8(field.name)) AddChanges(std::string(field.name), 1, figures);
    }
  }
}

void AddChanges(const std::string& path, int64_t calls, v1::QueryFigures* figures) {
  if (figures->changed_size() < kMostChangedPaths || figures->changed().contains(path))
    (*figures->mutable_changed())[path] += calls;
}

std::string KeyOf(const v1::QueryShape& shape) {
  std::string key = shape.operation();
  for (const std::string* part : {&shape.collection(), &shape.filter(), &shape.sort(), &shape.collation()})
    key.append(1, '\0').append(*part);
  return key;
}

}  // namespace terrane::workload
