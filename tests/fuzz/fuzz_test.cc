// Random requests, many of them damaged: none crashes or takes too long, and what is accepted gives valid documents.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "common/base/utf8.h"
#include "document/extended_json.h"
#include "document/filter.h"
#include "document/filter/filter_parts.h"
#include "document/geo/library.h"
#include "document/index/index_key.h"
#include "document/key_encoding.h"
#include "document/limits.h"
#include "document/pipeline/flow.h"
#include "document/pipeline/pipeline.h"
#include "document/pipeline/run.h"
#include "document/projection.h"
#include "document/search/ranked_filter.h"
#include "document/shard_key.h"
#include "document/sort_order.h"
#include "document/text/library.h"
#include "document/update/update_request.h"
#include "document/validate.h"
#include "document/validator.h"
#include "fuzz/fuzzing.h"
#include "fuzz/random_requests.h"
#include "storage/planner/scans.h"

namespace terrane::fuzz {
namespace {

using document::Filter;
using document::ToCanonicalJson;

constexpr int64_t kNow = 1'700'000'000'123;

void ExpectValid(std::string_view result, std::string_view request, std::string_view document) {
  EXPECT_LE(result.size(), document::kMaxDocumentBytes);
  const absl::Status valid = document::ValidateStructure(result);
  EXPECT_TRUE(valid.ok()) << valid << "\n" << ToCanonicalJson(request) << "\nof " << ToCanonicalJson(document);
}

// Whether the values of an entry of the document lie in the bounds.
bool Finds(const search::Scan& scan, const document::IndexKey::Entries& entries) {
  return std::ranges::any_of(entries.values, [&](std::string_view values) {
    for (size_t i = 0; i < scan.parts.size(); ++i) {
      if (!search::Contains(scan.stored[i], values)) return false;
      values.remove_prefix(document::TrustedKeySize(values, scan.parts[i].descending));
    }
    return true;
  });
}

TEST(FuzzTest, Filters) {
  const auto pattern = *document::ShardKeyPattern::Parse(document::Builder().Append("a", 1).Append("_id", 1).Finish());
  const auto index = std::make_shared<document::IndexKey>(
      *document::IndexKey::Parse(document::Builder().Append("a", 1).Append("b", -1).Finish()));
  Fuzz(60'000, 10, [&](uint64_t seed) {
    RandomRequests draw(seed);
    const std::string bson = draw.Damage(draw.Filter());
    const absl::StatusOr<Filter> filter = Filter::Parse(bson, kNow);
    if (!filter.ok()) return false;
    const document::Targets targets = pattern.FilterTargets(*filter);
    document::CutFilter(pattern, *filter, bson, 2);
    EXPECT_FALSE(search::MakePlans({.filter = *filter}, {pattern, {{.key = index}}})->candidates.empty());
    const search::Conjunction conditions = search::ConditionsOf(*filter);
    for (int i = 0; i < 3; ++i) {
      const std::string document = draw.Document();
      const bool matches = filter->Matches(document);
      EXPECT_EQ(matches, filter->Check(document).value_or(false));
      if (!matches) continue;
      filter->MatchedIndex(document);
      const auto key = pattern.EncodeFromDocument(document);
      if (key.ok()) {
        EXPECT_TRUE(std::ranges::any_of(targets.ranges, [&](const KeyRange& range) { return range.Contains(*key); }))
            << ToCanonicalJson(bson) << "\nmatches " << ToCanonicalJson(document);
      }
      const auto entries = index->EntriesOf(document);
      if (!entries.ok()) continue;
      const search::Index known{.key = index, .array_fields = entries->array_fields};
      for (const search::SharedScan& scan : search::ScansOfIndex(known, search::PointersTo(conditions), {}, false)) {
        EXPECT_TRUE(Finds(*scan, *entries)) << ToCanonicalJson(bson) << "\nmatches " << ToCanonicalJson(document);
      }
    }
    return true;
  });
}

TEST(FuzzTest, Updates) {
  Fuzz(60'000, 20, [](uint64_t seed) {
    RandomRequests draw(seed);
    const std::string bson = draw.Damage(draw.Update());
    const absl::StatusOr<document::Update> update = document::ParseUpdateRequest(bson);
    if (!update.ok() || (update->is_replacement() && !document::ValidateDocument(bson).ok())) return false;
    const std::string filter_bson = draw.Filter(1);
    const absl::StatusOr<Filter> filter = Filter::Parse(filter_bson);
    const std::vector<std::string> kept = {"a"};
    for (int i = 0; i < 3; ++i) {
      const std::string document = draw.Document();
      const bool matches = filter.ok() && filter->Matches(document);
      const absl::StatusOr<std::string> changed =
          matches ? update->ApplyToMatch(*filter, document, kNow, kept) : update->Apply(document, kNow, kept);
      if (!changed.ok()) continue;
      ExpectValid(*changed, bson, document);
      const absl::Status storable = document::ValidateDocument(*changed);
      EXPECT_TRUE(storable.ok()) << storable << "\n" << ToCanonicalJson(bson) << "\nof " << ToCanonicalJson(document);
      const auto id = document::FindDirect(*changed, "_id");
      EXPECT_TRUE(id && document::Equal(*id, *document::FindDirect(document, "_id"))) << ToCanonicalJson(bson);
    }
    if (!filter.ok()) return true;
    const absl::StatusOr<std::string> inserted = update->ApplyAsUpsert(*filter, kNow, kept);
    if (inserted.ok()) ExpectValid(*inserted, bson, filter_bson);
    return true;
  });
}

