// A lookup by value reads only the document that one entry names. So each match of the filter must have that entry.
#include <gtest/gtest.h>

#include <algorithm>

#include "common/base/random.h"
#include "document/index/long_values.h"
#include "proxy/global/values.h"

namespace terrane::proxy {
namespace {

class ValueInFilterTest : public ::testing::Test {
 protected:
  ValueInFilterTest() {
    index_.set_unique(true);
    index_.mutable_global()->set_stage(v1::GlobalIndex::READY);
  }

  // From JSON with single quotes.
  static std::string Parsed(std::string json) {
    std::ranges::replace(json, '\'', '"');
    return json.empty() ? "" : ToBson(v1::EXTENDED_JSON, json, "filter", v1::ErrorDetail::BAD_FILTER).value();
  }
  std::optional<NamedValue> Named(const std::string& filter, const v1::SearchOptions& search = {}) const {
    OpenCollection collection;
    collection.global_indexes = {
        std::make_shared<const OpenGlobalIndex>(OpenGlobalIndex{index_, document::IndexKey::Of(index_).value()})};
    return ValueInFilter(collection, PlanFilter(collection.pattern, filter).value(), search);
  }

  std::string OneOf(const std::vector<std::string>& choices) { return choices[random_.Below(choices.size())]; }
  std::string SomeCollation() {
    return OneOf(
        {"", "", "", "{'locale': 'en', 'strength': 2}", "{'locale': 'en', 'strength': 2}", "{'locale': 'en'}"});
  }
  std::string SomeValue() {
    if (random_.OneIn(4)) return OneOf({"null", "[]", "[1]", "[1, 'x']", "{'x': 'x'}", "{'x': 'X'}", "2", "true"});
    return OneOf({"1", "1.0", "'x'", "'X'"});
  }
  std::string SomeField(int depth) {
    const uint64_t kind = depth == 0 ? 0 : random_.Below(4);
    if (kind < 2) return SomeValue();
    const std::string first = SomeField(depth - 1);
    const std::string second = SomeField(depth - 1);
    return kind == 2 ? StrCat("[", first, ", ", second, "]") : StrCat("{'x': ", first, ", 'y': ", second, "}");
  }
  std::string SomeDocument() {
    std::string json = "{'_id': 1";
    if (!random_.OneIn(8)) StrAppend(&json, ", 'a': ", SomeField(2));
    if (!random_.OneIn(8)) StrAppend(&json, ", 'b': ", SomeField(1));
    return json + "}";
  }
  std::string SomeCondition(const std::string& path) {
    const std::string value = SomeValue();
    const std::string test =
        random_.OneIn(2)
            ? value
            : OneOf({"{'$eq': " + value + "}", "{'$in': [" + value + "]}", "{'$in': [2, " + value + "]}",
                     "{'$all': [" + value + "]}", "{'$ne': " + value + "}", "{'$elemMatch': {'$eq': " + value + "}}"});
    std::string plain = StrCat("{'", path, "': ", test, "}");
    if (!random_.OneIn(6)) return plain;
    return OneOf({"{'$or': [" + plain + "]}", "{'$or': [" + plain + ", {'b': 2}]}", "{'$nor': [" + plain + "]}"});
  }
  // Returns a filter on its fields.
  std::string ChooseIndex() {
    const std::string first = OneOf({"a", "a", "a", "a.x", "a.x", "a.0"});
    const std::string second = first == "a.x" && random_.OneIn(2) ? "a.y" : "b";
    std::string key = StrCat("{'", first, "': ", OneOf({"1", "-1"}));
    if (random_.OneIn(2)) StrAppend(&key, ", '", second, "': ", OneOf({"1", "-1"}));
    index_.set_key(Parsed(key + "}"));
    index_.set_collation(Parsed(SomeCollation()));
    index_.set_filter(Parsed(
        random_.OneIn(2) ? ""
                         : OneOf({"{'b': {'$exists': true}}", "{'b': 'x'}", "{'a': {'$gt': 0}}", "{'a': {'$gte': 'x'}}",
                                  "{'a': {'$type': 'string'}}", "{'a': {'$type': 'double'}}",
                                  "{'a': {'$type': 'number'}}", "{'$or': [{'a': 1}, {'b': {'$in': [1, 'X']}}]}"})));
    index_.set_sparse(index_.filter().empty() && random_.OneIn(2));
    std::string filter = "{'$and': [" + SomeCondition(first);
    if (!random_.OneIn(3)) StrAppend(&filter, ", ", SomeCondition(second));
    const std::string collation = SomeCollation();
    return StrCat(filter, "]", collation.empty() ? "" : ", '$collation': ", collation, "}");
  }
  // A document that cannot be indexed is never stored.
  static bool LacksEntry(const NamedValue& value, const std::string& bson) {
    std::vector<WantedEntry> wanted;
    return AddWantedEntries(value.index, bson, {}, &wanted).ok() &&
           std::ranges::none_of(wanted, [&value](const WantedEntry& one) { return one.entry.name == value.name; });
  }

  Random random_{1};
  v1::Index index_;
};

TEST_F(ValueInFilterTest, NamesOnlyAValueThatEachMatchHas) {
  std::vector<std::pair<std::string, std::string>> documents(300);
  for (auto& [json, bson] : documents) {
    json = SomeDocument();
    bson = Parsed(json);
  }
  int matches = 0;
  for (uint64_t seed = 1; seed <= 5000; ++seed) {
    random_ = Random(seed);
    const std::string asked = ChooseIndex();
    const std::optional<NamedValue> value = Named(Parsed(asked));
    if (!value) continue;
    const document::Filter filter = document::Filter::Parse(Parsed(asked)).value();
    for (const auto& [json, bson] : documents) {
      if (!filter.Matches(bson)) continue;
      ++matches;
      ASSERT_FALSE(LacksEntry(*value, bson))
          << "seed " << seed << ": " << json << " matches " << asked << " in " << index_.ShortDebugString();
    }
  }
  EXPECT_GT(matches, 3000);
}

TEST_F(ValueInFilterTest, NamesALongValueOfAPartialIndexWithACollation) {
  const std::string collation = "{'locale': 'en', 'strength': 2}";
  index_.set_key(Parsed("{'a': -1}"));
  index_.set_collation(Parsed(collation));
  index_.set_filter(Parsed("{'a': {'$type': 'string'}}"));
  const std::string rest(2 * document::kWholeValueBytes, 'x');
  const std::optional<NamedValue> value = Named(Parsed(StrCat("{'a': '", rest, "a', '$collation': ", collation, "}")));
  if (!value) FAIL() << "no value is named";
  EXPECT_FALSE(LacksEntry(*value, Parsed(StrCat("{'a': '", rest, "A'}"))));
  EXPECT_TRUE(LacksEntry(*value, Parsed(StrCat("{'a': '", rest, "b'}"))));
}

TEST_F(ValueInFilterTest, NamesNothingWithAHintOrWhileEntriesMayMissDocuments) {
  const std::string filter = Parsed("{'a': 1}");
  index_.set_key(filter);
  EXPECT_TRUE(Named(filter).has_value());
  v1::SearchOptions hinted;
  hinted.set_hint_name("other");
  EXPECT_FALSE(Named(filter, hinted).has_value());
  index_.set_unique(false);  // as with prepareUnique
  EXPECT_FALSE(Named(filter).has_value());
  index_.set_unique(true);
  index_.mutable_global()->set_stage(v1::GlobalIndex::FILLING);
  EXPECT_FALSE(Named(filter).has_value());
}

}  // namespace
}  // namespace terrane::proxy
