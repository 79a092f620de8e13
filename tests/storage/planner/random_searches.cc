#include "random_searches.h"

#include <algorithm>

#include "common/base/strings.h"
#include "copies.h"
#include "document/index/long_values.h"

namespace terrane::search {
namespace {

std::string Pair(std::string_view name, std::string_view value) {
  return StrCat("\"", name, "\": ", value);
}

std::string Only(std::string_view name, std::string_view value) {
  return StrCat("{", Pair(name, value), "}");
}

}  // namespace

RandomSearches::RandomSearches(uint64_t seed)
    : random_(seed),
      has_items_(random_.OneIn(3)),
      has_arrays_(!random_.OneIn(3)),
      has_special_indexes_(seed >= kFirstSpecialSeed && (seed < kFirstLongSeed || seed % 2 == 0)) {
  odd_values_ = {
      "null",
      OneOf({"1.0", "2.5", "0", "-0.0", "-1", "255", R"({"$numberDecimal": "2"})", R"({"$numberDecimal": "2.1"})"}),
      OneOf({R"({"$numberDouble": "NaN"})", R"({"$numberDouble": "-Infinity"})",
             R"({"$numberLong": "9007199254740993"})"}),
      OneOf({R"("x")", R"("xy")"}),
      OneOf({R"("")", R"("X")", R"("y")", R"("x\u0000")", R"("x\u00ff")", R"({"$symbol": "x"})"}),
      OneOf({R"({"$undefined": true})", R"({"$minKey": 1})", R"({"$maxKey": 1})"}),
      OneOf({"true", "false", R"({"$date": {"$numberLong": "255"}})", R"({"$oid": "ffffffffffffffffffffffff"})"}),
      OneOf({R"({"$regularExpression": {"pattern": "^x", "options": ""}})", R"({"$timestamp": {"t": 0, "i": 0}})",
             "{}"})};
  if (has_special_indexes_) {
    const std::string longer(document::kWildcardValueBytes, 'x');
    for (const std::string& text : {std::string("X"), std::string("x"), std::string("Y"), longer + "x", longer + "y"})
      odd_values_.push_back(StrCat("\"", text, "\""));
  }
  if (seed >= kFirstLongSeed && seed < kFirstSpreadSeed) {
    // The encoding of a text has three more bytes, so the first one just fits.
    const std::string longer(document::kWholeValueBytes - 3, 'x');
    for (const char* const end : {"", "x", "xxxx", "xxxxa", "xxxxY", "xxxxy", "xxxxz", "y1234"})
      odd_values_.push_back(StrCat("\"", longer, end, "\""));
    odd_values_.push_back(Only("c", StrCat("\"", longer, "\"")));
  }
  std::vector<Index> indexes;
  for (int64_t i = random_.Between(1, 4); i > 0; --i) {
    Parts& key = keys_.emplace_back();
    for (int64_t j = random_.Between(1, 3); j > 0; --j) AddPart(&key);
    if (has_special_indexes_) {
      indexes.push_back(SpecialIndex(key));
      continue;
    }
    const std::string partial = OneOf({R"({"$exists": true})", R"({"$gte": 2})", R"({"$gt": 1, "$lt": 3})", "1"});
    partial_filters_.push_back(random_.OneIn(6) ? Only(Path(), partial) : "");
    indexes.push_back(IndexOf(document::SortOrder(key).ToString(), random_.OneIn(5), partial_filters_.back()));
  }
  schema_ = SchemaOf(
      OneOf({R"({"_id": 1})", R"({"_id": "hashed"})", R"({"k": 1})", R"({"k": "hashed"})", R"({"k": 1, "m.n": 1})",
             R"({"k": "hashed", "m.n": 1})", R"({"k": 1, "_id": 1})", R"({"k": "hashed", "_id": 1})",
             R"({"_id": 1, "k": 1})", R"({"k": 1, "m.n": "hashed"})", R"({"k": 1, "_id": "hashed", "m.n": 1})"}),
      std::move(indexes));
  if (seed >= kFirstSpreadSeed) Spread();
  Parts& key = keys_.emplace_back();
  for (const std::string& path : schema_.shard_key.paths()) key.push_back({path});
  if (!schema_.shard_key.DependsOn("_id")) key.push_back({"_id"});
  partial_filters_.emplace_back();
}

void RandomSearches::Spread() {
  std::vector<Index> indexes = schema_.indexes;
  if (random_.OneIn(2)) indexes.push_back(IndexOf(R"({"_id": 1})"));
  for (Index& index : indexes) {
    document::IndexKey key = *index.key;
    key.EndWithId();
    index.key = std::make_shared<document::IndexKey>(std::move(key));
  }
  schema_ = SchemaOf(OneOf({R"({"_id": "spread"})", R"({"k": "spread", "_id": 1})", R"({"a": "spread", "_id": 1})",
                            R"({"a.b": "spread", "_id": 1})", R"({"b": "spread", "_id": 1})"}),
                     std::move(indexes));
}

Index RandomSearches::SpecialIndex(const Parts& key) {
  const auto condition = [&] {
    return Only(Path(), OneOf({"null", R"("x")", R"({"$gt": "X"})", R"({"$in": [1, null, "x"]})", R"({"$in": [1, 2]})",
                               R"({"$type": "string"})", R"({"$type": ["array", "number"]})", R"({"$exists": true})"}));
  };
  partial_filters_.push_back(!random_.OneIn(3)  ? ""
                             : random_.OneIn(3) ? Only("$or", List(2, 2, condition))
                                                : condition());
  const uint64_t kind = random_.Below(4), hashed = kind == 0 ? random_.Below(key.size()) : key.size();
  std::string fields;
  for (size_t i = 0; i < key.size(); ++i)
    StrAppend(&fields, i > 0 ? ", " : "",
              Pair(key[i].path, i == hashed         ? R"("hashed")"
                                : key[i].descending ? "-1"
                                                    : "1"));
  if (kind == 1)
    fields =
        OneOf({R"("$**": 1)", R"("$**": -1)", R"("a.$**": 1)", R"("c": 1, "a.$**": 1)", R"("a.b.$**": 1, "c": -1)"});
  return IndexOf(StrCat("{", fields, "}"), kind != 1 && random_.OneIn(5), partial_filters_.back(),
                 OneOf({"", "", R"({"locale": "en", "strength": 2})", R"({"locale": "en", "strength": 2})",
                        R"({"locale": "en"})"}));
}

std::string RandomSearches::OneOf(std::initializer_list<const char*> choices) {
  return *(choices.begin() + random_.Below(choices.size()));
}

std::string RandomSearches::List(int64_t least, int64_t most, const std::function<std::string()>& item) {
  std::string text = "[";
  for (int64_t i = random_.Between(least, most); i > 0; --i) StrAppend(&text, item(), i > 1 ? ", " : "");
  return text + "]";
}

std::string RandomSearches::Path() {
  if (has_special_indexes_ && random_.OneIn(6)) return OneOf({"a.0", "a.1", "a.0.b", "a.b.0", "a.0.0"});
  if (has_items_ && !random_.OneIn(3)) return OneOf({"a.b", "a.b", "a.c", "a.c", "a", "a.b.b", "a.b.c"});
  return OneOf({"a", "a", "a", "b", "b", "c", "c", "k", "_id", "a.b"});
}

void RandomSearches::AddPart(Parts* parts) {
  const std::string path = Path();
  if (std::ranges::count(*parts, path, &document::SortOrder::Part::path) == 0)
    parts->push_back({path, random_.OneIn(3)});
}

std::string RandomSearches::Scalar() {
  return random_.OneIn(3) ? odd_values_[random_.Below(odd_values_.size())] : OneOf({"1", "1", "2", "2", "3"});
}

std::string RandomSearches::Any(int depth) {
  if (depth == 0 || random_.OneIn(2)) return Scalar();
  if (random_.OneIn(3)) return Object(depth - 1);
  return has_arrays_ ? List(0, 3, [&] { return Any(depth - 1); }) : Scalar();
}

std::string RandomSearches::Object(int depth) {
  std::string text;
  for (const char* name : {"b", "c"}) {
    if (!random_.OneIn(5)) StrAppend(&text, text.empty() ? "" : ", ", Pair(name, Any(depth)));
  }
  return StrCat("{", text, "}");
}

std::string RandomSearches::Document() {
  const auto item = [&] { return random_.OneIn(8) ? Any(2) : Object(random_.OneIn(3) ? 2 : 0); };
  std::string text =
      StrCat(Pair("_id", Operand("_id")), ", ", Pair("k", Scalar()), ", ", Pair("m", Only("n", Scalar())));
  if (!random_.OneIn(6))
    StrAppend(&text, ", ",
              Pair("a", !has_items_                        ? Any(2)
                        : has_arrays_ && !random_.OneIn(4) ? List(0, 3, item)
                                                           : item()));
  if (!random_.OneIn(6)) StrAppend(&text, ", ", Pair("b", Any(random_.OneIn(6) ? 1 : 0)));
  if (!random_.OneIn(6)) StrAppend(&text, ", ", Pair("c", Scalar()));
  return StrCat("{", text, "}");
}

std::string RandomSearches::Operand(const std::string& path) {
  if (path == "_id" && !random_.OneIn(5)) return StrCat(random_.Below(random_.OneIn(2) ? 20 : 300));
  return Any(random_.OneIn(4) ? 2 : 0);
}

std::string RandomSearches::Operator(const std::string& path, int depth) {
  switch (random_.Below(depth > 0 ? 16 : 13)) {
    case 0:
      return Pair("$exists", OneOf({"true", "false"}));
    case 1:
      return Pair("$type", OneOf({R"("number")", R"("int")", R"("string")", R"("array")", R"("null")", R"("undefined")",
                                  R"(["object", "bool"])"}));
    case 2:
      return StrCat(R"("$regex": ")",
                    OneOf({"^x", "^xy", "^xy?", "^x.", "^x|y", "^xy*$", "y", R"(^X", "$options": "i)"}), "\"");
    case 3:
      return OneOf({R"("$size": 0)", R"("$size": 2)", R"("$mod": [2, 0])", R"("$mod": [2, 1])"});
    case 4:
    case 5:
    case 6:
      return Pair(OneOf({"$in", "$in", "$nin", "$all"}), List(0, 3, [&] { return Operand(path); }));
    case 13:
    case 14:
      return Pair("$not", Operators(path, depth - 1));
    case 15:
      return Pair("$elemMatch", Operators(path, depth - 1));
    default:
      return Pair(OneOf({"$eq", "$ne", "$gt", "$gte", "$lt", "$lte"}), Operand(path));
  }
}