TEST(FuzzTest, Projections) {
  Fuzz(60'000, 20, [](uint64_t seed) {
    RandomRequests draw(seed);
    const std::string bson = draw.Damage(draw.Projection());
    const absl::StatusOr<document::Projection> projection = document::Projection::Parse(bson);
    if (!projection.ok()) return false;
    const absl::StatusOr<Filter> filter = Filter::Parse(draw.Filter(1), kNow);
    document::Evaluation evaluation(kNow, seed);
    for (int i = 0; i < 3; ++i) {
      const std::string document = draw.Document();
      const bool matches = filter.ok() && filter->Matches(document);
      const auto result = projection->Apply(document, matches ? *filter : Filter(), &evaluation);
      if (result.ok()) ExpectValid(*result, bson, document);
    }
    return true;
  });
}

TEST(FuzzTest, SortOrders) {
  Fuzz(100'000, 4, [](uint64_t seed) {
    RandomRequests draw(seed);
    const std::string bson = draw.Damage(draw.SortOrder());
    const absl::StatusOr<document::SortOrder> order = document::SortOrder::Parse(bson);
    if (!order.ok()) return false;
    const std::string a = draw.Document();
    const std::string b = draw.Document();
    const int compared = order->Compare(a, b);
    const int by_key = order->KeyOf(a).compare(order->KeyOf(b));
    EXPECT_EQ(compared < 0, by_key < 0) << order->ToString() << ToCanonicalJson(a) << ToCanonicalJson(b);
    EXPECT_EQ(compared > 0, by_key > 0) << order->ToString() << ToCanonicalJson(a) << ToCanonicalJson(b);
    EXPECT_EQ(order->Compare(b, a) < 0, compared > 0);
    return true;
  });
}

bool HasOperators(std::string_view bson) {
  for (const document::Field& field : document::Fields(bson)) {
    if (field.name.starts_with('$')) return true;
    if (field.value.IsContainer() && HasOperators(field.value.AsDocument())) return true;
  }
  return false;
}

absl::Status RunOver(const query::Pipeline& pipeline, const std::vector<std::string>& documents,
                     std::vector<std::string>* results) {
  query::Run run(pipeline, {.seed = 1, .check = {}},
                 [&](std::string_view document) { results->emplace_back(document); });
  for (const std::string& document : documents) {
    if (!run.wants_more()) break;
    if (absl::Status status = run.Add(document); !status.ok()) return status;
  }
  return run.Finish();
}

std::string JsonLines(const std::vector<std::string>& documents) {
  std::string lines;
  for (const std::string& document : documents) lines += ToCanonicalJson(document) + "\n";
  return lines;
}

