// The shortcuts by which filters sort and compare values agree with Compare.
#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <limits>
#include <string>
#include <vector>

#include "common/base/random.h"
#include "document/builder.h"
#include "document/expression/plain_numbers.h"
#include "document/filter/filter_node.h"
#include "documents.h"

namespace terrane::document::filter_lists_test {
namespace {

constexpr uint64_t kKindsOfValues = 7;

// Neighbors that a double or eight bytes cannot tell apart are frequent.
Value ValueOfKind(uint64_t kind, Random& random) {
  const int64_t small = random.Between(-4, 4);
  const int64_t centers[] = {0, int64_t{1} << 53, -(int64_t{1} << 53), std::numeric_limits<int64_t>::max() - 4};
  const int64_t whole = centers[random.Below(std::size(centers))] + small;
  std::string bytes = "ab";
  for (uint64_t i = random.Below(12); i > 0; --i) bytes.push_back(random.OneIn(8) ? '\x7f' : '\0');
  switch (kind) {
    case 0:
      return random.OneIn(2) ? Value::Int64(whole) : Value::Int32(static_cast<int32_t>(small));
    case 1: {
      const double doubles[] = {static_cast<double>(whole), -0.0, static_cast<double>(small) / 2, std::nan(""),
                                -HUGE_VAL};
      return random.OneIn(2) ? ValueOfKind(0, random) : Value::Double(doubles[random.Below(std::size(doubles))]);
    }
    case 2:
      return Value::String(bytes);
    case 3:
      return Value::Date(whole);
    case 4:
      return Value::ObjectId((bytes + std::string(12, '\xf0')).substr(0, 12));
    case 5:
      return Value::Binary(random.OneIn(40) ? bytes : random.Bytes(2), random.OneIn(2) ? 0 : 200);
    default:
      return random.OneIn(5) ? Value::Decimal(*DecimalFromString(StrCat(whole))) : ValueOfKind(random.Below(6), random);
  }
}

TEST(FilterListsTest, InSortsAndFindsValuesOfEveryKind) {
  for (uint64_t seed = 0; seed < 100 * kKindsOfValues; ++seed) {
    Random random(seed);
    std::vector<Value> values(random.Below(40));
    ArrayBuilder list;
    for (Value& value : values) list.Add(value = ValueOfKind(seed % kKindsOfValues, random));
    const Filter filter = *Filter::Parse(Builder().Append("a", Builder().Append("$in", list)).Finish());
    std::ranges::sort(values, [](ValueView a, ValueView b) { return Compare(a, b) < 0; });
    ASSERT_TRUE(std::ranges::equal(filter.conditions().at(0).values, values, Equal)) << "seed " << seed;
    const Value other = ValueOfKind(seed % kKindsOfValues, random);
    ASSERT_EQ(filter.Matches(Builder().Append("a", other).Finish()),
              std::ranges::any_of(values, [&other](ValueView one) { return Equal(one, other); }))
        << "seed " << seed;
  }
}

TEST(FilterListsTest, PlainNumbersCompareAndConvertExactly) {
  Random random(1);
  for (int i = 0; i < 5000; ++i) {
    const Value a = ValueOfKind(1, random), b = ValueOfKind(i % 5 == 0 ? 6 : 1, random);
    ASSERT_EQ(CompareQuickly(a, b), Compare(a, b)) << ToCanonicalJson(a) << " " << ToCanonicalJson(b);
    ASSERT_EQ(WholeValueOf(b), b.view().ToInt64()) << ToCanonicalJson(b);
  }
}

TEST(FilterListsTest, ConditionsShareTheFieldsOfAWideDocument) {
  Builder fields;
  for (int i = 0; i < 200; ++i) fields.Append(StrCat("field", i), Builder().Append("n", i));
  const std::string doc = fields.Finish();
  const auto matches = [&doc](std::string_view filter) { return Filter::Parse(Doc(filter))->Matches(doc); };
  EXPECT_TRUE(matches(
      R"({"field150.n": {"$gt": 149, "$lt": 151}, "field3.n": 3, "x": {"$exists": false}, "field199.n": 199})"));
  EXPECT_FALSE(matches(R"({"field150.n": 150, "$or": [{"field3.n": 4}, {"field7.n": {"$exists": false}}]})"));
}

}  // namespace
}  // namespace terrane::document::filter_lists_test
