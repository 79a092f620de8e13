// Sort orders: which orders are refused, and where documents with missing fields, arrays and mixed types come.
#include "document/sort_order.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <numeric>

#include "common/base/random.h"
#include "document/builder.h"
#include "document/key_encoding.h"
#include "documents.h"

namespace terrane::document {
namespace {

int SignOf(int n) {
  return n < 0 ? -1 : n > 0 ? 1 : 0;
}

SortOrder Order(std::string_view json) {
  absl::StatusOr<SortOrder> order = SortOrder::Parse(Doc(json));
  EXPECT_TRUE(order.ok()) << json << ": " << order.status();
  return order.ok() ? *order : SortOrder();
}

TEST(SortOrderTest, ParsesAndSaysWhatIsWrong) {
  const SortOrder order = Order(R"({"a": 1, "b.c": -1.0, "d.0": {"$numberLong": "1"}})");
  ASSERT_EQ(order.parts().size(), 3u);
  EXPECT_EQ(order.parts()[1].path, "b.c");
  EXPECT_TRUE(order.parts()[1].descending);
  EXPECT_FALSE(order.parts()[2].descending);
  EXPECT_EQ(order.ToString(), R"({"a": 1, "b.c": -1, "d.0": 1})");

  Builder many;
  for (int i = 0; i < 32; ++i) many.Append(StrCat("f", i), 1);
  EXPECT_EQ(SortOrder::Parse(many.Finish())->parts().size(), 32u);
  many.Append("more", 1);
  EXPECT_EQ(ErrorOf(SortOrder::Parse(many.Finish())), "a sort order has at most 32 fields; 'more' is one more");

  for (const auto& [spec, message] : std::initializer_list<std::pair<const char*, const char*>>{
           {"{}", "a sort order needs at least one field"},
           {R"({"a": 2})", "sort field 'a' must be 1 or -1"},
           {R"({"a": 1, "b": "desc"})", "sort field 'b' must be 1 or -1"},
           {R"({"a": true})", "sort field 'a' must be 1 or -1"},
           {R"({"a": {"b": 1}})", "sort field 'a' must be 1 or -1"},
           {R"({"": 1})", "sort path '' has an empty component"},
           {R"({"a..b": 1})", "sort path 'a..b' has an empty component"},
           {R"({"a.": 1})", "sort path 'a.' has an empty component"},
           {R"({"a.$.b": 1})", "sort path 'a.$.b' has a component that begins with $"},
           {R"({"$natural": 1})", "sort path '$natural' has a component that begins with $"},
       }) {
    EXPECT_EQ(ErrorOf(SortOrder::Parse(Doc(spec))), message) << spec;
  }
  EXPECT_EQ(ErrorOf(SortOrder::Parse("xx")), "sort order: document: length 0 does not agree with its 2 bytes");
}

// Each line holds an order, and documents from first to last. Documents between two bars are equal.
TEST(SortOrderTest, PutsDocumentsInOrder) {
  struct Case {
    const char* order;
    std::vector<std::vector<const char*>> documents;
  };
  for (const Case& c : std::initializer_list<Case>{
           {R"({"a": 1})",
            {{R"({"a": {"$minKey": 1}})"},
             {R"({"a": []})", R"({"a": {"$undefined": true}})"},
             {R"({})", R"({"a": null})", R"({"b": 5})", R"({"a": [null, 3]})"},
             {R"({"a": -1})"},
             {R"({"a": 1})", R"({"a": 1.0})", R"({"a": [7, 1]})", R"({"a": {"$numberDecimal": "1.00"}})"},
             {R"({"a": 1.5})"},
             {R"({"a": "1"})"},
             {R"({"a": {"b": 1}})"},
             {R"({"a": [[]]})"},
             {R"({"a": [[2, 1]]})", R"({"a": [[3], [2, 1]]})"},
             {R"({"a": true})"}}},
           {R"({"a": -1})",
            {{R"({"a": ["x", 9]})"},
             {R"({"a": [1, 5]})", R"({"a": 5})"},
             {R"({"a": 4})"},
             {R"({})", R"({"a": null})"},
             {R"({"a": []})"}}},
           {R"({"a": 1, "b": -1})",
            {{R"({"a": 1, "b": "x"})"},
             {R"({"b": 9, "a": 1})", R"({"a": 1, "b": [2, 9]})"},
             {R"({"a": 1})"},
             {R"({"a": 2, "b": "x"})"}}},
           // Paths lead through documents and arrays of documents, but not through arrays in arrays.
           {R"({"a.b": 1})",
            {{R"({})", R"({"a": 5})", R"({"a": []})", R"({"a": {"c": 1}})", R"({"a": [[{"b": 1}]]})",
              R"({"a": [{"b": 1}, 7]})", R"({"a": [{"b": 1}, {"c": 1}]})"},
             {R"({"a": {"b": 1}})", R"({"a": [{"b": 3}, {"b": 1}]})", R"({"a": [{"b": [5, 1]}, {"b": 2}]})"},
             {R"({"a": {"b": 2}})"}}},
           {R"({"a.b": 1})", {{R"({"a": [{"b": []}, {"b": 0}]})"}, {R"({"a": {"b": null}})"}}},
           // An index means that element as a whole.
           {R"({"a.1": 1})",
            {{R"({"a": [1, []]})"},
             {R"({"a": [1]})", R"({"a": 5})", R"({"a": []})"},
             {R"({"a": [9, 2]})", R"({"a": {"1": 2}})", R"({"a": [{"1": 2}]})"},
             {R"({"a": [0, 3]})"},
             {R"({"a": [0, [1, 2]]})"}}},
           {R"({"a.1.b": 1})",
            {{R"({"a": [{"b": 0}, {"b": 1}]})", R"({"a": [{"b": 0}, {"b": [3, 1]}]})", R"({"a": [0, [{"b": 1}]]})"},
             {R"({"a": [{"b": 0}, {"b": 2}]})"}}},
           // Both values come from the same element: the one that comes first.
           {R"({"a.b": 1, "a.c": 1})",
            {{R"({"a": [{"b": 1, "c": 5}, {"b": 2, "c": 0}]})", R"({"a": {"b": 1, "c": 5}})"},
             {R"({"a": [{"b": 1, "c": 7}, {"b": 1, "c": 6}]})"},
             {R"({"a": [{"b": 2, "c": 0}]})"}}},
           {R"({"a.b": 1, "x": 1, "a.c": -1})",
            {{R"({"a": [{"b": 1, "c": 5}, {"b": 1, "c": 7}], "x": [8, 3]})"},
             {R"({"a": [{"b": 1, "c": 5}, {"b": 2, "c": 9}], "x": [3, 8]})", R"({"a": {"b": 1, "c": 5}, "x": 3})"}}},
       }) {
    const SortOrder order = Order(c.order);
    for (size_t i = 0; i < c.documents.size(); ++i) {
      for (size_t j = 0; j < c.documents.size(); ++j) {
        for (const char* a : c.documents[i]) {
          for (const char* b : c.documents[j]) {
            EXPECT_EQ(SignOf(order.Compare(Doc(a), Doc(b))), i < j   ? -1
                                                             : i > j ? 1
                                                                     : 0)
                << c.order << ": " << a << " and " << b;
          }
        }
      }
    }
  }
}

TEST(SortOrderTest, KeysAreTheEncodingsOfTheirParts) {
  std::string expected = EncodeKey(Value::String("x"));
  AppendKeyDescending(Value::Int32(7), &expected);
  EXPECT_EQ(Order(R"({"a": 1, "b": -1})").KeyOf(Doc(R"({"b": 7, "a": "x"})")), expected);
}

// The values that a document is sorted by, found the slow way: for each array on a path, every element is tried.
class SortModel {
 public:
  explicit SortModel(const SortOrder& order) : order_(order) {}