TEST(FuzzTest, Pipelines) {
  Fuzz(30'000, 20, [](uint64_t seed) {
    RandomRequests draw(seed);
    const std::string bson = draw.Damage(draw.Pipeline(), /*array=*/true);
    const absl::StatusOr<query::Pipeline> pipeline = query::Pipeline::Parse(bson, kNow);
    if (!pipeline.ok()) return false;
    std::vector<std::string> documents;
    documents.reserve(5);
    for (int i = 0; i < 5; ++i) documents.push_back(draw.Document());
    std::vector<std::string> results;
    const absl::Status whole = RunOver(*pipeline, documents, &results);
    for (const std::string& result : results) ExpectValid(result, bson, documents[0]);

    const query::Pipeline::Split split = pipeline->SplitForShards();
    const absl::StatusOr<query::Pipeline> sent = query::Pipeline::FromBson(split.shard.ToBson());
    EXPECT_TRUE(sent.ok()) << sent.status() << "\n" << ToCanonicalJson(bson);
    if (!sent.ok()) return true;
    const auto has = [&](const char* name) { return bson.find(name) != bson.npos; };
    // Two shards, each with a part of the documents. Deviations of two parts would be rounded in another way.
    const auto middle = documents.begin() + static_cast<ptrdiff_t>(has("$stdDev") ? 0 : seed % documents.size());
    std::vector<std::string> parts;
    std::vector<std::string> merged;
    absl::Status merges = RunOver(*sent, {documents.begin(), middle}, &parts);
    if (merges.ok()) merges = RunOver(*sent, {middle, documents.end()}, &parts);
    if (merges.ok()) merges = RunOver(split.merge, parts, &merged);
    for (const std::string& result : merged) ExpectValid(result, bson, documents[0]);
    if (has("$rand") || has("$sample")) return true;
    // A limit can end the whole pipeline before a document on which a shard fails.
    if (!whole.ok() || !has("$limit")) {
      EXPECT_EQ(merges.ok(), whole.ok()) << merges << "\n" << whole << "\n" << ToCanonicalJson(bson);
    }
    if (whole.ok() && merges.ok()) {
      EXPECT_EQ(JsonLines(merged), JsonLines(results)) << ToCanonicalJson(bson) << "\nof\n" << JsonLines(documents);
    }
    return true;
  });
}

TEST(FuzzTest, StagesWithOptions) {
  const char* const stages[] = {
      R"({"$lookup": {"from": "b", "localField": "a.b", "foreignField": "b", "as": "c.a"}})",
      R"({"$lookup": {"from": "b", "let": {"v": "$a"}, "pipeline": [{"$match": {"$expr": {"$eq": ["$b", "$$v.a"]}}}], "as": "c"}})",
      R"({"$unionWith": {"coll": "b", "pipeline": [{"$sample": {"size": 2}}]}})",
      R"({"$facet": {"a": [{"$limit": 1}], "b": [{"$bucketAuto": {"groupBy": "$a", "buckets": 2}}]}})",
      R"({"$bucket": {"groupBy": "$a", "boundaries": [0, 2, 5], "default": "x", "output": {"n": {"$push": "$b"}}}})",
      R"({"$setWindowFields": {"partitionBy": "$b", "sortBy": {"a": 1}, "output": {"c": {"$min": "$c", "window": {"range": [-1, 1]}}}}})",
      R"({"$setWindowFields": {"sortBy": {"a": 1}, "output": {"c": {"$integral": {"input": "$b"}, "window": {"documents": [-1, 0]}},
          "d": {"$shift": {"output": "$c", "by": 2}}}}})",
      R"({"$densify": {"field": "a", "partitionByFields": ["b.c"], "range": {"step": 1, "bounds": [0, 3]}}})",
      R"({"$fill": {"sortBy": {"a": 1}, "output": {"b": {"method": "linear"}, "c": {"value": 1}}}})",
      R"({"$graphLookup": {"from": "b", "startWith": "$a", "connectFromField": "b", "connectToField": "a.b", "as": "c", "maxDepth": 2,
          "depthField": "d", "restrictSearchWithMatch": {"c": {"$bitsAnySet": [0, 3]}}}})",
      R"({"$redact": {"$cond": ["$a", "$$DESCEND", "$$PRUNE"]}})",
      R"({"$collation": {"locale": "en", "strength": 2, "numericOrdering": true}})",
      R"({"$merge": {"into": {"db": "d", "coll": "b"}, "on": ["a"], "let": {"v": 1}, "whenMatched": [{"$set": {"a": "$$v"}}]}})"};
  Fuzz(20'000, 10, [&](uint64_t seed) {
    RandomRequests draw(seed);
    document::ArrayBuilder array;
    array.Add(document::ValueFromJson(stages[seed % std::size(stages)], document::JsonMode::kQuery).value());
    const std::string rest = draw.Pipeline();
    for (const document::Field& stage : document::Fields(rest)) array.Add(stage.value);
    const std::string bson = draw.Damage(array.Finish(), /*array=*/true);
    const absl::StatusOr<query::Pipeline> pipeline = query::Pipeline::Parse(bson, kNow);
    if (!pipeline.ok()) return false;
    query::MemoryCollections collections;
    for (int i = 0; i < 8; ++i) collections[i % 2 == 0 ? "" : "b"].push_back(draw.Document());
    query::Flow flow(*pipeline, {.check = {}}, &collections);
    for (std::string result; flow.Pull(&result).value_or(query::Pulled::kEnd) != query::Pulled::kEnd;) {
      ExpectValid(result, bson, collections[""][0]);
    }
    return true;
  });
}

