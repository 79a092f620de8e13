#include "fuzz/random_requests.h"

#include <algorithm>
#include <iterator>
#include <limits>
#include <utility>

#include "common/base/strings.h"
#include "document/pipeline/accumulator.h"

namespace terrane::fuzz {
namespace {

using document::ArrayBuilder;
using document::Builder;
using document::Field;
using document::Fields;
using document::Type;
using document::Value;

template <typename T, size_t N>
const T& OneOf(const T (&choices)[N], Random* random) {
  return choices[random->Below(N)];
}

constexpr std::string_view kNames[] = {"a", "b", "c", "d", "k", "v"};
constexpr std::string_view kPaths[] = {"a",   "a",   "b",     "b",   "c",     "d",     "_id",   "a.b", "a.b",
                                       "a.0", "b.c", "a.b.c", "c.k", "_id.a", "a.0.b", "a.1.0", "b.k", "d.v"};
// Refused nearly everywhere.
constexpr std::string_view kWrongNames[] = {"", ".", "a.", "a..b", "$", "$a", "a.$b", "$ref", "0", "\xc3\xa4", "a.$[]"};
constexpr std::string_view kOperators[] = {
    "$eq",      "$ne",    "$gt",      "$in",   "$nin",       "$exists", "$type",     "$not",        "$regex",
    "$options", "$size",  "$all",     "$mod",  "$elemMatch", "$and",    "$or",       "$nor",        "$expr",
    "$set",     "$inc",   "$push",    "$each", "$slice",     "$sort",   "$position", "$pull",       "$unset",
    "$match",   "$group", "$project", "$sum",  "$literal",   "$meta",   "$where",    "arrayFilters"};
constexpr std::string_view kPatterns[] = {"^a", "a+(b)?$", "x|y", "(?i)A", "[a-c]{2,3}", "(a", "(?=b)", "\\d+\\bx", ""};

}  // namespace

std::string_view RandomRequests::Name() {
  return random_.OneIn(60) ? OneOf(kWrongNames, &random_) : OneOf(kNames, &random_);
}

std::string RandomRequests::Path() {
  return std::string(random_.OneIn(60) ? OneOf(kWrongNames, &random_) : OneOf(kPaths, &random_));
}

template <typename Draw>
Value RandomRequests::List(uint64_t most, Draw draw) {
  ArrayBuilder list;
  for (uint64_t i = random_.Below(most + 1); i > 0; --i) list.Add(draw());
  return Value::Array(list.Finish());
}

Value RandomRequests::Any(int depth) {
  if (depth > 0 && random_.OneIn(4)) {
    return List(4, [&] { return Any(depth - 1); });
  }
  if (depth > 0 && random_.OneIn(3)) {
    Builder fields;
    for (uint64_t i = random_.Below(4); i > 0; --i) fields.Append(OneOf(kNames, &random_), Any(depth - 1));
    return Value::Document(fields.Finish());
  }
  switch (random_.Below(24)) {
    case 0:
      return Value::MinKey();
    case 1:
      return Value::MaxKey();
    case 2:
      return {Type::kUndefined, ""};
    case 3:
      return Value::Timestamp(static_cast<uint32_t>(random_.Below(5)), static_cast<uint32_t>(random_.Next()));
    case 4:
      return {Type::kSymbol, std::string(Value::String("a").view().bytes())};
    case 5:
      return {Type::kCode, std::string(Value::String("f()").view().bytes())};
    case 6: {
      // Length, code, scope.
      const std::string rest = std::string(Value::String("f()").view().bytes()) + Builder().Append("a", 1).Finish();
      return {Type::kCodeWithScope,
              std::string(Value::Int32(static_cast<int32_t>(rest.size() + 4)).view().bytes()) + rest};
    }
    case 7:
      return {Type::kDbPointer, std::string(Value::String("db.c").view().bytes()) + "twelve bytes"};
    case 8:
      return Value::Binary(random_.Bytes(random_.Below(6)), static_cast<uint8_t>(3 + random_.Below(4)));
    case 9:
      return Value::Binary(std::string_view("\1\0\0\0x", 5), document::kOldBinarySubtype);
    case 10:
      return Value::String(std::string_view("a\0b", 3));
    case 11:
      return Value::Double(OneOf({-0.0, 1e300, std::numeric_limits<double>::infinity(), 0.1, 3.0}, &random_));
    case 12:
    case 13:
    case 14:
      return Value::String(OneOf({"a", "ab", "b", ""}, &random_));
    case 15:
    case 16:
      return expressions_.Constant();
    default:
      return Value::Int32(Small());
  }
}

std::string RandomRequests::Document() {
  Builder doc;
  doc.Append("_id", Small());
  for (const std::string_view name : kNames) {
    if (!random_.OneIn(3)) doc.Append(name, Any(3));
  }
  return doc.Finish();
}

void RandomRequests::AddCondition(int depth, Builder* out) {
  static constexpr std::string_view kCompare[] = {"$eq", "$ne", "$gt", "$gte", "$lt", "$lte"};
  switch (random_.Below(12)) {
    case 0:
    case 1:
      out->Append(OneOf({"$in", "$nin"}, &random_), List(4, [&] { return Any(1); }));
      return;
    case 2:
      out->Append("$exists", random_.OneIn(2));
      return;
    case 3:
      out->Append("$type", random_.OneIn(2) ? Value::String(OneOf({"number", "array", "string", "int", "x"}, &random_))
                                            : Value::Int32(Small()));
      return;
    case 4:
      out->Append("$regex", OneOf(kPatterns, &random_));
      if (random_.OneIn(2)) out->Append("$options", OneOf({"i", "m", "sx", "", "q"}, &random_));
      return;
    case 5:
      out->Append("$mod", ArrayBuilder().Add(Small()).Add(Any(0)));
      return;
    case 6:
      out->Append("$size", Small());
      return;
    case 7:
      out->Append("$all", List(3, [&] { return random_.OneIn(4) ? Conditions(0) : Any(1); }));
      return;
    case 8:
    case 9:
      if (depth == 0) break;
      out->Append("$elemMatch", random_.OneIn(2) ? Conditions(depth - 1) : Value::Document(Filter(depth - 1)));
      return;
    case 10:
      if (depth == 0) break;
      out->Append("$not", random_.OneIn(4) ? Value::Regex("^a", "i") : Conditions(depth - 1));
      return;
    default:
      break;
  }
  out->Append(OneOf(kCompare, &random_), Any(1));
}

Value RandomRequests::Conditions(int depth) {
  Builder conditions;
  for (uint64_t i = random_.Below(2); i < 2; ++i) AddCondition(depth, &conditions);
  return Value::Document(conditions.Finish());
}

std::string RandomRequests::Filter(int depth) {
  Builder filter;
  for (uint64_t i = random_.Below(3); i < 3; ++i) {
    if (depth > 0 && random_.OneIn(5)) {
      filter.Append(OneOf({"$and", "$or", "$nor"}, &random_),
                    List(3, [&] { return Value::Document(Filter(depth - 1)); }));
    } else if (depth > 0 && random_.OneIn(8)) {
      filter.Append("$expr", Expression());
    } else {
      filter.Append(Path(), random_.OneIn(3) ? Any(1) : Conditions(depth));
    }
  }
  return filter.Finish();
}

std::string RandomRequests::UpdatePath() {
  static constexpr std::string_view kElements[] = {"a.$",    "a.$.b",    "a.$[]",   "a.$[].b",
                                                   "a.$[x]", "a.$[x].b", "b.$[y].c"};
  return random_.OneIn(4) ? std::string(OneOf(kElements, &random_)) : Path();
}

Value RandomRequests::PushOptions() {
  Builder options;
  options.Append("$each", List(4, [&] { return Any(1); }));
  if (random_.OneIn(2)) options.Append("$slice", Small());
  if (random_.OneIn(2)) options.Append("$position", Small());
  if (random_.OneIn(3)) options.Append("$sort", OneOf({1, -1, 1, -1, 2}, &random_));
  if (random_.OneIn(4)) options.AppendDocument("$sort", SortOrder());
  return Value::Document(options.Finish());
}

void RandomRequests::AddChange(std::string_view op, Builder* out) {
  const std::string path = UpdatePath();
  if (op == "$inc" || op == "$mul") {
    out->Append(path, random_.OneIn(4) ? Any(0) : Value::Int32(Small()));
  } else if (op == "$rename") {
    out->Append(path, Path());
  } else if (op == "$pop") {
    out->Append(path, random_.OneIn(2) ? 1 : -1);
  } else if (op == "$bit") {
    out->Append(path, Builder().Append(OneOf({"and", "or", "xor"}, &random_), Small()));
  } else if (op == "$currentDate") {
    out->Append(
        path, random_.OneIn(2) ? Value::Bool(true) : Value::Document(Builder().Append("$type", "timestamp").Finish()));
  } else if (op == "$pullAll") {
    out->Append(path, List(4, [&] { return Any(1); }));
  } else if (op == "$pull") {
    out->Append(path, random_.OneIn(2) ? Conditions(1) : Any(1));
  } else if (op == "$push" || op == "$addToSet") {
    out->Append(path, random_.OneIn(2) ? PushOptions() : Any(2));
  } else {
    out->Append(path, Any(2));
  }
}

std::string RandomRequests::Update() {
  static constexpr std::string_view kChanges[] = {"$set", "$set",  "$setOnInsert", "$unset",    "$inc",        "$mul",
                                                  "$min", "$max",  "$bit",         "$rename",   "$push",       "$push",
                                                  "$pop", "$pull", "$pullAll",     "$addToSet", "$currentDate"};
  if (random_.OneIn(10)) return Document();
  if (random_.OneIn(4)) {
    static constexpr std::string_view kStages[] = {"$set", "$addFields", "$project", "$unset", "$replaceWith"};
    ArrayBuilder stages;
    for (uint64_t i = random_.Below(3); i < 3; ++i) {
      const std::string_view stage = OneOf(kStages, &random_);
      Builder one;
      if (stage == "$unset") {
        one.Append(stage, Path());
      } else if (stage == "$replaceWith") {
        one.Append(stage, Expression());
      } else {
        one.AppendDocument(stage, Projection());
      }
      stages.Add(one);
    }
    return stages.Finish();
  }
  Builder update;
  std::string bytes;
  for (uint64_t i = random_.Below(3); i < 3; ++i) {
    const std::string_view op = OneOf(kChanges, &random_);
    Builder changes;
    for (uint64_t j = random_.Below(2); j < 2; ++j) AddChange(op, &changes);
    update.Append(op, changes);
  }
  bytes = update.Finish();
  // An array filter that no path names is refused, so add only those that are needed.
  ArrayBuilder filters;
  for (const auto& [element, name] : {std::pair("$[x]", "x"), std::pair("$[y]", "y")}) {
    if (bytes.find(element) == bytes.npos) continue;
    const std::string path = random_.OneIn(2) ? std::string(name) : std::string(name) + ".b";
    filters.Add(Builder().Append(path, random_.OneIn(2) ? Any(1) : Conditions(1)));
  }
  if (filters.size() > 0) update.Append("arrayFilters", filters);
  return update.Finish();
}

std::string RandomRequests::Projection() {
  Builder projection;
  const bool keep = random_.OneIn(2);
  for (uint64_t i = random_.Below(4); i < 4; ++i) {
    switch (random_.Below(9)) {
      case 0:
        projection.Append(
            Path(),
            Builder().Append("$slice", random_.OneIn(2) ? Value::Int32(Small())
                                                        : Value::Array(ArrayBuilder().Add(Small()).Add(2).Finish())));
        break;
      case 1:
        projection.Append(
            Name(), Builder().Append("$elemMatch", random_.OneIn(2) ? Conditions(1) : Value::Document(Filter(1))));
        break;
      case 2:
        projection.Append(Path() + ".$", 1);
        break;
      case 3:
      case 4:
        projection.Append(Path(), Expression());
        break;
      case 5:
        projection.Append(Name(), Builder().Append(Name(), keep).Append("x", random_.OneIn(8) ? !keep : keep));
        break;
      default:
        projection.Append(Path(), random_.OneIn(12) ? !keep : keep);
    }
  }
  return projection.Finish();
}

std::string RandomRequests::SortOrder() {
  Builder order;
  for (uint64_t i = random_.Below(3); i < 3; ++i) {
    order.Append(Path(), random_.OneIn(30) ? Any(1) : Value::Int32(random_.OneIn(2) ? 1 : -1));
  }
  return order.Finish();
}

Value RandomRequests::Group() {
  using Form = query::AccumulatorName::Form;
  Builder group;
  group.Append("_id", random_.OneIn(3) ? Value::Null() : Expression());
  for (uint64_t i = random_.Below(4); i > 0; --i) {
    const query::AccumulatorName& accumulator =
        query::AllAccumulators()[random_.Below(query::AllAccumulators().size())];
    Builder operand;
    const Value expression = Expression();
    switch (accumulator.form) {
      case Form::kExpression:
        group.Append(std::string(1, static_cast<char>('e' + i)), Builder().Append(accumulator.name, expression));
        continue;
      case Form::kNothing:
        break;
      case Form::kInputAndN:
        operand.Append("n", Small()).Append("input", expression);
        break;
      case Form::kInputAndMethod:
        operand.Append("input", expression).Append("method", "approximate");
        if (accumulator.name == "$percentile") operand.Append("p", ArrayBuilder().Add(0).Add(0.9));
        break;
      case Form::kOutput:
      case Form::kOutputAndN:
        operand.AppendDocument("sortBy", SortOrder()).Append("output", expression);
        if (accumulator.form == Form::kOutputAndN) operand.Append("n", Small());
    }
    group.Append(std::string(1, static_cast<char>('e' + i)), Builder().Append(accumulator.name, operand));
  }
  return Value::Document(group.Finish());
}

Value RandomRequests::Stage() {
  Builder stage;
  switch (random_.Below(14)) {
    case 0:
    case 1:
      stage.AppendDocument("$match", Filter());
      break;
    case 2:
      stage.AppendDocument("$project", Projection());
      break;
    case 3:
    case 4:
      stage.Append(OneOf({"$set", "$addFields"}, &random_), Builder().Append(Path(), Expression()));
      break;
    case 5:
      stage.Append("$unset", random_.OneIn(2) ? Value::String(Path()) : List(3, [&] { return Value::String(Path()); }));
      break;
    case 6:
    case 7:
      stage.Append("$group", Group());
      break;
    case 8:
      stage.AppendDocument("$sort", SortOrder());
      break;
    case 9:
      stage.Append(OneOf({"$limit", "$skip"}, &random_), Small());
      break;
    case 10:
      stage.Append("$unwind", Builder()
                                  .Append("path", StrCat("$", Path()))
                                  .Append("preserveNullAndEmptyArrays", random_.OneIn(2))
                                  .Append("includeArrayIndex", Path()));
      break;
    case 11:
      stage.Append("$unwind", StrCat("$", Path()));
      break;
    case 12:
      stage.Append("$replaceWith", Expression());
      break;
    default:
      stage.Append(OneOf({"$count", "$sortByCount"}, &random_), random_.OneIn(2) ? "a" : "$a");
  }
  return Value::Document(stage.Finish());
}

std::string RandomRequests::Pipeline() {
  ArrayBuilder stages;
  for (uint64_t i = random_.Below(5); i < 5; ++i) stages.Add(Stage());
  return stages.Finish();
}

// Rebuilds the document. On the way it changes, drops and doubles some fields.
std::string RandomRequests::ChangeFields(std::string_view bson, bool array, int depth) {
  Builder out;
  int index = 0;
  for (const Field& field : Fields(bson)) {
    std::string name = array ? std::to_string(index) : std::string(field.name);
    Value value(field.value);
    if (value.view().IsContainer() && depth < 100) {
      value = {value.type(), ChangeFields(value.view().AsDocument(), value.type() == Type::kArray, depth + 1)};
    }
    switch (random_.Below(60)) {
      case 0:
        continue;
      case 1:
      case 2:
        value = Any(2);
        break;
      case 3:
        value = {Type::kArray, ArrayBuilder().Add(value).Finish()};
        break;
      case 4:
        if (!array) name = OneOf(kOperators, &random_);
        break;
      case 5:
        if (!array) name = Name();
        break;
      case 6:
        out.Append(name, value);
        if (array) name = std::to_string(++index);
        break;
      default:
        break;
    }
    out.Append(name, value);
    ++index;
  }
  return out.Finish();
}

std::string RandomRequests::ChangeBytes(std::string bson) {
  for (uint64_t i = random_.Below(4); i < 4; ++i) {
    // The length of the whole document stays, because nothing else would be read without it.
    if (bson.size() <= 5) return bson;
    const size_t at = 4 + random_.Below(bson.size() - 4);
    const size_t other = random_.Below(bson.size());
    const size_t count = std::min(random_.Below(9), bson.size() - std::max(at, other));
    switch (random_.Below(5)) {
      case 0:
        bson[at] = static_cast<char>(random_.Next());
        break;
      case 1:
        bson[at] = static_cast<char>(bson[at] ^ (1 << random_.Below(8)));
        break;
      case 2:
        bson[at] = bson[other];
        break;
      case 3:
        std::copy_n(std::string(bson, other, count).data(), count, bson.begin() + static_cast<std::ptrdiff_t>(at));
        break;
      default:
        if (!random_.OneIn(10)) break;
        bson.resize(at);
    }
  }
  return bson;
}

std::string RandomRequests::Damage(std::string bson, bool array) {
  if (random_.OneIn(2)) return bson;
  if (!random_.OneIn(3)) return ChangeFields(bson, array, 0);
  return ChangeBytes(std::move(bson));
}

}  // namespace terrane::fuzz
