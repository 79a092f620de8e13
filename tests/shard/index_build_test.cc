// Builds from sorted files, step by step, with a real store and log.
#include <gmock/gmock.h>

#include <array>
#include <atomic>
#include <random>

#include "shard/indexes_fixture.h"
#include "shard/jobs/index_audit.h"
#include "support/await.h"

namespace terrane::shard {
namespace {

namespace v1 = terrane::v1;
using ::testing::HasSubstr;

class IndexBuildTest : public IndexesTest {
 protected:
  void SetUp() override {
    faults_ = storage::FaultInjection::Create();
    faults_->SetRealSyncs(false);
    disk_usage_ = [this] { return storage::DiskUsage{.total_bytes = 1 << 30, .free_bytes = free_bytes_}; };
    Open();
    RaiseLevel();
    for (const KeyRange& half : {KeyRange{"", KeyOf("b")}, SecondHalf()}) {
      v1::ShardEntry entry;
      *entry.mutable_create_chunk() = Create(half, kCopy);
      entry.mutable_create_chunk()->set_shard_key(Json(R"({"k": 1})"));
      ASSERT_TRUE(Propose(entry).ok());
    }
    for (int id = 0; id < 30; ++id) Change(id, StrCat(id % 7));
  }
  void TearDown() override {
    steps_.reset();
    IndexesTest::TearDown();
  }
  static KeyRange SecondHalf() { return {KeyOf("b"), std::nullopt}; }

  // Without a value, deletes the document.
  void Change(int64_t id, const std::string& value) { EXPECT_TRUE(Propose(ChangeOf(id, value)).ok()); }
  static v1::ShardEntry ChangeOf(int64_t id, const std::string& value) {
    const std::string k = id % 2 == 0 ? "a" : "b";
    v1::ShardEntry entry;
    entry.mutable_write()->set_collection_id(kCollection.value());
    entry.mutable_write()->set_copy_id(kCopy.value());
    entry.mutable_write()->set_token(kToken.value());
    v1::Change& change = *entry.mutable_write()->add_changes();
    change.set_shard_key(KeyOf(k));
    change.set_id(IdOf(id));
    change.set_deleted(value.empty());
    if (!value.empty())
      change.set_document(Json(StrCat(R"({"_id": )", id, R"(, "k": ")", k, R"(", "n": )", value, "}")));
    return entry;
  }
  void Define(const std::vector<v1::Index>& indexes) {
    v1::ShardEntry entry;
    entry.mutable_set_indexes()->set_copy_id(kCopy.value());
    entry.mutable_set_indexes()->set_schema_revision(++revision_);
    entry.mutable_set_indexes()->mutable_indexes()->Add(indexes.begin(), indexes.end());
    EXPECT_TRUE(Propose(entry).ok());
  }
  IndexesOfCopy State() { return *host_->applier().IndexesOf(kCopy); }
  IndexStepOptions Options() {
    IndexStepOptions options = small_ranges_;
    options.sort.await_files = [this](CopyId copy) { return host_->applier().pending_segments().Await(copy); };
    return options;
  }
  std::optional<v1::ShardEntry> Work(bool may_sort = true) {
    if (!steps_) steps_.emplace(&host_->store(), kCopy, Options());
    const auto entry = steps_->Next(*host_->applier().View(), State(), may_sort, [](size_t) { return true; });
    if (expects_new_sort_ && absl::IsAborted(entry.status())) {
      expects_new_sort_ = false;
      return std::nullopt;
    }
    EXPECT_TRUE(entry.ok()) << entry.status();
    return entry.value_or(std::nullopt);
  }
  // Logs the next entry.
  v1::ShardEntry Advance(bool may_sort = true) {
    std::optional<v1::ShardEntry> entry;
    while (!entry && !HasFailure()) entry = Work(may_sort);
    if (entry) Propose(*entry);
    return entry.value_or(v1::ShardEntry());
  }
  void Finish() {
    while (!State().Settled() && !HasFailure()) Advance();
  }
  bool HasKeys(uint32_t prefix) {
    return (*host_->store().View(kCopy))->IndexEntries(kCopy, prefix, KeyRange())->Valid();
  }
  void ExpectComplete() {
    for (const CopyIndex& index : State().indexes) {
      EXPECT_EQ(index.record.state(), v1::CopyIndex::COMPLETE) << index.record.problem();
      EXPECT_FALSE(HasKeys(index.changed_prefix()) || HasKeys(index.present_prefix()) || HasKeys(index.id()));
    }
    CheckEntries();
    EXPECT_EQ(CompareIndexes(host_->core(), {}, **host_->store().View(kCopy), kCopy, KeyRange()).value(), "");
  }