std::string Damaged(RandomRequests& draw, std::initializer_list<std::string_view> choices) {
  const std::string_view json = choices.begin()[draw.random().Below(choices.size())];
  return json.empty() ? "" : draw.Damage(document::DocumentFromJson(json, document::JsonMode::kQuery).value());
}

TEST(FuzzTest, IndexesAndCollations) {
  Fuzz(10'000, 20, [](uint64_t seed) {
    RandomRequests draw(seed);
    const std::string key = Damaged(draw, {R"({"a": "hashed", "b": -1})", R"({"$**": 1})", R"({"c": 1, "a.$**": -1})",
                                           R"({"a.0.b": 1, "a.1": 1})"});
    const std::string partial =
        Damaged(draw, {"", R"({"$or": [{"a": {"$in": [null, "a"]}}, {"b": {"$type": "string"}}]})"});
    const std::string collation = Damaged(
        draw,
        {"", R"({"locale": "de@collation=phonebook", "strength": 1, "caseLevel": true, "alternate": "shifted"})"});
    const auto index = document::IndexKey::Parse(key, false, partial, collation,
                                                 Damaged(draw, {"", "", R"({"a": {"b": 1}, "_id": 1})"}));
    if (!index.ok()) return false;
    const std::string document = draw.Document();
    const auto entries = index->EntriesOf(document).value_or(document::IndexKey::Entries());
    for (const std::string& values : entries.values)
      EXPECT_TRUE(document::ValidateStructure(index->Decode(values)).ok());
    const auto filter = Filter::Parse(index->collation().InFilter(draw.Filter()), kNow);
    if (!filter.ok() || !index->EntriesOf(document).ok() || !filter->Matches(document)) return true;
    const search::Index known{.key = std::make_shared<document::IndexKey>(*index),
                              .array_fields = entries.array_fields};
    const search::Conjunction conditions = search::ConditionsOf(*filter);
    for (const search::SharedScan& scan :
         search::ScansOfIndex(known, search::PointersTo(conditions), index->collation(), false))
      EXPECT_TRUE(Finds(*scan, entries)) << ToCanonicalJson(key) << ToCanonicalJson(document);
    return true;
  });
}

// Few different coordinates, so that vertices and edges often coincide, also at the poles and the date line.
std::string DrawPositions(Random& random, int depth, bool closes = false) {
  constexpr std::string_view kLongitudes[] = {"0",   "1",    "2",    "45",    "90",
                                              "180", "-180", "-135", "1e-20", "1.000000000000001"};
  constexpr std::string_view kLatitudes[] = {"0", "1", "2", "45", "90", "-90", "-1", "1e-20", "1e-300"};
  if (depth == 0)
    return StrCat("[", kLongitudes[random.Below(std::size(kLongitudes))], ",",
                  kLatitudes[random.Below(std::size(kLatitudes))], "]");
  const std::string first = DrawPositions(random, depth - 1, closes);
  std::string all = "[" + first;
  for (uint64_t more = depth > 1 ? random.Below(3) * random.Below(2) : 2 + random.Below(2); more > 0; --more)
    all += "," + DrawPositions(random, depth - 1, closes);
  return all + (closes && depth == 1 ? "," + first : "") + "]";
}

