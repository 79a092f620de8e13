#include "document/shard_key_text.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/status.h"
#include "document/extended_json.h"
#include "document/key_encoding.h"

namespace terrane::document::shard_key_text_test {
namespace {

using testing::HasSubstr;

ShardKeyPattern Pattern(std::string_view json) {
  return ShardKeyPattern::Parse(*DocumentFromJson(json)).value();
}

std::string Again(const ShardKeyPattern& pattern, const std::string& text) {
  const absl::StatusOr<std::string> key = ReadKeyText(pattern, text);
  return key.ok() ? KeyText(pattern, *key) : std::string(MessageOf(key.status()));
}

TEST(ShardKeyTextTest, ReadsWhatItWrites) {
  const ShardKeyPattern plain = Pattern(R"({"k": 1, "n": 1})");
  for (const char* text : {"-inf", R"({"k": 10})", R"({"k": "a", "n": {"$date": "2020-01-01T00:00:00Z"}})"}) {
    EXPECT_EQ(Again(plain, text), text);
  }
  const ShardKeyPattern hashed = Pattern(R"({"customer": "hashed", "n": 1})");
  for (const char* text : {"-inf", "hash:8", "hash:0", "hash:8ae13bc0f1d2e3a4", "hash:01",
                           R"({"customer": {"$hash": "8000000000000000"}, "n": 5})"}) {
    EXPECT_EQ(Again(hashed, text), text);
  }
}

TEST(ShardKeyTextTest, WritesRangesWithTheirKeys) {
  const ShardKeyPattern plain = Pattern(R"({"k": 1})");
  EXPECT_EQ(RangeText(plain, {.min = "", .max = *ReadKeyText(plain, R"({"k": 10})")}), R"([-inf, {"k": 10}))");
  EXPECT_EQ(RangeText(ShardKeyPattern(), {.min = std::string("\x40\0\0\0\0\0\0\0", 8), .max = std::nullopt}),
            "[hash:4, +inf)");
}

TEST(ShardKeyTextTest, WritesTheBoundsOfASearchAsKeys) {
  const ShardKeyPattern plain = Pattern(R"({"k": 1})");
  for (const char* text : {R"({"k": "t-40"})", R"({"k": 10})", R"({"k": 255})", R"({"k": -1})"}) {
    const std::string key = *ReadKeyText(plain, text);
    EXPECT_EQ(RangeText(plain, {.min = key, .max = PrefixEnd(key)}), StrCat("[", text, ", ", text, "]"));
    EXPECT_EQ(RangeText(plain, {.min = *PrefixEnd(key), .max = std::nullopt}), StrCat("(", text, ", +inf)"));
  }
}

TEST(ShardKeyTextTest, ReadsTheKeyOfADocument) {
  const ShardKeyPattern pattern = Pattern(R"({"address.zip": 1})");
  EXPECT_EQ(Again(pattern, R"({"_id": 7, "address": {"zip": 10115, "city": "Berlin"}})"), R"({"address.zip": 10115})");
  EXPECT_EQ(*ReadKeyText(ShardKeyPattern(), R"({"_id": 7, "x": 1})"),
            *ShardKeyPattern().EncodeFromDocument(*DocumentFromJson(R"({"_id": 7})")));
}

TEST(ShardKeyTextTest, ErrorsNameTheShardKey) {
  const ShardKeyPattern pattern = Pattern(R"({"k": 1})");
  EXPECT_EQ(Again(pattern, "{}"), R"(document has no shard key field 'k'. The shard key is {"k": 1})");
  EXPECT_THAT(Again(pattern, "c-17"), HasSubstr(R"(. The shard key is {"k": 1}: write its fields with their values)"));
  EXPECT_EQ(Again(pattern, "hash:80"), R"(the shard key {"k": 1} is not hashed)");
  EXPECT_EQ(Again(ShardKeyPattern(), "hash:8g"), R"("hash:8g": expected 1 to 16 hex digits after hash:)");
  EXPECT_EQ(Again(ShardKeyPattern(), "hash:"), R"("hash:": expected 1 to 16 hex digits after hash:)");
}

}  // namespace
}  // namespace terrane::document::shard_key_text_test