  // Logs the first file of the build with sound checksums, but with other entries. They have values, shard key and id.
  using Entries = std::vector<std::array<std::string, 3>>;
  void PlantInFirstFile(const std::function<void(Entries*)>& plant) {
    Define({by_n_});
    Advance();
    std::optional<v1::ShardEntry> entry;
    while (!entry && !HasFailure()) entry = Work();
    v1::IndexBuildStep& step = *entry->mutable_index_build_step();
    const CopyIndex index = State().indexes[0];
    Entries entries;
    for (auto cursor = (*host_->store().View(kCopy))->Documents(kCopy, KeyRange()); cursor->Valid(); cursor->Next()) {
      const std::string values = index.key->EntriesOf(cursor->document())->values[0];
      if (EntryPlace{values, cursor->shard_key(), cursor->id()} <= EntryAt(step.last()))
        entries.push_back({values, std::string(cursor->shard_key()), std::string(cursor->id())});
    }
    std::ranges::sort(entries);
    plant(&entries);
    std::ranges::sort(entries);
    const auto file = host_->store().NewSegment(kCopy, StrCat("b", step.build())).value();
    for (const auto& [values, key, id] : entries)
      ASSERT_TRUE(file->AddIndexEntry(index.prefix(), values, key, id).ok());
    storage::ToProto(file->Finish().value().files[0], step.mutable_files(0));
    ASSERT_EQ(Propose(*entry).outcome, Outcome::kApplied);
  }
  std::string ProblemAtTheEnd() {
    Finish();
    EXPECT_FALSE(expects_new_sort_);
    return State().indexes[0].record.problem();
  }

