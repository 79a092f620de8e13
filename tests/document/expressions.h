// Tables of expressions for tests. A case is a line: the document, the expression, and the value or the error.
// "missing" stands for no value.
#pragma once

#include <initializer_list>
#include <string>
#include <string_view>

#include "document/expression/expression.h"
#include "documents.h"

namespace terrane::document {

inline constexpr int64_t kNow = 1700000000123;

struct Case {
  const char* doc;
  const char* expression;
  const char* expected;
};

inline std::string Outcome(std::string_view doc, std::string_view spec) {
  const absl::StatusOr<Expression> expression = Expression::Parse(Val(spec));
  if (!expression.ok()) return ErrorOf(expression);
  const std::string bson = Doc(doc);
  Evaluation evaluation(kNow);
  evaluation.Begin(bson);
  const auto value = expression->Evaluate(&evaluation);
  if (!value.ok()) return ErrorOf(value);
  return *value ? ToCanonicalJson(**value) : "missing";
}

// Errors begin with the word "expression".
inline void Check(std::initializer_list<Case> cases) {
  for (const Case& c : cases) {
    const std::string_view expected(c.expected);
    const bool plain = expected == "missing" || expected.starts_with("expression");
    EXPECT_EQ(Outcome(c.doc, c.expression), plain ? std::string(expected) : ToCanonicalJson(Val(expected)))
        << c.doc << " with " << c.expression;
  }
}

}  // namespace terrane::document
