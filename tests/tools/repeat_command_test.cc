// What a person needs to repeat a write whose outcome is unknown.
#include "tools/repeat_command.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/status.h"
#include "net/rpc/retry_id_lifetime.h"

namespace terrane::tools {
namespace {

using testing::StartsWith;

constexpr WallTime kNow(1'700'000'000'000);

TEST(RetrySessionTest, ReadsItsUuidUntilItIsTooOld) {
  const std::string session = NewRetrySession(kNow);
  EXPECT_EQ(session.size(), 16u);
  EXPECT_NE(session, NewRetrySession(kNow));
  const std::string uuid = ToUuid(session);
  EXPECT_THAT(uuid, testing::MatchesRegex("018bcfe5-6800-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}"));
  EXPECT_EQ(ParseRetrySession(uuid, kNow).value(), session);
  EXPECT_EQ(ParseRetrySession(uuid, kNow + rpc::kRetryIdProtects).value(), session);
  EXPECT_EQ(ParseRetrySession(uuid, kNow - std::chrono::hours(1)).value(), session) << "a clock that was set back";
  const absl::Status late = ParseRetrySession(uuid, kNow + std::chrono::hours(3)).status();
  EXPECT_TRUE(absl::IsFailedPrecondition(late)) << late;
  EXPECT_THAT(std::string(MessageOf(late)), StartsWith("the first attempt was 3.0 h ago"));
}

TEST(RetrySessionTest, AcceptsAnyUuid) {
  const auto random = ParseRetrySession("F47AC10B-58cc-4372-a567-0e02b2c3d479", kNow);
  ASSERT_TRUE(random.ok()) << random.status();
  EXPECT_EQ(ToUuid(*random), "f47ac10b-58cc-4372-a567-0e02b2c3d479");
  for (const char* wrong : {"", "17", "f47ac10b58cc4372a5670e02b2c3d479", "f47ac10b-58cc-4372-a567-0e02b2c3d47g",
                            "f47ac10b-58cc-4372-a567-0e02b2c3d4790", "f47ac10b-58cc-4372-a5670-e02b2c3d479"}) {
    EXPECT_TRUE(absl::IsInvalidArgument(ParseRetrySession(wrong, kNow).status())) << wrong;
  }
}

TEST(RepeatCommandTest, IsQuotedForAShell) {
  EXPECT_EQ(RepeatCommand({"./bin/terrane", "insert", "c.c", R"({"name": "O'Hara", "n": 1})", ""}, {"--retry-id", "x"}),
            R"(./bin/terrane insert c.c '{"name": "O'\''Hara", "n": 1}' '' --retry-id x)");
  EXPECT_EQ(RepeatCommand({"terrane", "$HOME", "a b", "~", "*"}, {}), "terrane '$HOME' 'a b' '~' '*'");
}

TEST(RepeatCommandTest, ReplacesTheOptionsOfAnEarlierRepetition) {
  const std::vector<std::string> before = {
      "terrane",    "update", "--retry-id=a",   "c.c",      "{}",      "{}",
      "--retry-id", "b",      "--resume=token", "--resume", "--token", "--first-use"};
  EXPECT_EQ(RepeatCommand(before, {"--resume", "new"}), "terrane update c.c '{}' '{}' --resume new");
}

TEST(RepeatCommandTest, PutsOptionsBeforeTheEndOfOptions) {
  EXPECT_EQ(RepeatCommand({"terrane", "delete", "--", "c.c", "--resume"}, {"--retry-id", "x"}),
            "terrane delete --retry-id x -- c.c --resume");
}

}  // namespace
}  // namespace terrane::tools