  bool expects_new_sort_ = false;
  const v1::Index by_n_ = Definition(1, R"({"n": 1})");
  std::atomic<uint64_t> free_bytes_ = 1 << 29;
  std::optional<IndexSteps> steps_;
};

TEST_F(IndexBuildTest, ThreadsSortThePiecesOfACopyAndShareTheirFindings) {
  ASSERT_TRUE(host_->store().MakeDurable().ok());
  for (const int64_t first : {100, 200}) {
    for (int64_t id = first; id < first + 50; ++id) {
      v1::ShardEntry entry = ChangeOf(id, id == 249 ? "[1, 2]" : StrCat(id % 11));
      entry.mutable_write()->mutable_changes(0)->set_shard_key(KeyOf(StrCat("k", id)));
      ASSERT_TRUE(Propose(entry).ok());
    }
    ASSERT_TRUE(host_->store().MakeDurable().ok());
  }
  ASSERT_FALSE(host_->store().CutKeys(kCopy, KeyRange(), 4, 1)->empty());
  Executor helpers("helpers", 3);
  IndexStepOptions options = Options();
  options.sort.helpers = &helpers;
  options.sort.threads = 4;
  options.sort.least_piece_bytes = 1;
  steps_.emplace(&host_->store(), kCopy, options);
  Define({by_n_, Definition(2, R"({"_id": -1})")});
  int most_files = 0;
  for (int64_t id = 0; !State().Settled() && !HasFailure(); ++id) {
    most_files = std::max(most_files, Advance().index_build_step().files_size());
    Change(id % 30, StrCat(id));
  }
  steps_.reset();
  EXPECT_EQ(most_files, 3);
  ExpectComplete();
}

TEST_F(IndexBuildTest, EndsRightAfterWritesPowerCutsAndLostOrLateSteps) {
  std::mt19937 random(5);
  std::vector<v1::ShardEntry> logged;
  for (uint32_t id = 1; id < 9; id += 2) {
    Define({Definition(id, R"({"n": -1})"), Definition(id + 1, R"({"_id": 1, "n": 1})", /*unique=*/true)});
    while (!State().Settled() && !HasFailure()) {
      const std::optional<v1::ShardEntry> entry = Work();
      const std::string values[] = {"", StrCat(random() % 3), StrCat("[", random() % 3, ", ", random() % 3, "]")};
      if (random() % 2 == 0) Change(static_cast<int64_t>(random() % 36), values[random() % 3]);
      if (!entry || random() % 5 == 0) continue;
      EXPECT_EQ(Propose(logged.emplace_back(*entry)).outcome, Outcome::kApplied);
      EXPECT_EQ(Propose(logged[random() % logged.size()]).outcome, Outcome::kAlready);
      if (random() % 20 != 0) continue;
      steps_.reset();
      faults_->PowerCut(random());
      host_.reset();
      ASSERT_TRUE(faults_->Restore().ok());
      ASSERT_NO_FATAL_FAILURE(Open());
    }
    ExpectComplete();
  }
}

TEST_F(IndexBuildTest, TheProofPassesAFileWithTheRightEntries) {
  PlantInFirstFile([](Entries*) {});
  EXPECT_EQ(ProblemAtTheEnd(), "");
}

TEST_F(IndexBuildTest, TheProofFindsAWrongEntry) {
  PlantInFirstFile([](Entries* entries) { entries->front()[2] = IdOf(-1); });
  expects_new_sort_ = true;
  EXPECT_THAT(ProblemAtTheEnd(), HasSubstr("have a wrong entry"));
}

TEST_F(IndexBuildTest, TheProofFindsAMissingEntry) {
  PlantInFirstFile([](Entries* entries) { entries->pop_back(); });
  expects_new_sort_ = true;
  EXPECT_THAT(ProblemAtTheEnd(), HasSubstr("lack an entry"));
}

TEST_F(IndexBuildTest, ANewLeaderProvesTheFilesOfTheOldOne) {
  PlantInFirstFile([](Entries* entries) { entries->push_back({entries->front()[0], KeyOf("a"), IdOf(1000)}); });
  steps_.reset();
  EXPECT_THAT(ProblemAtTheEnd(), HasSubstr("have a wrong entry for document 1000"));
}

TEST_F(IndexBuildTest, TakesOverABuildOfAnOlderVersion) {
  Define({by_n_});
  EXPECT_TRUE(Advance(/*may_sort=*/false).has_index_range());
  EXPECT_TRUE(HasKeys(1));
  EXPECT_TRUE(Advance().has_begin_index_build());
  Finish();
  ExpectComplete();
}

// A later version must find them there.
TEST_F(IndexBuildTest, KeepsSideRecordsUnderFixedPrefixesAndRemovesThemWithTheIndex) {
  Define({by_n_});
  Advance();
  const Position build(State().indexes[0].record.build());
  Change(2, "");
  EXPECT_TRUE(HasKeys(0x80000001) && !HasKeys(0x80000002));
  Change(100, "1");
  EXPECT_TRUE(HasKeys(0x80000002) && !HasKeys(0x80000000));
  EXPECT_EQ(Advance().index_build_step().files_size(), 1);
  EXPECT_FALSE(NeedsNoMoreFiles(*host_->store().View(), kCopy, build).value());
  Define({});
  ASSERT_TRUE(host_->applier().pending_segments().Await(kCopy).ok());
  EXPECT_FALSE(HasKeys(0x80000000) || HasKeys(0x80000001) || HasKeys(0x80000002));
  EXPECT_TRUE(NeedsNoMoreFiles(*host_->store().View(), kCopy, build).value());
  EXPECT_FALSE(NeedsNoMoreFiles(*host_->store().View(), kCopy, Position(9999)).value()) << "this replica may lag";
}

TEST_F(IndexBuildTest, SharesOnePassWithAnIndexThatComesSoonAfter) {
  Define({by_n_});
  Advance();
  ASSERT_FALSE(Work());
  Define({by_n_, Definition(2, R"({"k": 1})")});
  Advance();
  ASSERT_FALSE(Work());
  for (double progress = 0; State().Has(v1::CopyIndex::SORTING);) {
    ASSERT_GE(steps_->Progress().value_or(-1), progress);
    progress = *steps_->Progress();
    if (const auto entry = Work()) Propose(*entry);
  }
  Finish();
  ExpectComplete();
}

TEST_F(IndexBuildTest, CountsTheProofInItsProgress) {
  Define({by_n_});
  Advance();
  double after_last_file = 0;
  while (State().Has(v1::CopyIndex::SORTING)) {
    const auto entry = Work();
    if (entry && entry->index_build_step().files_size() > 0) after_last_file = steps_->Progress().value_or(0);
    if (entry) Propose(*entry);
  }
  EXPECT_GT(after_last_file, 0.5);
  EXPECT_LT(after_last_file, 0.9);
}

TEST_F(IndexBuildTest, T62_KeepsNoEntryOfAChunkThatLeftDuringTheBuild) {
  Define({by_n_});
  Advance();
  Advance();
  v1::ShardEntry drop;
  *drop.mutable_drop_copy() = Drop(kCopy, MoveRef());
  *drop.mutable_drop_copy()->mutable_range() = ToProto(SecondHalf());
  ASSERT_EQ(Propose(drop).outcome, Outcome::kApplied);
  const auto is_idle = [&] { return host_->store().Statistics().pending_drops == 0; };
  ASSERT_TRUE(testing::Await(is_idle));
  Finish();
  ASSERT_TRUE(testing::Await(is_idle));
  EXPECT_FALSE((*host_->store().View(kCopy))->Documents(kCopy, SecondHalf())->Valid());
  ExpectComplete();
}

TEST_F(IndexBuildTest, FailsOnlyTheIndexesThatDocumentsDoNotFit) {
  Change(7, R"({"p": [1], "q": [2]})");
  Define({Definition(1, R"({"n.p": 1, "n.q": 1})"), Definition(2, R"({"k": 1})", /*unique=*/true),
          Definition(3, R"({"n": 1})")});
  Finish();
  EXPECT_THAT(State().indexes[0].record.problem(), HasSubstr("document 7: the fields"));
  EXPECT_THAT(State().indexes[1].record.problem(), HasSubstr("two documents have the same value"));
  EXPECT_TRUE(State().indexes[2].Is(v1::CopyIndex::COMPLETE));
  CheckEntries();
}

TEST_F(IndexBuildTest, GivesUpBeforeTheDiskIsTooFullForWrites) {
  Define({by_n_});
  Advance();
  Advance();
  free_bytes_ = host_->store().Disk()->reserve_bytes * 6 / 5;
  Finish();
  EXPECT_THAT(State().indexes[0].record.problem(), HasSubstr("is too full"));
  EXPECT_FALSE(host_->store().Disk()->IsFull() || HasKeys(0x80000000));
}

TEST_F(IndexBuildTest, FailsWhenTheOtherReplicasHaveNoRoom) {
  builder_ = std::make_unique<IndexBuilder>(&host_->core(), small_ranges_, [](CopyId, auto files, const auto&) {
    return files.empty() ? absl::OkStatus() : absl::ResourceExhaustedError("full disks");
  });
  EXPECT_EQ(Set({by_n_}).indexes(0).problem(), "full disks");
}

TEST_F(IndexBuildTest, KeepsAUniqueIndexThatHasOvertakenAnUnfitWrite) {
  Define({Definition(1, R"({"_id": 1, "n.p": 1, "n.q": 1})", /*unique=*/true)});
  Finish();
  const auto written =
      host_->proposer().ProposeAndWait(ChangeOf(7, R"({"p": [1], "q": [2]})"), std::chrono::seconds(10));
  EXPECT_THAT(written.status().ToString(), HasSubstr("two arrays"));
  ExpectComplete();
}

TEST_F(IndexBuildTest, IndexesATinyCopyWithOneEntry) {
  IndexBuilder builder(&host_->core());
  v1::SetIndexesStep step;
  step.mutable_entry()->set_copy_id(kCopy.value());
  *step.mutable_entry()->add_indexes() = Definition(1, R"({"_id": -1})", /*unique=*/true);
  const Position before = host_->store().AppliedPosition();
  EXPECT_EQ(builder.Set(step).value().indexes(0).state(), v1::CopyIndex::COMPLETE);
  EXPECT_EQ(host_->store().AppliedPosition().value(), before.value() + 1);
  CheckEntries();
}

}  // namespace
}  // namespace terrane::shard
