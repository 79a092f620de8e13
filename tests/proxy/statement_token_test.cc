// What a resume token of an update or delete of many documents keeps, and when it is refused.
#include "proxy/write/statement_token.h"

#include <gtest/gtest.h>

#include "cluster/routing/resume_key.h"
#include "common/base/status.h"
#include "net/rpc/retry_id_lifetime.h"

namespace terrane::proxy {
namespace {

constexpr CollectionId kCollection{7};
constexpr WallTime kNow(1'700'000'000'000);
const std::vector<KeyRange> kEverything = {{"", std::nullopt}};

Write Update() {
  Write write;
  write.statement.set_filter("filter");
  write.statement.set_update("update");
  write.plan.ranges = kEverything;
  write.checksum = ChecksumOf(write.statement);
  return write;
}

StatementProgress HalfDone() {
  StatementProgress progress;
  progress.retry.set_session("0123456789abcdef");
  progress.retry.set_statement(3);
  progress.now_ms = 1000;
  progress.counts.set_matched(30);
  progress.counts.set_modified(20);
  progress.left = {{{"g", "m"}, routing::EncodeResume("g", "id"), {}}, {{"t", std::nullopt}, {}, {}}};
  progress.failed = true;
  return progress;
}

absl::StatusCode CodeOf(const absl::StatusOr<StatementProgress>& progress) {
  return progress.status().code();
}

TEST(JoinedTest, JoinsAdjacentPieces) {
  const std::string resume = routing::EncodeResume("c", "id");
  const auto joined =
      Joined({{{"x", std::nullopt}, {}, {}}, {{"m", "t"}, {}, {}}, {{"c", "g"}, resume, {}}, {{"g", "m"}, {}, {}}},
             kEverything);
  ASSERT_EQ(joined.size(), 2u);
  EXPECT_EQ(joined[0].range, (KeyRange{"c", "t"}));
  EXPECT_EQ(joined[0].resume, resume);
  EXPECT_EQ(joined[1].range, (KeyRange{"x", std::nullopt}));
}

TEST(JoinedTest, KeepsTheResumeKeyOfAStartedPiece) {
  const auto joined = Joined({{{"a", "c"}, {}, {}}, {{"c", "g"}, routing::EncodeResume("c", "id"), {}}}, kEverything);
  ASSERT_EQ(joined.size(), 2u);
  EXPECT_EQ(joined[1].resume, routing::EncodeResume("c", "id"));
}

// A filter such as {_id: {$in: [..]}} names many keys, and the token must not name them all again.
TEST(JoinedTest, JoinsPiecesIfTheFilterHasNoKeysBetweenThem) {
  const std::vector<KeyRange> keys = {{"a", "b"}, {"e", "f"}, {"k", "l"}, {"p", "q"}};
  const auto joined = Joined({{keys[3], {}, {}}, {keys[0], {}, {}}, {keys[1], {}, {}}}, keys);
  ASSERT_EQ(joined.size(), 2u);
  EXPECT_EQ(joined[0].range, (KeyRange{"a", "f"}));
  EXPECT_EQ(joined[1].range, (KeyRange{"p", "q"}));
}

TEST(StatementTokenTest, RestoresTheFiltersOfLongLists) {
  Write m = Update();
  m.plan.ranges = {{"a", "b"}, {"e", "f"}, {"k", "l"}, {"p", "q"}};
  const auto first = std::make_shared<const std::string>("first");
  const auto second = std::make_shared<const std::string>("second");
  m.plan.range_filters = {first, first, second, second};
  StatementProgress progress;
  progress.left = {
      {{"e", "f"}, routing::EncodeResume("e", "id"), first}, {{"k", "l"}, {}, second}, {{"p", "q"}, {}, second}};
  const auto resumed = ResumeStatement(TokenOf(kCollection, m, progress, kNow), kCollection, m, false, kNow);
  ASSERT_TRUE(resumed.ok()) << resumed.status();
  ASSERT_EQ(resumed->left.size(), 3u);
  for (size_t i = 0; i < 3; ++i) {
    EXPECT_EQ(resumed->left[i].range, progress.left[i].range);
    EXPECT_EQ(resumed->left[i].resume, progress.left[i].resume);
    EXPECT_EQ(resumed->left[i].filter, progress.left[i].filter);
  }
}

TEST(StatementTokenTest, RestoresTheProgressAtAnotherProxy) {
  const StatementProgress before = HalfDone();
  const std::string token = TokenOf(kCollection, Update(), before, kNow);
  const auto progress = ResumeStatement(token, kCollection, Update(), false, kNow + std::chrono::minutes(1));
  ASSERT_TRUE(progress.ok()) << progress.status();
  EXPECT_EQ(progress->retry.SerializeAsString(), before.retry.SerializeAsString());
  EXPECT_EQ(progress->now_ms, 1000) << "$$NOW of the whole statement";
  EXPECT_EQ(progress->counts.matched(), 30);
  EXPECT_EQ(progress->counts.modified(), 20);
  EXPECT_TRUE(progress->failed);
  ASSERT_EQ(progress->left.size(), 2u);
  for (size_t i = 0; i < 2; ++i) {
    EXPECT_EQ(progress->left[i].range, before.left[i].range);
    EXPECT_EQ(progress->left[i].resume, before.left[i].resume);
  }
}

TEST(StatementTokenTest, RefusesTokensOfOtherStatements) {
  const std::string token = TokenOf(kCollection, Update(), HalfDone(), kNow);
  Write other = Update();
  other.statement.set_update("another one");
  other.checksum = ChecksumOf(other.statement);
  EXPECT_EQ(CodeOf(ResumeStatement(token, kCollection, other, false, kNow)), absl::StatusCode::kInvalidArgument);
  other = Update();
  other.statement.set_kind(v1::WriteStatement::DELETE);
  other.checksum = ChecksumOf(other.statement);
  EXPECT_EQ(CodeOf(ResumeStatement(token, kCollection, other, false, kNow)), absl::StatusCode::kInvalidArgument);
  Write same = Update();
  EXPECT_EQ(CodeOf(ResumeStatement(token, CollectionId(8), same, false, kNow)), absl::StatusCode::kInvalidArgument);
  for (const std::string& wrong : {std::string("x"), token.substr(0, token.size() - 1)}) {
    EXPECT_EQ(CodeOf(ResumeStatement(wrong, kCollection, same, false, kNow)), absl::StatusCode::kInvalidArgument);
  }
}

// The shards would have forgotten which documents a lost step has changed.
TEST(StatementTokenTest, AcceptsOldTokensForTheirFirstUseOnly) {
  const std::string token = TokenOf(kCollection, Update(), HalfDone(), kNow);
  Write m = Update();
  const WallTime later = kNow + rpc::kRetryIdProtects + std::chrono::seconds(1);
  EXPECT_EQ(CodeOf(ResumeStatement(token, kCollection, m, false, later)), absl::StatusCode::kFailedPrecondition);
  EXPECT_TRUE(ResumeStatement(token, kCollection, m, true, later).ok());
}

}  // namespace
}  // namespace terrane::proxy
