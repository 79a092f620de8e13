// Random updates of arrays against a simple model, which keeps an array as a list of values.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>

#include "common/base/random.h"
#include "document/builder.h"
#include "document/update.h"
#include "documents.h"

namespace terrane::document {
namespace {

using Elements = std::vector<Value>;

std::string DocumentWith(const Elements& elements) {
  ArrayBuilder array;
  for (const Value& element : elements) array.Add(element);
  return Builder().Append("_id", 1).Append("a", array).Finish();
}

// An element {k: .., n: ..} or a number.
Value RandomElement(Random& random) {
  const int n = static_cast<int>(random.Below(5));
  if (random.OneIn(4)) return Value::Int32(n);
  Builder element;
  if (!random.OneIn(6)) element.Append("k", static_cast<int>(random.Below(4)));
  return Value::Document(element.Append("n", n).Finish());
}

Elements RandomElements(Random& random, uint64_t below) {
  Elements elements;
  for (uint64_t i = random.Below(below); i > 0; --i) elements.push_back(RandomElement(random));
  return elements;
}

std::optional<ValueView> FieldOf(const Value& element, std::string_view name) {
  if (element.type() != Type::kDocument) return std::nullopt;
  return FindDirect(element.view().AsDocument(), name);
}

Random SeededRandom() {
  const char* given = std::getenv("TERRANE_SEED");
  const uint64_t seed = given != nullptr ? std::strtoull(given, nullptr, 10) : Random::SystemSeed();
  std::printf("seed %llu (again: TERRANE_SEED=%llu)\n", static_cast<unsigned long long>(seed),
              static_cast<unsigned long long>(seed));
  return Random(seed);
}

// Two array filters, {x.k: {$gte: low}} and {y.n: {$lt: high}}, that may meet in one element.
TEST(UpdatePropertyTest, ArrayFiltersChangeTheElementsThatMatch) {
  Random random = SeededRandom();
  size_t conflicts = 0, changes = 0;
  for (int round = 0; round < 2000; ++round) {
    const int low = static_cast<int>(random.Below(5)), high = static_cast<int>(random.Below(4));
    const Elements elements = RandomElements(random, 6);
    const bool same_field = random.OneIn(2);
    const std::vector<std::string> filters = {Doc(StrCat(R"({"x.k": {"$gte": )", low, "}}")),
                                              Doc(StrCat(R"({"y.n": {"$lt": )", high, "}}"))};
    const std::string update =
        StrCat(R"({"$inc": {"a.$[x].n": 10}, "$set": {"a.$[y].)", same_field ? "n" : "m", R"(": 7}})");

    Elements expected;
    bool conflict = false;
    for (const Value& element : elements) {
      const std::optional<ValueView> k = FieldOf(element, "k"), n = FieldOf(element, "n");
      const bool x = k && k->AsInt32() >= low, y = n && n->AsInt32() < high;
      conflict |= x && y && same_field;
      if (!x && !y) {
        expected.push_back(element);
        continue;
      }
      Builder changed;
      if (k) changed.Append("k", *k);
      changed.Append("n", y && same_field ? 7 : n->AsInt32() + (x ? 10 : 0));
      if (y && !same_field) changed.Append("m", 7);
      expected.push_back(Value::Document(changed.Finish()));
    }
    const std::string doc = DocumentWith(elements);
    const absl::StatusOr<std::string> result = Update::Parse(Doc(update), filters)->Apply(doc);
    ASSERT_EQ(result.ok(), !conflict) << update << " of " << ToRelaxedJson(doc) << ": " << result.status();
    if (result.ok()) {
      ASSERT_EQ(ToCanonicalJson(*result), ToCanonicalJson(DocumentWith(expected))) << update << low << high;
    }
    conflicts += conflict ? 1 : 0;
    changes += result.ok() && *result != doc ? 1 : 0;
  }
  EXPECT_GT(conflicts, 100u);
  EXPECT_GT(changes, 500u);
}

TEST(UpdatePropertyTest, PushInsertsThenSortsThenSlices) {
  Random random = SeededRandom();
  for (int round = 0; round < 2000; ++round) {
    const Elements old = RandomElements(random, 8), added = RandomElements(random, 4);
    const int64_t position = random.Between(-10, 10), slice = random.Between(-10, 10);
    const int direction = random.OneIn(2) ? 1 : -1;
    const int kind = static_cast<int>(random.Below(3));  // no order, by value, by fields

    ArrayBuilder each;
    for (const Value& element : added) each.Add(element);
    Builder options;
    options.Append("$each", each).Append("$position", position).Append("$slice", slice);
    if (kind == 1) options.Append("$sort", direction);
    if (kind == 2) options.Append("$sort", Builder().Append("k", direction).Append("n", -1));
    const std::string update = Builder().Append("$push", Builder().Append("a", options)).Finish();

    const int64_t size = static_cast<int64_t>(old.size());
    Elements expected = old;
    const int64_t place = position >= 0 ? std::min(position, size) : std::max<int64_t>(size + position, 0);
    expected.insert(expected.begin() + place, added.begin(), added.end());
    std::ranges::stable_sort(expected, [&](const Value& a, const Value& b) {
      if (kind == 0) return false;
      if (kind == 1) return Compare(a, b) * direction < 0;
      const int by_k = Compare(FieldOf(a, "k").value_or(ValueView()), FieldOf(b, "k").value_or(ValueView()));
      if (by_k != 0) return by_k * direction < 0;
      return Compare(FieldOf(a, "n").value_or(ValueView()), FieldOf(b, "n").value_or(ValueView())) > 0;
    });
    while (static_cast<int64_t>(expected.size()) > std::abs(slice)) {
      expected.erase(slice < 0 ? expected.begin() : expected.end() - 1);
    }
    const absl::StatusOr<std::string> result = Update::Parse(update)->Apply(DocumentWith(old));
    ASSERT_TRUE(result.ok()) << result.status();
    ASSERT_EQ(ToCanonicalJson(*result), ToCanonicalJson(DocumentWith(expected)))
        << ToRelaxedJson(update) << " of " << ToRelaxedJson(DocumentWith(old));
  }
}

}  // namespace
}  // namespace terrane::document
