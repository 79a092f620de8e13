#include "metadata/server/change_sources.h"

#include <gmock/gmock.h>

#include "metadata/stream_readers.h"
#include "state_fixture.h"

namespace terrane::metadata {
namespace {

class ChangeSourcesTest : public StateFixture {
 protected:
  void RaiseToStreams() {
    v1::MetadataCommand raise;
    raise.mutable_raise_level()->set_level(kChangeStreamsLevel);
    raise.set_hybrid_time(100);
    ASSERT_EQ(state_.Apply(raise).result.code(), 0);
  }
  void RenameAt(uint64_t time, const std::string& from, const std::string& to) {
    v1::MetadataCommand rename;
    rename.set_hybrid_time(time);
    rename.mutable_rename_collection()->set_name(from);
    rename.mutable_rename_collection()->set_to(to);
    rename.mutable_rename_collection()->set_replace(true);
    ASSERT_EQ(state_.Apply(rename).result.code(), 0);
  }
  // After a snapshot and a restart.
  std::vector<std::string> NamesFrom(std::string_view scope, uint64_t from) {
    const auto sources = SourcesOfChanges(State::FromProto(state_.ToProto()).value(), scope, from);
    if (!sources.ok()) return {absl::StatusCodeToString(sources.status().code())};
    std::vector<std::string> names;
    for (const auto& name : sources->names())
      names.push_back(StrCat(name.name(), "<", name.until(), name.dropped() ? " dropped" : ""));
    return names;
  }
};

TEST_F(ChangeSourcesTest, KeepsNamesInOrderWhenALeaderHasASlowClock) {
  RaiseToStreams();
  for (const char* shard : {"s1", "s2", "s3"}) AddShard(shard);
  CreateReady("a.x");
  CreateReady("a.y");
  RenameAt(500, "a.x", "a.y");
  RenameAt(300, "a.y", "b.z");
  EXPECT_THAT(NamesFrom("", 1), ::testing::ElementsAre("a.y<500 dropped", "a.x<501", "a.y<502", "b.z<0"));
  EXPECT_THAT(NamesFrom("b", 502), ::testing::ElementsAre("a.y<502", "b.z<0"));
  EXPECT_THAT(NamesFrom("a", 503), ::testing::IsEmpty());
}

TEST_F(ChangeSourcesTest, RefusesTimesWhoseNamesAreUnknown) {
  for (const char* shard : {"s1", "s2", "s3"}) AddShard(shard);
  CreateReady("a.0");
  RaiseToStreams();
  EXPECT_THAT(NamesFrom("a.0", 100), ::testing::ElementsAre("OUT_OF_RANGE"));
  EXPECT_THAT(NamesFrom("a.0", 101), ::testing::ElementsAre("a.0<0"));
  for (uint64_t i = 0; i <= kKeptNameChanges; ++i) RenameAt(1000 + i, StrCat("a.", i), StrCat("a.", i + 1));
  EXPECT_THAT(NamesFrom("b", 1000), ::testing::ElementsAre("OUT_OF_RANGE"));
  EXPECT_THAT(NamesFrom("b", 1001), ::testing::IsEmpty());
}

TEST(StreamReadersTest, ForgetsReadersThatNoLongerAsk) {
  StreamReaders readers;
  const MonotonicTime start{};
  readers.Note(10, start);
  readers.Note(30, start + std::chrono::seconds(1));
  EXPECT_FALSE(readers.NeedTime(9, start + std::chrono::seconds(1)));
  EXPECT_TRUE(readers.NeedTime(10, start + StreamReaders::kCountsFor));
  const MonotonicTime later = start + StreamReaders::kCountsFor + std::chrono::milliseconds(1);
  EXPECT_FALSE(readers.NeedTime(29, later));
  EXPECT_TRUE(readers.NeedTime(30, later));
}

}  // namespace
}  // namespace terrane::metadata
