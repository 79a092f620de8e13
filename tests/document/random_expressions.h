// Random expressions of all operators, and documents for them.
#pragma once

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <limits>
#include <string>
#include <string_view>

#include "common/base/random.h"
#include "document/builder.h"
#include "document/expression/expression_node.h"
#include "document/value.h"

namespace terrane::document {

class RandomExpressions {
 public:
  explicit RandomExpressions(uint64_t seed) : random_(seed) {}

  Value Constant() {
    switch (random_.Below(16)) {
      case 0:
        return Value::Null();
      case 1:
        return Value::Bool(random_.OneIn(2));
      case 2:
        return Value::Double(random_.OneIn(4) ? std::numeric_limits<double>::quiet_NaN() : random_.Fraction() * 1e3);
      case 3:
        return Value::Int64(random_.OneIn(2) ? std::numeric_limits<int64_t>::min() : random_.Between(-100, 100));
      case 4:
        return Value::Decimal(*DecimalFromString(random_.OneIn(4) ? "9E+6000" : "-12.50"));
      case 5:
        return Value::Date(random_.OneIn(3)   ? std::numeric_limits<int64_t>::max()
                           : random_.OneIn(3) ? std::numeric_limits<int64_t>::min()
                                              : random_.Between(-2'000'000'000'000, 2'000'000'000'000));
      case 6:
        return Value::String(random_.OneIn(2) ? "day" : "2024-02-30");
      case 7:
        return Value::String(random_.OneIn(2) ? "Europe/Berlin" : "Straße %Y (a|b)*$");
      case 8:
        return Value::ObjectId("twelve bytes");
      case 9:
        return Value::Regex("a+(b)?$", "i");
      case 10:
        return Value::Binary("xyz");
      case 11:
        return Value::Array(ArrayBuilder().Add(3).Add("b").Add(Value::Null()).Add(1.5).Finish());
      case 12:
        return Value::Document(Builder().Append("k", "a").Append("v", 2).Finish());
      default:
        return Value::Int32(static_cast<int32_t>(random_.Between(-3, 12)));
    }
  }

  std::string Document() {
    Builder doc;
    for (const char* name : {"a", "b", "c", "d"}) doc.Append(name, Constant());
    return doc.Finish();
  }

  // An expression. Some constants are drawn as fields of `doc`, so that they are not computed early.
  Value Spec(int depth) {
    if (depth == 0 || random_.OneIn(5)) return Leaf();
    if (random_.OneIn(8)) return Value::Array(ArrayBuilder().Add(Spec(depth - 1)).Add(Spec(depth - 1)).Finish());
    const auto operators = expression::Operators();
    const expression::Operator& op = operators[random_.Below(operators.size())];
    return Value::Document(Builder().Append(op.name, Operands(op, depth)).Finish());
  }

 private:
  Value Leaf() {
    static constexpr const char* kPaths[] = {"$a", "$b", "$c", "$d", "$c.k", "$missing", "$$ROOT", "$$REMOVE"};
    if (random_.OneIn(2)) return Value::String(kPaths[random_.Below(std::size(kPaths))]);
    return Value::Document(Builder().Append("$literal", Constant()).Finish());
  }

  Value Operands(const expression::Operator& op, int depth) {
    const bool listed = op.names.empty() || (op.most > 0 && random_.OneIn(2));
    if (listed) {
      ArrayBuilder operands;
      const size_t count = op.least + random_.Below(std::min<size_t>(op.most - op.least, 3) + 1);
      for (size_t i = 0; i < count; ++i) operands.Add(Spec(depth - 1));
      return Value::Array(operands.Finish());
    }
    Builder operands;
    std::string_view names = op.names;
    while (!names.empty()) {
      const size_t end = std::min(names.find(' '), names.size());
      std::string name(names.substr(0, end));
      names.remove_prefix(std::min(end + 1, names.size()));
      const bool optional = name.ends_with('?');
      if (optional || name.ends_with('!')) name.pop_back();
      if (optional && random_.OneIn(2)) continue;
      if (name == "as") {
        operands.Append(name, "this");
      } else if (name == "vars") {
        operands.Append(name, Builder().Append("this", Spec(depth - 1)));
      } else if (name == "branches") {
        const Builder branch = Builder().Append("case", Spec(depth - 1)).Append("then", Spec(depth - 1));
        operands.Append(name, ArrayBuilder().Add(branch));
      } else if (name == "in" || name == "cond") {
        operands.Append(name, random_.OneIn(2) ? Value::String("$$this") : Spec(depth - 1));
      } else {
        operands.Append(name, Spec(depth - 1));
      }
    }
    return Value::Document(operands.Finish());
  }

  Random random_;
};

}  // namespace terrane::document
