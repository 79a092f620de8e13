// Effects of entries are computed side by side. The result must not depend on how the log is divided into batches.
#include <gtest/gtest.h>

#include <set>

#include "common/base/byte_patch.h"
#include "common/base/random.h"
#include "shard/indexes_fixture.h"

namespace terrane::shard {
namespace {

namespace v1 = terrane::v1;

class ApplyBatchesTest : public IndexesTest {
 protected:
  static constexpr uint64_t kDocuments = 300;

  // An empty shard whose apply thread is this test.
  void BeginAnew() {
    builder_.reset();
    host_.reset();
    for (const char* const name : {"data", "raft"}) std::filesystem::remove_all(directory_ / name);
    Open();
    CreateWholeChunk();
    ASSERT_TRUE(
        Set({Definition(1, R"({"k": 1, "mail": 1})", /*unique=*/true), Definition(2, R"({"tags": 1})")}).settled());
    builder_.reset();
    host_->proposer().log()->Stop();
    first_ = host_->store().AppliedPosition().value() + 1;
    outcomes_.clear();
  }

  void Apply(std::span<const std::string> entries) {
    std::vector<replication::CommittedEntry> batch;
    for (const std::string& data : entries)
      batch.push_back({.position = Position(first_ + outcomes_.size() + batch.size()), .term = Term(1), .data = data});
    std::vector<replication::ApplyResult> results(batch.size());
    const absl::Status status = host_->applier().Apply(batch, results);
    ASSERT_TRUE(status.ok()) << status;
    for (size_t i = 0; i < batch.size(); ++i) {
      const auto oplog = host_->store().View()->GetOplog(batch[i].position);
      outcomes_.push_back(StrCat(results[i].status.ToString(), " ", oplog->value_or("")));
    }
  }

  // Few documents and values, so that neighbours often meet.
  static void AddChange(Random* random, uint64_t documents, v1::WriteEntry* write) {
    const uint64_t id = random->Below(documents);
    v1::Change& change = *write->add_changes();
    change.set_shard_key(KeyOf("a"));
    change.set_id(IdOf(static_cast<int64_t>(id)));
    v1::RetryRecord record;
    record.mutable_id()->set_session("0123456789abcdef");
    record.mutable_id()->set_statement(static_cast<int64_t>(random->Below(3)));
    record.set_matched(static_cast<int64_t>(random->Below(100)));
    if (random->Below(2) == 0) change.set_retry(record.SerializeAsString());
    if (random->Below(4) == 0) return change.set_deleted(true);
    // The large entries would hardly ever be taken if their values could collide.
    const uint64_t mail = documents == kDocuments ? 100 + id : random->Below(8);
    const std::string document = Json(StrCat(R"({"_id": )", id, R"(, "k": "a", "mail": )", mail, R"(, "tags": [)",
                                             random->Below(4), ", ", random->Below(4), "]}"));
    change.set_document(document);
  }

  std::string MakeEntry(Random* random) {
    v1::ShardEntry entry;
    entry.set_hybrid_time(1 + outcomes_.size());
    const bool is_large = random->Below(25) == 0;
    v1::WriteEntry& write = random->Below(4) == 0 ? *entry.mutable_transaction()->add_parts() : *entry.mutable_write();
    write.set_collection_id(kCollection.value());
    write.set_copy_id(kCopy.value());
    write.set_token(kToken.value());
    for (uint64_t left = is_large ? kDocuments : 1 + random->Below(3); left > 0; --left)
      AddChange(random, is_large ? kDocuments : 12, &write);
    if (entry.has_write()) UsePatch(write.mutable_changes(0));
    return entry.SerializeAsString();
  }

  void UsePatch(v1::Change* change) {
    const auto old =
        (*host_->store().View(kCopy))->GetDocument(kCopy, change->shard_key(), change->id()).value_or(std::nullopt);
    if (!old || change->deleted()) return;
    change->set_patch(MakePatch(*old, change->document(), /*most_bytes=*/1000).value_or(""));
    if (!change->patch().empty()) change->clear_document();
  }

  void ExpectUniqueMails() {
    std::set<std::string> mails;
    const auto view = *host_->store().View(kCopy);
    for (const auto cursor = view->Documents(kCopy, KeyRange()); cursor->Valid(); cursor->Next())
      EXPECT_TRUE(
          mails.emplace(document::FindDirect(cursor->document(), "mail").value_or(document::ValueView()).bytes())
              .second);
  }
  ChunkDigest Digest() { return LoadOwnership(*host_->store().View())->OfCopy(kCopy)[0]->digest; }

  uint64_t first_ = 0;
  std::vector<std::string> outcomes_;  // of each entry: its status and its oplog entry
};

TEST_F(ApplyBatchesTest, AllDivisionsOfALogGiveTheSameState) {
  for (uint64_t seed = 1; seed <= 3; ++seed) {
    SCOPED_TRACE(StrCat("seed ", seed));
    Random random(seed);
    ASSERT_NO_FATAL_FAILURE(BeginAnew());
    std::vector<std::string> log;
    while (log.size() < 400) ASSERT_NO_FATAL_FAILURE(Apply({&log.emplace_back(MakeEntry(&random)), 1}));
    ExpectUniqueMails();
    const std::vector<std::string> alone = outcomes_;
    const ChunkDigest digest = Digest();
    const auto refused =
        std::ranges::count_if(alone, [](const auto& one) { return one.starts_with("ALREADY_EXISTS"); });
    EXPECT_GT(refused, 20);
    EXPECT_LT(refused, 300);

    for (const uint64_t most : {5, 400}) {
      ASSERT_NO_FATAL_FAILURE(BeginAnew());
      for (std::span<const std::string> rest = log; !rest.empty();) {
        const size_t count = std::min<size_t>(rest.size(), 1 + random.Below(most));
        ASSERT_NO_FATAL_FAILURE(Apply(rest.first(count)));
        rest = rest.subspan(count);
      }
      for (size_t i = 0; i < log.size(); ++i) ASSERT_EQ(outcomes_[i], alone[i]) << "entry " << i;
      EXPECT_EQ(Digest(), digest);
      ExpectSoundCopy();
      CheckEntries();
    }
  }
}

}  // namespace
}  // namespace terrane::shard