  using Row = std::vector<Value>;

  Row LeastRow(const std::string& doc) {
    rows_.clear();
    Try(doc, {});
    return *std::ranges::min_element(rows_, [&](const Row& a, const Row& b) { return ComesBefore(a, b); });
  }

  bool ComesBefore(const Row& a, const Row& b) const {
    for (size_t i = 0; i < a.size(); ++i) {
      const int order = Compare(a[i], b[i]);
      if (order != 0) return order_.parts()[i].descending ? order > 0 : order < 0;
    }
    return false;
  }

 private:
  using Choices = std::map<std::string, Value>;  // the element that stands for the array at a path

  void Try(const std::string& doc, const Choices& choices) {
    Row row;
    for (const SortOrder::Part& part : order_.parts()) {
      std::string so_far;
      Value value = Value::Document(doc);
      std::string_view rest = part.path;
      while (true) {
        const bool chosen = choices.contains(so_far);
        if (chosen) value = choices.at(so_far);
        if (value.type() == Type::kArray && !chosen) {
          size_t count = 0;
          for (const Field& element : Fields(value.view().AsDocument())) {
            Choices more = choices;
            more[so_far] = Value(element.value);
            Try(doc, more);
            ++count;
          }
          if (count > 0) return;
          Choices more = choices;
          more[so_far] = Value(Type::kUndefined, "");
          return Try(doc, more);
        }
        if (rest.empty()) break;
        const std::string_view name = rest.substr(0, rest.find('.'));
        std::optional<ValueView> child;
        if (value.type() == Type::kDocument) child = FindDirect(value.view().AsDocument(), name);
        const Value next = child ? Value(*child) : Value::Null();
        value = next;
        so_far = StrCat(so_far, ".", name);
        rest.remove_prefix(std::min(name.size() + 1, rest.size()));
      }
      row.push_back(value);
    }
    rows_.push_back(std::move(row));
  }

