#include "proxy/changes/change_merge.h"

#include <gtest/gtest.h>

#include <map>

#include "common/base/random.h"
#include "document/builder.h"
#include "shard/read/first_changes.h"

namespace terrane::proxy {
namespace {

TEST(ChangeTokenTest, KeepsItsFormat) {
  const auto position = ParseChangeToken("0100000000000000ff73310000000002");
  ASSERT_TRUE(position.ok()) << position.status();
  EXPECT_EQ(std::tie(position->time, position->shard, position->number), std::make_tuple(255U, "s1", 2U));
  for (const char* wrong :
       {"", "01", "0200000000000000ff73310000000002", "0100000000000000FF73310000000002",
        "0100000000000000ff7330000000002", "01000000000000000073310000000002", "01ffffffffffffffff73310000000002"})
    EXPECT_TRUE(absl::IsInvalidArgument(ParseChangeToken(wrong).status())) << wrong;
}

TEST(ChangeTokenTest, BeginsWithATimestampAsMongoDbDoes) {
  const std::string token = TokenOf({uint64_t{7'001} << 16, "s1", 2});
  EXPECT_EQ(token, "82000000070001000001000000001b59000073310000000002");
  EXPECT_EQ(ParseChangeToken(token).value().time, uint64_t{7'001} << 16);
  EXPECT_FALSE(ParseChangeToken("82000000080001000001000000001b59000073310000000002").ok());
}

TEST(ChangeTokenTest, PutsFragmentsBetweenTheirEventAndTheNext) {
  const std::vector<ChangePosition> positions = {{9, "s1", 0}, {9, "s1", 0, 1}, {9, "s1", 0, 256}, {9, "s1", 1}};
  std::string before;
  for (const ChangePosition& position : positions) {
    const std::string token = TokenOf(position);
    EXPECT_LT(before, token);
    before = token;
    for (const char* zeros : {"", "00", "0000000000"})
      EXPECT_EQ(TokenOf(ParseChangeToken(token + zeros).value()), token);
    EXPECT_FALSE(ParseChangeToken(token + "01").ok());
  }
}

bool IsDeleteOfTransaction(const ChangePosition& change) {
  return change.time % 3 == 0 && change.number % 2 == 1;
}

// Answers as a shard with these changes would, with a page of random length.
v1::ShardChangesResponse PageOfShard(const std::vector<ChangePosition>& log, v1::ShardChangesRequest request,
                                     Random* random) {
  request.set_most_bytes(random->Between(1, 80));
  const bool is_older_version = random->OneIn(4);
  if (is_older_version) request.clear_first_delete();
  shard::FirstChanges first(request);
  for (const ChangePosition& change : log) {
    const shard::FirstChanges::Place place(change.time, "", change.number);
    const bool is_delete = IsDeleteOfTransaction(change);
    if (!first.Wants(place, is_delete) || (is_delete && first.LeavesOutDelete(place))) continue;
    v1::ShardChange added;
    added.set_time(change.time);
    added.set_number(change.number);
    added.set_goes_first(is_delete);
    added.set_collection_id(1);
    added.set_key(document::Builder().Finish());
    first.Add(std::move(added));
  }
  v1::ShardChangesResponse page;
  first.MoveTo(&page);
  if (!is_older_version) {
    EXPECT_LE(page.changes_size(), 2 * (request.most_bytes() / 10 + 1));
  }
  return page;
}

TEST(ChangeMergeTest, DeliversEachChangeOnceWhateverThePagesAre) {
  for (uint64_t seed = 0; seed < 300; ++seed) {
    Random random(seed);
    ChangeRound round;
    round.from.time = 1;
    round.sources.add_names()->set_collection_id(1);
    round.sources.mutable_names(0)->set_name("a.b");
    std::map<std::string, std::vector<ChangePosition>> logs;
    std::vector<std::string> expected;
    for (const char* shard : {"s1", "s10", "s2"}) round.sources.add_shards(shard);
    for (uint64_t time = 1; time <= 30; ++time) {
      std::vector<ChangePosition> changes;
      for (const std::string& shard : round.sources.shards()) {
        for (uint32_t number = 0; !random.OneIn(time == 6 ? 20 : 2); ++number)
          changes.push_back(logs[shard].emplace_back(ChangePosition{time, shard, number}));
      }
      // A token of an earlier version can lie within such a time.
      const bool from_old_token = time == 3 && !changes.empty() && random.OneIn(2);
      if (from_old_token) {
        round.from = changes.front();
        round.until = time;
        expected.clear();
      }
      const bool turns = !from_old_token && std::stable_partition(changes.begin(), changes.end(),
                                                                  IsDeleteOfTransaction) != changes.begin();
      for (ChangePosition& change : changes) {
        if (turns) change.shard.insert(0, 1, IsDeleteOfTransaction(change) ? kTurnOfDeletes : kTurnOfTheRest);
        expected.push_back(TokenOf(change.Next()));
      }
    }
    ASSERT_TRUE(std::is_sorted(expected.begin(), expected.end()));
    std::vector<std::string> delivered;
    for (int pages = 0; round.from.time <= 30; ++pages) {
      ASSERT_LT(pages, 1000) << "seed " << seed;
      round.until += random.Below(4);
      round.limit = static_cast<int32_t>(random.Below(5));
      std::vector<v1::ShardChangesResponse> answers;
      for (const std::string& shard : round.sources.shards())
        answers.push_back(PageOfShard(logs[shard], RequestForShard(round, shard), &random));
      const v1::ReadChangesResponse page = MergeChanges(round, answers).value();
      for (const v1::ChangeEvent& event : page.events()) delivered.push_back(event.resume_token());
      const bool from_event = !page.events().empty() && random.OneIn(2);
      round.from = ParseChangeToken(from_event ? delivered.back() : page.resume_token()).value();
    }
    ASSERT_EQ(delivered, expected) << "seed " << seed;
  }
}

}  // namespace
}  // namespace terrane::proxy