std::string RandomSearches::Operators(const std::string& path, int depth) {
  return StrCat("{", Operator(path, depth), random_.OneIn(4) ? ", " + Operator(path, depth) : "", "}");
}

std::string RandomSearches::Expression(const std::string& path, int depth) {
  if (depth > 0 && random_.OneIn(3)) {
    const auto inner = [&] { return Expression(random_.OneIn(2) ? path : Path(), depth - 1); };
    return random_.OneIn(6) ? Only("$not", List(1, 1, inner)) : Only(OneOf({"$and", "$or"}), List(0, 3, inner));
  }
  std::string field = StrCat("\"$", path, "\"");
  if (random_.OneIn(12)) return field;
  const std::string op = OneOf({"$eq", "$eq", "$ne", "$gt", "$gte", "$lt", "$lte", "$in"});
  std::string other = Only("$literal", op == "$in" ? List(0, 3, [&] { return Operand(path); }) : Operand(path));
  if (random_.OneIn(6)) other = OneOf({R"("$$REMOVE")", R"("$c")", R"({"$add": [1, 1]})", R"({"$add": ["$c", 1]})"});
  return Only(op, random_.OneIn(4) ? StrCat("[", other, ", ", field, "]") : StrCat("[", field, ", ", other, "]"));
}

std::string RandomSearches::ElementMatch() {
  const auto part = [&] {
    if (random_.OneIn(10)) return Only("b", Only("$elemMatch", Object(0)));
    return Only(OneOf({"b", "b", "b", "c", "c", "c", "b.b", "b.c", "0"}),
                random_.OneIn(2) ? Scalar() : Operators("", 1));
  };
  const std::string match = Only("$elemMatch", Only(OneOf({"$and", "$and", "$and", "$or", "$nor"}), List(1, 2, part)));
  return Only(OneOf({"a", "a", "a", "a.b"}), random_.OneIn(8) ? Only("$not", match) : match);
}

