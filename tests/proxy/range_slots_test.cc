// Whichever shard answers when, however little, and however chunks move: a walk gives each document once, in key order.
#include "proxy/route/range_slots.h"

#include <gtest/gtest.h>

#include "cluster/routing/range_proto.h"
#include "cluster/routing/resume_key.h"
#include "common/base/random.h"
#include "common/base/strings.h"

namespace terrane::proxy {
namespace {

// The documents are the letters, and each is its own shard key.
constexpr std::string_view kLetters = "abcdefghijklmnopqrstuvwxyz";

std::shared_ptr<const routing::ChunkMap> RandomChunksOfLetters(Random& random) {
  v1::WatchEvent event;
  event.set_revision(1);
  event.set_snapshot(true);
  v1::Collection& collection = *event.add_collections();
  collection.set_id(1);
  collection.set_name("a.b");
  collection.set_state(v1::Collection::READY);
  std::string min;
  for (size_t i = 0; i <= kLetters.size(); ++i) {
    if (i < kLetters.size() && !random.OneIn(3)) continue;
    const std::string max(kLetters.substr(i, 1));
    v1::Chunk& chunk = *event.add_chunks();
    chunk.set_collection_id(1);
    chunk.set_copy_id(1 + i);
    chunk.set_token(1);
    chunk.set_shard(StrCat("s", random.Below(3)));
    routing::ToProto({std::exchange(min, max), max.empty() ? std::nullopt : std::optional(max)}, chunk.mutable_range());
  }
  return routing::ChunkMap().With(event);
}

bool IsLeftIn(const WalkPiece& piece, const std::string& letter) {
  return piece.range.Contains(letter) && (piece.resume.empty() || letter != piece.range.min);
}

RangeAnswer AnswerWithLetters(const RangeBatch& batch, Random& random) {
  const bool is_old = random.OneIn(4);
  RangeAnswer answer;
  bool is_full = false;
  for (size_t i = 0; i < (is_old ? 1 : batch.slots.size()) && !is_full; ++i) {
    v1::RangeProgress& range = *answer.ranges.Add();
    if (i > 0 && batch.skip == 0 && random.OneIn(5)) continue;  // it has moved away
    for (size_t j = 0; j < kLetters.size() && !is_full; ++j) {
      const std::string letter(kLetters.substr(j, 1));
      if (!IsLeftIn(batch.slots[i]->piece, letter)) continue;
      range.set_resume(routing::EncodeResume(letter, "id"));
      if (answer.skipped < batch.skip) {
        ++answer.skipped;
      } else {
        answer.documents.Add(letter);
        range.set_documents(range.documents() + 1);
        answer.place_ends.Add(answer.places.append(range.resume()).size());
      }
      is_full = random.OneIn(5) || (batch.limit > 0 && std::ssize(answer.documents) == batch.limit);
    }
    range.set_done(!is_full);
  }
  answer.done = answer.ranges[0].done();
  answer.resume = answer.ranges[0].resume();
  answer.place_ends.Truncate(is_old ? 0 : std::max(answer.place_ends.size() - 1, 0));
  if (is_old) answer.ranges.Clear();
  return answer;
}

TEST(RangeSlotsTest, GivesEachDocumentOnceAndSaysWhereToContinue) {
  for (uint64_t seed = 0; seed < 3000; ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    const auto skip = static_cast<int64_t>(random.Below(2) * random.Below(12));
    const auto limit = static_cast<int64_t>(random.Below(2) * random.Below(20));
    RangeSlots slots({WalkPiece()}, {skip, limit, 1 + random.Below(3), 4});
    auto map = RandomChunksOfLetters(random);
    std::vector<RangeBatch> running;
    std::string given;
    for (bool is_last = false; !is_last;) {
      if (const std::optional<WalkPage> page = slots.Take()) {
        for (const std::string_view letter : page->documents) given += letter;
        is_last = page->is_last;
        std::string rest;
        WalkPiece from = page->rest.value_or(WalkPiece{{"~"}});
        from.range.max.reset();
        std::ranges::copy_if(kLetters, std::back_inserter(rest), [&](char c) { return IsLeftIn(from, {c}); });
        ASSERT_TRUE(page->skips || given + rest == kLetters.substr(skip)) << given << " " << rest;
        continue;
      }
      if (random.OneIn(4)) map = RandomChunksOfLetters(random);
      for (RangeBatch& batch : slots.Ask(*map, CollectionId(1))) running.push_back(std::move(batch));
      ASSERT_FALSE(running.empty());
      std::shuffle(running.begin(), running.end(), random);
      ASSERT_TRUE(slots.Answered(running.back(), AnswerWithLetters(running.back(), random)).ok());
      running.pop_back();
    }
    ASSERT_EQ(given, kLetters.substr(skip, limit > 0 ? limit : 26));
  }
}

TEST(RangeSlotsTest, AsksEachShardOnceForAllItsChunks) {
  Random random(1);
  const auto map = RandomChunksOfLetters(random);
  RangeSlots slots({WalkPiece()}, {.shards = 64, .bytes_ahead = 1});
  std::set<std::string> shards;
  size_t chunks = 0;
  for (const RangeBatch& batch : slots.Ask(*map, CollectionId(1))) {
    EXPECT_TRUE(shards.insert(batch.shard).second);
    chunks += 1 + batch.others.size();
  }
  EXPECT_GT(chunks, shards.size());
  EXPECT_EQ(chunks, map->chunk_count());
}

}  // namespace
}  // namespace terrane::proxy
