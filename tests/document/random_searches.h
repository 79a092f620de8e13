// Random documents, indexes and filters that meet often. One seed decides everything.
#pragma once

#include <algorithm>
#include <initializer_list>
#include <string>
#include <vector>

#include "common/random.h"
#include "common/strings.h"

namespace terrane::document {

class RandomSearches {
 protected:
  explicit RandomSearches(uint64_t seed) : random_(seed), items_(random_.OneIn(4)) {}

  const char* OneOf(std::initializer_list<const char*> choices) {
    return *(choices.begin() + random_.Below(choices.size()));
  }
  std::string Scalar() {
    if (random_.OneIn(2)) return OneOf({"1", "2"});  // so that values meet often
    return OneOf({"1", "2", "3", "1.0", "2.5", R"({"$numberDecimal": "2"})", R"({"$numberDouble": "NaN"})", "null",
                  R"("x")", R"("xy")", R"("y")", "true", R"({"$date": {"$numberLong": "5"}})",
                  R"({"$undefined": true})"});
  }
  std::string Any(int depth) {
    const uint64_t choice = random_.Below(10);
    if (depth == 0 || choice < 6) return Scalar();
    if (choice < 8) return Object(depth - 1);
    std::string text = "[";
    for (uint64_t i = random_.Below(4); i > 0; --i) text += Any(depth - 1) + (i > 1 ? ", " : "");
    return text + "]";
  }
  // {"a": [{"b": 1, "c": 2}, ..]}, so that different elements meet the conditions on two fields.
  std::string Items() {
    std::string text;
    for (uint64_t i = 1 + random_.Below(3); i > 0; --i) {
      text += StrCat("{\"b\": ", Scalar(), ", \"c\": ", Scalar(), "}", i > 1 ? ", " : "");
    }
    return StrCat("{\"a\": [", text, "]}");
  }
  std::string Object(int depth) {
    std::string text;
    for (const char* name : {"a", "b", "c"}) {
      if (random_.OneIn(3)) continue;
      text += StrCat(text.empty() ? "" : ", ", "\"", name, "\": ", Any(depth));
    }
    return "{" + text + "}";
  }
  std::string Document() { return items_ ? Items() : Object(2); }
  // The key of an index.
  std::string Key() {
    if (items_) return R"({"a.b": 1, "a.c": 1})";
    std::vector<std::string> paths;
    for (uint64_t i = 1 + random_.Below(3); i > 0; --i) {
      const std::string path = OneOf({"a", "b", "a.b", "a.c", "c"});
      if (std::ranges::find(paths, path) == paths.end()) paths.push_back(path);
    }
    std::string text;
    for (const std::string& path : paths) {
      text += StrCat(text.empty() ? "" : ", ", "\"", path, "\": ", random_.OneIn(3) ? "-1" : "1");
    }
    return "{" + text + "}";
  }
  std::string Partial() {
    const std::string path = OneOf({"a", "b", "a.b"});
    return StrCat("{\"", path, "\": ", OneOf({R"({"$exists": true})", R"({"$gte": 2})", R"({"$lt": 3})", "1"}), "}");
  }
  // One that an index can serve only by what it implies.
  std::string ImpliedCondition() {
    if (random_.OneIn(3))
      return StrCat(R"("$regex": ")", OneOf({"^x", "^xy", "^xy?", "^x.", "^x|y", "^xy*$", "y"}), "\"");
    if (random_.OneIn(8)) return R"("$in": [])";
    if (random_.OneIn(3)) return StrCat(R"("$elemMatch": {)", Condition(), "}");
    return StrCat(R"("$elemMatch": {")", OneOf({"b", "c"}), R"(": {)", Condition(), "}}");
  }
  std::string Condition() {
    if (random_.OneIn(8)) return ImpliedCondition();
    const std::string op =
        OneOf({"$eq", "$gt", "$gte", "$gte", "$lt", "$lte", "$lte", "$in", "$exists", "$ne", "$nin", "$elemMatch"});
    if (op == "$exists") return random_.OneIn(2) ? R"("$exists": true)" : R"("$exists": false)";
    if (op == "$elemMatch") return StrCat(R"("$elemMatch": {"$gte": )", Scalar(), R"(, "$lte": )", Scalar(), "}");
    if (op == "$in" || op == "$nin") return StrCat("\"", op, "\": [", Any(1), ", ", Scalar(), "]");
    return StrCat("\"", op, "\": ", Any(1));
  }
  std::string Filter(int depth) {
    const uint64_t choice = random_.Below(8);
    if (depth > 0 && choice < 2) {
      return StrCat("{\"", choice == 0 ? "$or" : "$and", "\": [", Filter(depth - 1), ", ", Filter(depth - 1), "]}");
    }
    if (items_ && random_.OneIn(3)) return StrCat(R"({"a": {)", ImpliedCondition(), "}}");
    if (items_) return StrCat(R"({"a.b": )", Scalar(), R"(, "a.c": )", Scalar(), "}");
    std::string text;
    const std::string certain = OneOf({"a", "a", "b", "a.b", "a.c"});
    for (const char* path : {"a", "b", "a.b", "a.c", "c"}) {
      if (path != certain && !random_.OneIn(10)) continue;
      std::string first = Condition(), second = Condition();
      const bool two = random_.OneIn(3) && first.substr(0, 5) != second.substr(0, 5);
      text += StrCat(text.empty() ? "" : ", ", "\"", path,
                     "\": ", random_.OneIn(3) ? Scalar() : StrCat("{", first, two ? ", " : "", two ? second : "", "}"));
    }
    return "{" + text + "}";
  }

  Random random_;
  const bool items_;  // the documents have arrays of documents
};

}  // namespace terrane::document
