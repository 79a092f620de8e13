// Stages that have more data than memory.
#include "document/pipeline/spill.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/random.h"
#include "document/builder.h"
#include "flows.h"

namespace terrane::query {
namespace {

class SpaceInMemory : public SpillSpace {
 public:
  absl::StatusOr<std::unique_ptr<SpillFile>> NewFile() override { return std::unique_ptr<SpillFile>(new File(this)); }

  size_t room = SIZE_MAX;
  size_t written = 0;
  bool damages = false;

 private:
  class File : public SpillFile {
   public:
    explicit File(SpaceInMemory* space) : space_(*space) {}
    absl::Status Append(std::string_view bytes) override {
      space_.written += bytes.size();
      bytes_ += bytes;
      return space_.written > space_.room ? absl::ResourceExhaustedError("no room") : absl::OkStatus();
    }
    absl::Status Read(int64_t offset, std::span<char> bytes) override {
      EXPECT_EQ(bytes_.copy(bytes.data(), bytes.size(), static_cast<size_t>(offset)), bytes.size());
      if (space_.damages) ++bytes.back();
      return absl::OkStatus();
    }

   private:
    SpaceInMemory& space_;
    std::string bytes_;
  };
};

constexpr int64_t kLittleMemory = 100'000;

std::vector<std::string> ManyDocuments() {
  Random random(5);
  std::vector<std::string> documents;
  documents.reserve(5000);
  for (int i = 0; i < 5000; ++i) {
    const std::string pad(random.OneIn(500) ? 20'000 : random.Below(100), 'x');
    documents.push_back(
        document::Builder().Append("_id", i).Append("a", random.Between(0, 999)).Append("pad", pad).Finish());
  }
  return documents;
}

TEST(SpillTest, TemporaryFilesChangeNoResult) {
  const std::vector<std::string> documents = ManyDocuments();
  for (
      const char* json : {
          R"([{"$sort": {"a": -1}}])",
          R"([{"$sort": {"a": 1}}, {"$skip": 2000}, {"$limit": 500}])",
          R"([{"$group": {"_id": "$a", "all": {"$push": "$_id"}, "first": {"$first": "$_id"}, "last": {"$last": "$pad"},
                           "mean": {"$avg": "$_id"}}}, {"$sort": {"first": 1}}])",
          R"([{"$bucketAuto": {"groupBy": "$a", "buckets": 7}}])",
          R"([{"$setWindowFields": {"partitionBy": "$a", "sortBy": {"_id": -1}, "output": {"r": {"$rank": {}}}}}])",
          R"([{"$setWindowFields": {"partitionBy": {"$mod": ["$a", 2]}, "sortBy": {"_id": 1}, "output": {
                "all": {"$sum": "$a"}, "rest": {"$avg": "$a", "window": {"documents": [0, "unbounded"]}},
                "near": {"$count": {}, "window": {"range": [-900, 900]}}, "far": {"$shift": {"output": "$pad", "by": -999}}}}}])",
          R"([{"$densify": {"field": "a", "range": {"step": 1, "bounds": "full"}}}])",
      }) {
    const Pipeline pipeline = ParsePipeline(json).value();
    EXPECT_TRUE(absl::IsResourceExhausted(
        RunOver(pipeline, documents, {.max_memory_bytes = kLittleMemory, .check = {}}).status()))
        << json;
    SpaceInMemory space;
    const auto spilled =
        RunOver(pipeline, documents, {.max_memory_bytes = kLittleMemory, .check = {}, .spill = &space});
    ASSERT_TRUE(spilled.ok()) << json << spilled.status();
    EXPECT_TRUE(*spilled == RunOver(pipeline, documents).value()) << json;
  }
}

TEST(SpillTest, NoticesADamagedFile) {
  SpaceInMemory space;
  space.damages = true;
  for (const char* json :
       {R"([{"$sort": {"a": 1}}])", R"([{"$setWindowFields": {"output": {"n": {"$count": {}}}}}])"}) {
    const RunSettings settings{.max_memory_bytes = kLittleMemory, .check = {}, .spill = &space};
    EXPECT_THAT(ToText(RunOver(ParsePipeline(json).value(), ManyDocuments(), settings)),
                testing::EndsWith("a temporary file is damaged"));
  }
}

TEST(SpillTest, AWindowGivesALargePartitionLittleByLittle) {
  SpaceInMemory space;
  RangesHost host({{"", ManyDocuments()}});
  const auto results =
      PullAll(R"([{"$setWindowFields": {"partitionBy": {"$gt": ["$_id", 4000]}, "output": {"n": {"$count": {}}}}},
      {"$unset": "a"}])",
              &host, {.max_memory_bytes = kLittleMemory, .check = {}, .spill = &space});
  ASSERT_TRUE(results.ok()) << results.status();
  EXPECT_EQ(results->size(), 5000U);
  EXPECT_EQ(document::FindDirect(results->front(), "n")->AsInt32(), 4001);
}

TEST(SpillTest, WritesNothingWhileMemoryIsPlenty) {
  SpaceInMemory space;
  EXPECT_TRUE(
      RunOver(ParsePipeline(R"([{"$sort": {"a": 1}}])").value(), ManyDocuments(), {.check = {}, .spill = &space}).ok());
  EXPECT_EQ(space.written, 0U);
}

TEST(SpillTest, EndsWhenTheDiskOrOneGroupIsTheLimit) {
  SpaceInMemory space;
  const RunSettings settings{.max_memory_bytes = kLittleMemory, .check = {}, .spill = &space};
  EXPECT_THAT(ToText(RunOver(ParsePipeline(R"([{"$group": {"_id": 1, "all": {"$push": "$pad"}}}])").value(),
                             ManyDocuments(), settings)),
              testing::StartsWith("stage 1, $group: the pipeline needs more memory"));
  space.room = 0;
  EXPECT_EQ(ToText(RunOver(ParsePipeline(R"([{"$sort": {"a": 1}}])").value(), ManyDocuments(), settings)),
            "stage 1, $sort: no room");
}

}  // namespace
}  // namespace terrane::query