std::string RandomSearches::Condition(const std::string& path) {
  if (path.starts_with("a.") && random_.OneIn(4)) return ElementMatch();
  if (random_.OneIn(40)) {
    const auto pair = [&] {
      return StrCat("{", Pair(path, Only("$eq", Operand(path))), ", ", Pair("c", Operators("c", 0)), "}");
    };
    return Only("$or", List(8, 10, pair));
  }
  if (random_.OneIn(8)) return Only("$expr", Expression(path, 2));
  if (random_.OneIn(10))
    return Only(OneOf({"$or", "$or", "$nor", "$and"}), List(1, 3, [&] { return Condition(path); }));
  if (random_.OneIn(6)) return Only(path, Only("$in", List(2, 5, [&] { return Operand(path); })));
  return Only(path, random_.OneIn(4) ? Operand(path) : Operators(path, 2));
}

std::string RandomSearches::Filter(int depth, Parts* rest) {
  const size_t number = random_.Below(keys_.size());
  const Parts& key = keys_[number];
  std::string all;
  const auto add = [&](const std::string& condition) { StrAppend(&all, all.empty() ? "" : ", ", condition); };
  const bool branches = depth > 0 && random_.OneIn(4);
  const int64_t used = branches || random_.OneIn(4) ? random_.Between(0, 1) : random_.Between(1, std::ssize(key));
  for (const auto& part : std::span(key.begin(), key.begin() + used)) {
    if (!random_.OneIn(10)) add(Condition(part.path));
  }
  *rest = Parts(key.begin() + random_.Between(0, std::min(used, std::ssize(key) - 1)), key.end());
  if (random_.OneIn(6)) add(Condition(random_.OneIn(8) ? "a.0" : Path()));
  if (!partial_filters_[number].empty() && random_.OneIn(2)) add(partial_filters_[number]);
  if (branches) add(Only(random_.OneIn(6) ? "$nor" : "$or", List(1, 3, [&] { return Filter(depth - 1, rest); })));
  return all.empty() ? "{}" : Only("$and", StrCat("[", all, "]"));
}

RandomSearches::Request RandomSearches::NextRequest() {
  Parts sort;
  std::string filter = Filter(2, &sort);
  if (random_.OneIn(has_special_indexes_ ? 2 : 20))
    filter = StrCat(R"({"$collation": {"locale": "en", "strength": 2}, "$and": [)", filter, "]}");
  sort.resize(random_.OneIn(8) ? 0 : 1 + random_.Below(sort.size()));
  if (sort.empty() || random_.OneIn(4)) AddPart(&sort);
  const bool backward = random_.OneIn(2);
  for (auto& part : sort) part.descending = (part.descending != backward) != random_.OneIn(10);
  return {filter, document::SortOrder(sort).ToString(), sort.back().path};
}

}  // namespace terrane::search