std::string DrawGeometry(Random& random) {
  constexpr std::pair<std::string_view, int> kTypes[] = {{"Point", 0},           {"MultiPoint", 1}, {"LineString", 1},
                                                         {"MultiLineString", 2}, {"Polygon", 2},    {"Polygon", 2},
                                                         {"MultiPolygon", 3}};
  const auto [type, depth] = kTypes[random.Below(std::size(kTypes))];
  return StrCat(R"({"type": ")", type, R"(", "coordinates": )", DrawPositions(random, depth, type.ends_with("Polygon")),
                "}");
}

// The index finds the document if it matches.
bool CheckSearch(const absl::StatusOr<document::IndexKey>& index, const std::string& bson,
                 const std::string& document) {
  if (!index.ok() || !document::ValidateDocument(document).ok()) return false;
  const auto entries = index->EntriesOf(document);
  auto filter = Filter::Parse(bson, kNow);
  if (filter.ok()) filter = filter->BoundTo(std::array{&*index});
  if (!filter.ok()) return false;
  const search::Index known{.key = std::make_shared<document::IndexKey>(*index),
                            .array_fields = entries.ok() ? entries->array_fields : 0};
  const auto scans = search::ScansOfIndex(known, search::PointersTo(search::ConditionsOf(*filter)), {}, false);
  if (!filter->Matches(document) || !entries.ok()) return false;
  ExpectValid(document::WithMeta(*filter, document), bson, document);
  for (const search::SharedScan& scan : scans)
    EXPECT_TRUE(Finds(*scan, *entries)) << index->DefaultName() << ToCanonicalJson(bson) << ToCanonicalJson(document);
  return true;
}

TEST(FuzzTest, GeoSearches) {
  geo::Install();
  Fuzz(4000, 50, [](uint64_t seed) {
    RandomRequests draw(seed);
    Random& random = draw.random();
    const bool is_flat = random.OneIn(3);
    const std::string shape = DrawGeometry(random), pair = DrawPositions(random, 0);
    const std::string stored =
        Damaged(draw, {StrCat(R"({"a": )", is_flat ? DrawPositions(random, 1) : DrawGeometry(random), "}")});
    const std::string filter =
        Damaged(draw, {R"({"a": {"$geoIntersects": {"$geometry": )" + shape + "}}}",
                       R"({"a": {"$geoWithin": {"$geometry": )" + shape + "}}}",
                       R"({"a": {"$geoWithin": {"$centerSphere": [)" + pair + ", 1.5707963267948966]}}}",
                       R"({"a": {"$geoWithin": {"$center": [)" + pair + ", 45]}}}",
                       R"({"a": {"$geoWithin": {"$polygon": )" + DrawPositions(random, 1) + "}}}",
                       R"({"a": {"$maxDistance": 1, "$nearSphere": )" + pair + "}}"});
    return CheckSearch(document::IndexKey::Parse(document::Builder().Append("a", is_flat ? "2d" : "2dsphere").Finish()),
                       filter, stored);
  });
}

TEST(FuzzTest, GeoIndexFindsAPointOnALineAlongTheBorderOfCells) {
  geo::Install();
  const auto bson = [](const std::string& json) {
    return document::DocumentFromJson(json, document::JsonMode::kQuery).value();
  };
  const std::string point = R"({"type": "Point", "coordinates": [180, 1e-20]})";
  const std::string lines = R"({"type": "MultiLineString", "coordinates": [[[0, 2], [90, 0], [180, 2], [-180, -1]],
                                                                          [[2, 1e-20], [-135, 1e-300], [0, -1], [0, 2]]]})";
  for (const auto& [sought, stored] : {std::pair(lines, point), std::pair(point, lines)}) {
    EXPECT_TRUE(CheckSearch(document::IndexKey::Parse(bson(R"({"a": "2dsphere"})")),
                            bson(R"({"a": {"$geoIntersects": {"$geometry": )" + sought + "}}}"),
                            bson(R"({"a": )" + stored + "}")));
  }
}

TEST(FuzzTest, TextSearches) {
  text::Install();
  Fuzz(5000, 50, [](uint64_t seed) {
    RandomRequests draw(seed);
    const std::string key = Damaged(draw, {R"({"$**": "text"})", R"({"c": 1, "a": "text", "b.a": "text", "d": -1})"});
    const std::string options =
        Damaged(draw, {"", R"({"weights": {"b": 5}, "default_language": "tr", "language_override": "e"})"});
    const std::string filter = Damaged(draw, {R"({"$text": {"$search": "a \"İı é\" -x", "$caseSensitive": true}})",
                                              R"({"c": 1, "$text": {"$search": "cats -\"b c\"", "$language": "en"}})"});
    return CheckSearch(
        document::IndexKey::Parse(key, false, "", "", "", options), filter,
        Damaged(draw, {R"({"c": 1, "a": ["Cat's İı é", "a"], "b": {"a": "한글 Häuser", "language": "de"}})"}));
  });
}

