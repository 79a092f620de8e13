// Random expressions of all operators never crash, and computing constant parts early changes no result. TERRANE_SEED=n
// runs one seed, TERRANE_SEEDS=n that many.
#include <gtest/gtest.h>

#include <cstdlib>

#include "document/builder.h"
#include "document/expression/expression_node.h"
#include "document/validate.h"
#include "expressions.h"
#include "random_expressions.h"

namespace terrane::document {
namespace {

std::string Evaluated(const ExpressionNode& node, std::string_view doc) {
  Evaluation evaluation(kNow, 7);
  evaluation.Begin(doc);
  const auto value = node(&evaluation);
  if (!value.ok()) return "an error";
  if (!*value) return "missing";
  // Results are valid BSON.
  const absl::Status valid = ValidateStructure(Builder().Append("x", **value).Finish());
  EXPECT_TRUE(valid.ok()) << valid;
  return ToCanonicalJson(**value);
}

TEST(ExpressionPropertyTest, FoldingChangesNoResultAndNothingCrashes) {
  const auto number = [](const char* name, uint64_t missing) {
    const char* text = std::getenv(name);
    return text == nullptr ? missing : std::strtoull(text, nullptr, 10);
  };
  const uint64_t first = number("TERRANE_SEED", 1);
  const uint64_t count = first == 1 ? number("TERRANE_SEEDS", 30'000) : 1;
  int64_t results = 0;
  for (uint64_t seed = first; seed < first + count; ++seed) {
    RandomExpressions generator(seed);
    const std::string doc = generator.Document();
    const Value spec = generator.Spec(3);
    const auto folded = expression::NodeParser(true).Parse(spec);
    const auto plain = expression::NodeParser(false).Parse(spec);
    ASSERT_TRUE(plain.ok() || !folded.ok()) << "seed " << seed << ": " << ToRelaxedJson(spec);
    if (!folded.ok()) continue;
    const std::string expected = Evaluated(**plain, doc);
    ASSERT_EQ(Evaluated(**folded, doc), expected) << "seed " << seed << ": " << ToRelaxedJson(spec);
    if (expected != "an error" && expected != "null" && expected != "missing") ++results;
  }
  EXPECT_GE(results, static_cast<int64_t>(count / 10));
}

}  // namespace
}  // namespace terrane::document
