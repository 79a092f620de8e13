#include "common/base/byte_patch.h"

#include <gtest/gtest.h>

#include "common/base/random.h"
#include "common/base/strings.h"

namespace terrane {
namespace {

// Like an array of similar objects.
std::string SimilarLines(Random* random, size_t bytes) {
  std::string text;
  while (text.size() < bytes)
    StrAppend(&text, "{status: 'paid', city: 'Berlin', count: ", random->Below(3), ", sku: ", random->Below(9999), "}");
  return text;
}

TEST(BytePatchTest, IsShortForAFewChangesOfAnyKind) {
  for (uint64_t seed = 0; seed < 300; ++seed) {
    Random random(seed);
    const std::string base = SimilarLines(&random, 20'000 + random.Below(100'000));
    std::string result = base;
    const int64_t changes = random.Between(0, 5);
    for (int64_t i = 0; i < changes; ++i) {
      const size_t at = random.OneIn(4) ? result.size() * random.Below(2) : random.Below(result.size());
      result.replace(at, random.Below(2) * random.Below(300), std::string(random.Below(2) * random.Below(300), '#'));
    }
    const std::optional<std::string> patch = MakePatch(base, result, 100 + 700 * static_cast<size_t>(changes));
    ASSERT_TRUE(patch) << "seed " << seed;
    ASSERT_EQ(ApplyPatch(base, *patch), result) << "seed " << seed;
  }
}

TEST(BytePatchTest, FindsTheRestAfterALargePartHasComeOrGone) {
  Random random(1);
  const std::string whole = SimilarLines(&random, 1'000'000);
  const std::string cut = std::string(whole).erase(1000, 100'000);
  EXPECT_EQ(ApplyPatch(whole, MakePatch(whole, cut, 100).value()), cut);
  EXPECT_EQ(ApplyPatch(cut, MakePatch(cut, whole, 101'000).value()), whole);
}

TEST(BytePatchTest, IsRightOrMissingForAnyTexts) {
  for (uint64_t seed = 0; seed < 2000; ++seed) {
    Random random(seed);
    const auto text = [&random] {
      std::string made;
      while (!random.OneIn(6)) made.append(random.Below(150), static_cast<char>(random.Below(3)));
      return made;
    };
    const std::string base = text();
    const std::string result = text();
    const size_t most = random.Below(2000);
    const std::optional<std::string> patch = MakePatch(base, result, most);
    if (!patch) continue;
    ASSERT_LE(patch->size(), most);
    ASSERT_EQ(ApplyPatch(base, *patch), result) << "seed " << seed;
  }
}

TEST(BytePatchTest, RefusesAnotherBaseAndACutPatch) {
  const std::string base(1000, 'a');
  const std::string patch = MakePatch(base, "new" + base, 100).value();
  EXPECT_EQ(ApplyPatch(std::string(999, 'a') + "b", patch), std::nullopt);
  for (size_t size = 0; size < patch.size(); ++size) EXPECT_EQ(ApplyPatch(base, patch.substr(0, size)), std::nullopt);
}

}  // namespace
}  // namespace terrane