TEST(FuzzTest, Validators) {
  Fuzz(10'000, 10, [](uint64_t seed) {
    RandomRequests draw(seed);
    const auto validator = document::Validator::Parse(
        Damaged(
            draw,
            {R"({"$jsonSchema": {"required": ["a"], "properties": {"a": {"bsonType": ["int", "array"], "minimum": 1, "items": [{"enum": [1]}]}}}})",
             R"({"$jsonSchema": {"patternProperties": {"^a": {"multipleOf": 2}}, "additionalProperties": false, "dependencies": {"a": ["b"]}}})",
             R"({"b": {"$bitsAllClear": 5}, "$jsonSchema": {"oneOf": [{"not": {"maxProperties": 2}}, {"properties": {"c": {"pattern": "a"}}}]}})"}),
        {});
    if (!validator.ok()) return false;
    const std::string document = draw.Document();
    EXPECT_TRUE(validator->Accepts(document, kNow).value() || !validator->WhyNot(document, kNow)->text.empty());
    return true;
  });
}

TEST(FuzzTest, PatternsThatBacktrack) {
  const char* const pieces[] = {"a", "b", "\u00e9", ".", "(", ")", "(?=a)", "(?!",  "(?<=a)", "(a+)", "\\1",
                                "*", "+", "?",      "|", "$", "^", "\\K",   "(?R)", "[^a]",   "{2,}", "(*ACCEPT)"};
  Fuzz(10'000, 10, [&](uint64_t seed) {
    Random random(seed);
    std::string pattern, text;
    for (int64_t i = random.Between(1, 8); i > 0; --i) pattern += pieces[random.Below(std::size(pieces))];
    for (int64_t i = random.Between(0, 30); i > 0; --i) text += pieces[random.Below(3)];
    const document::Builder operands = document::Builder().Append("input", "$a").Append("regex", pattern);
    const std::string bson =
        document::Builder().Append("b", document::Builder().Append("$regexFindAll", operands)).Finish();
    const auto projection = document::Projection::Parse(bson);
    if (!projection.ok()) return false;
    const std::string document = document::Builder().Append("a", text).Finish();
    document::Evaluation evaluation(kNow);
    if (const auto result = projection->Apply(document, Filter(), &evaluation); result.ok())
      ExpectValid(*result, bson, document);
    return true;
  });
}

TEST(FuzzTest, Documents) {
  Fuzz(100'000, 4, [](uint64_t seed) {
    RandomRequests draw(seed);
    const std::string bson = draw.Damage(draw.Document());
    if (!document::ValidateDocument(bson).ok()) return false;
    const std::string json = ToCanonicalJson(bson);
    const absl::StatusOr<std::string> again = document::DocumentFromJson(json);
    EXPECT_TRUE(IsUtf8(json)) << json;
    // A name such as "$date" looks like a value of another type. JSON cannot bring an irregular document back.
    const bool is_plain = !HasOperators(bson) && document::ValidateStrictDocument(bson).ok();
    if (is_plain) {
      EXPECT_TRUE(again.ok()) << again.status() << "\n" << json;
      // The options of regular expressions are put into order.
      if (again.ok() && json.find("$regularExpression") == json.npos) {
        EXPECT_EQ(ToCanonicalJson(*again), json);
      }
    }
    EXPECT_TRUE(document::DocumentFromJson(document::ToRelaxedJson(bson)).ok() || !is_plain) << json;
    for (const document::Field& field : document::Fields(bson)) {
      const std::string key = document::EncodeKey(field.value);
      std::string_view rest = key;
      const absl::StatusOr<document::Value> value = document::DecodeKey(&rest);
      EXPECT_TRUE(value.ok() && rest.empty()) << json;
      if (value.ok()) {
        EXPECT_TRUE(document::Equal(*value, field.value)) << field.name << " of " << json;
      }
    }
    return true;
  });
}

}  // namespace
}  // namespace terrane::fuzz