  const SortOrder& order_;
  std::vector<Row> rows_;
};

Value RandomValue(Random& random, int depth) {
  switch (random.Below(depth > 0 ? 10 : 6)) {
    case 0:
      return Value::Null();
    case 1:
      return Value::String(std::string(random.Below(3), 'x'));
    case 2:
      return Value::Double(static_cast<double>(random.Below(6)) / 2);
    case 3:
    case 4:
    case 5:
      return Value::Int32(static_cast<int32_t>(random.Below(4)));
    case 6:
    case 7: {
      ArrayBuilder array;
      for (uint64_t i = random.Below(4); i > 0; --i) array.Add(RandomValue(random, depth - 1));
      return Value::Array(array.Finish());
    }
    default: {
      Builder doc;
      for (const char* name : {"a", "b", "c"}) {
        if (!random.OneIn(3)) doc.Append(name, RandomValue(random, depth - 1));
      }
      return Value::Document(doc.Finish());
    }
  }
}

std::string RandomDocument(Random& random) {
  Builder doc;
  for (const char* name : {"a", "b"}) {
    if (!random.OneIn(8)) doc.Append(name, RandomValue(random, 3));
  }
  return doc.Finish();
}

TEST(SortOrderTest, SortsByKeysLikeByValues) {
  const char* given = std::getenv("TERRANE_SEED");
  const uint64_t seed = given != nullptr ? std::strtoull(given, nullptr, 10) : Random::SystemSeed();
  SCOPED_TRACE(StrCat("again: TERRANE_SEED=", seed));
  Random random(seed);
  for (const char* spec : {R"({"a": 1})", R"({"a": -1, "b": 1})", R"({"a.b": 1})", R"({"a.b": -1, "a.c": 1})",
                           R"({"a.b.c": 1, "b": 1, "a.b.a": -1})", R"({"a.b": 1, "b.b": -1, "a": 1, "a.c": 1})"}) {
    const SortOrder order = Order(spec);
    SortModel model(order);
    std::vector<std::string> docs, keys;
    std::vector<SortModel::Row> rows;
    for (int i = 0; i < 300; ++i) {
      docs.push_back(RandomDocument(random));
      keys.push_back(order.KeyOf(docs.back()));
      rows.push_back(model.LeastRow(docs.back()));
    }
    std::vector<size_t> by_key(docs.size());
    std::iota(by_key.begin(), by_key.end(), 0);
    std::vector<size_t> by_value = by_key;
    std::ranges::stable_sort(by_key, {}, [&](size_t i) { return keys[i]; });
    std::ranges::stable_sort(by_value, [&](size_t i, size_t j) { return model.ComesBefore(rows[i], rows[j]); });
    for (size_t i = 0; i < docs.size(); ++i) {
      ASSERT_EQ(by_key[i], by_value[i]) << spec << ": place " << i << ": " << ToRelaxedJson(docs[by_key[i]]) << " or "
                                        << ToRelaxedJson(docs[by_value[i]]);
    }
  }
}

}  // namespace
}  // namespace terrane::document
