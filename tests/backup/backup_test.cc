// The parts of backup and restore that need no cluster. tests/production has the rest.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "backup/backup_archive.h"
#include "backup/backup_archive_writer.h"
#include "backup/backup_pieces.h"
#include "backup/backup_prune.h"
#include "backup/restore_catalog.h"
#include "backup/restore_documents.h"
#include "backup/restore_layout.h"
#include "common/base/crc32c.h"
#include "common/base/strings.h"
#include "document/builder.h"
#include "support/fake_client.h"

namespace terrane::tools {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// Chunks between these borders. "" at the end is +infinity.
void AddSavedChunks(uint32_t collection, const std::vector<std::string>& borders, v1::Catalog* catalog) {
  for (size_t i = 1; i < borders.size(); ++i) {
    v1::Chunk& chunk = *catalog->add_chunks();
    chunk.set_collection_id(collection);
    chunk.set_shard("s1");
    chunk.mutable_range()->set_min(borders[i - 1]);
    chunk.mutable_range()->set_max(borders[i]);
    chunk.mutable_range()->set_unbounded(borders[i].empty());
  }
}

v1::Catalog CatalogWithBorders(const std::vector<std::string>& borders) {
  v1::Catalog catalog;
  catalog.add_collections()->set_id(1);
  AddSavedChunks(1, borders, &catalog);
  return catalog;
}

v1::BackupManifest PieceWithBorders(const std::vector<std::string>& borders, uint32_t collection = 1) {
  v1::BackupManifest piece;
  AddSavedChunks(collection, borders, piece.mutable_catalog());
  for (size_t i = 1; i < borders.size(); ++i) piece.add_digests();
  return piece;
}

template <typename Chunks>
std::vector<std::string> RangeTexts(const Chunks& chunks) {
  std::vector<std::string> texts;
  texts.reserve(static_cast<size_t>(chunks.size()));
  for (const v1::Chunk& chunk : chunks) texts.push_back(chunk.range().min() + "-" + chunk.range().max());
  return texts;
}

TEST(BackupPiecesTest, KeepsPiecesWhoseChunksWereSplitOrMerged) {
  std::vector pieces = {PieceWithBorders({"", "d"}), PieceWithBorders({"d", "e"}), PieceWithBorders({"e", "f"})};
  EXPECT_THAT(RangeTexts(ChunksToRead(CatalogWithBorders({"", "b", "d", "f", ""}), &pieces)), ElementsAre("f-"));
  EXPECT_EQ(pieces.size(), 3);
}

TEST(BackupPiecesTest, ReadsAWholePieceAgainWhenOneOfItsChunksWasMergedWithAMissingOne) {
  std::vector pieces = {PieceWithBorders({"", "a"}), PieceWithBorders({"a", "b", "c"})};
  EXPECT_THAT(RangeTexts(ChunksToRead(CatalogWithBorders({"", "a", "b", ""}), &pieces)), ElementsAre("a-b", "b-"));
  EXPECT_EQ(pieces.size(), 1);
}

TEST(BackupPiecesTest, ReadsAChunkWithAHoleAgain) {
  std::vector pieces = {PieceWithBorders({"", "a"}), PieceWithBorders({"b", ""})};
  EXPECT_THAT(RangeTexts(ChunksToRead(CatalogWithBorders({"", ""}), &pieces)), ElementsAre("-"));
  EXPECT_THAT(pieces, IsEmpty());
}

TEST(BackupPiecesTest, JoinsEachKeyOnceAndLeavesOutDroppedCollections) {
  std::vector pieces = {PieceWithBorders({"a", "b"}), PieceWithBorders({"", ""}, 2), PieceWithBorders({"a", ""}),
                        PieceWithBorders({"", "a"})};
  const v1::Catalog catalog = CatalogWithBorders({"", "a", ""});
  EXPECT_THAT(ChunksToRead(catalog, &pieces), IsEmpty());
  const v1::BackupManifest joined = JoinPieces(catalog, pieces);
  EXPECT_THAT(RangeTexts(joined.catalog().chunks()), ElementsAre("-a", "a-"));
  EXPECT_THAT(joined.catalog().shards(), ElementsAre("s1"));
}

v1::ArchivedCatalog CatalogWithNames(const std::map<uint32_t, std::string>& names) {
  v1::ArchivedCatalog saved;
  for (const auto& [id, name] : names) {
    v1::Collection& collection = *saved.mutable_catalog()->add_collections();
    collection.set_id(id);
    collection.set_name(name);
  }
  return saved;
}

v1::ArchivedChange SavedChange(v1::ArchivedChange::Kind kind, uint32_t id, const char* name, const char* to = "") {
  v1::ArchivedChange change;
  change.set_kind(kind);
  change.set_collection_id(id);
  change.set_collection(name);
  change.set_renamed_to(to);
  change.set_key(document::Builder().Append("_id", 1).Finish());
  return change;
}

std::vector<std::string> NamesAfter(const std::map<uint32_t, std::string>& before,
                                    const std::vector<v1::ArchivedChange>& changes) {
  CatalogAtMoment catalog(CatalogWithNames(before));
  for (const v1::ArchivedChange& change : changes) catalog.Apply(change);
  std::vector<std::string> warnings, names;
  const v1::ArchivedCatalog result = catalog.Finish({}, &warnings);
  for (const v1::Collection& collection : result.catalog().collections())
    names.push_back(StrCat(collection.id(), " ", collection.name()));
  return names;
}

TEST(CatalogAtMomentTest, GivesTheSameNamesWhetherOrNotTheCatalogHasSeenTheChanges) {
  const std::vector changes = {SavedChange(v1::ArchivedChange::INSERT, 2, "a.x"),
                               SavedChange(v1::ArchivedChange::DROP, 2, "a.x"),
                               SavedChange(v1::ArchivedChange::RENAME, 1, "a.y", "a.x")};
  EXPECT_THAT(NamesAfter({{1, "a.y"}, {2, "a.x"}}, changes), ElementsAre("1 a.x"));
  EXPECT_THAT(NamesAfter({{1, "a.x"}, {3, "a.y"}}, changes), ElementsAre("1 a.x", "3 a.y"));
}

TEST(CatalogAtMomentTest, ForgetsACollectionThatHasPassedItsNameOnWithoutAChange) {
  EXPECT_THAT(NamesAfter({{1, "a.x"}}, {SavedChange(v1::ArchivedChange::INSERT, 2, "a.x")}), ElementsAre("2 a.x"));
  EXPECT_THAT(NamesAfter({{1, "a.x"}}, {SavedChange(v1::ArchivedChange::DROP, 2, "a.x")}), IsEmpty());
  EXPECT_THAT(NamesAfter({{2, "a.x"}}, {SavedChange(v1::ArchivedChange::DELETE, 1, "a.x")}), ElementsAre("2 a.x"));
}

TEST(CatalogAtMomentTest, LeavesOutATtlIndexThatMayHaveBeenDropped) {
  v1::ArchivedCatalog before = CatalogWithNames({{1, "a.x"}});
  for (const uint32_t id : {1U, 2U, 3U}) {
    v1::Index& index = *before.mutable_catalog()->mutable_collections(0)->add_indexes();
    index.set_id(id);
    index.set_name(StrCat("index", id));
    index.set_state(v1::Index::READY);
    if (id != 3) index.set_expire_after_seconds(60);
  }
  v1::ArchivedCatalog next = before;
  next.mutable_catalog()->mutable_collections(0)->mutable_indexes()->DeleteSubrange(1, 2);
  std::vector<std::string> warnings;
  const v1::Collection restored = CatalogAtMoment(before).Finish({next}, &warnings).catalog().collections(0);
  EXPECT_THAT(warnings, ElementsAre(HasSubstr("TTL index index2")));
  ASSERT_EQ(restored.indexes_size(), 2);
  EXPECT_EQ(restored.indexes(0).state(), v1::Index::READY);
  EXPECT_EQ(restored.indexes(1).state(), v1::Index::BUILDING) << "it may fail";
}

// Five chunks on s1, of a cluster with s1 and s2. The last one is pinned, and s2 has the tag of the first two.
std::vector<std::string> ShardsOfRestoredChunks(const std::vector<std::string>& names, const std::string& tagged = "") {
  RestoreLayout::TagsOfShards shards;
  for (const std::string& name : names) shards.try_emplace(name);
  if (!tagged.empty()) shards[tagged].insert("eu");
  v1::ArchivedCatalog saved;
  v1::Catalog& catalog = *saved.mutable_catalog() = CatalogWithBorders({"", "a", "b", "c", "d", ""});
  catalog.add_shards("s1");
  catalog.add_shards("s2");
  catalog.mutable_chunks(4)->set_pinned(true);
  (*saved.mutable_tags())["s2"].add_tags("eu");
  v1::Zone& zone = *catalog.mutable_collections(0)->add_zones();
  zone.set_name("eu");
  zone.mutable_range()->set_max("b");
  RestoreLayout layout(saved, shards);
  if (!layout.status().ok()) return {"refused"};
  std::vector<std::string> placed;
  for (const v1::Chunk& chunk : catalog.chunks()) placed.push_back(layout.Place(catalog.collections(0), chunk));
  return placed;
}

TEST(RestoreLayoutTest, KeepsChunksTogetherWhenOnlyNamesDiffer) {
  EXPECT_THAT(ShardsOfRestoredChunks({"s2", "x"}), ElementsAre("x", "x", "x", "x", "x"));
}

TEST(RestoreLayoutTest, SpreadsChunksWithinZonesAndPinsWhenTheNumberOfShardsDiffers) {
  EXPECT_THAT(ShardsOfRestoredChunks({"s1", "s2", "s3"}), ElementsAre("s2", "s2", "s1", "s2", "s1"));
  EXPECT_THAT(ShardsOfRestoredChunks({"x", "y", "z"}, "z"), ElementsAre("z", "z", "x", "y", "z"));
}

TEST(RestoreLayoutTest, FollowsTagsBeforeNamesAndGuessesNoZone) {
  EXPECT_THAT(ShardsOfRestoredChunks({"s1", "s2", "s3"}, "s3"), ElementsAre("s3", "s3", "s1", "s2", "s1"));
  EXPECT_THAT(ShardsOfRestoredChunks({"x", "y"}, "x"), ElementsAre("y", "y", "y", "y", "y"));
  EXPECT_THAT(ShardsOfRestoredChunks({"x", "y"}), ElementsAre("refused"));
  EXPECT_THAT(ShardsOfRestoredChunks({"x"}), ElementsAre("x", "x", "x", "x", "x"));
}

// Has no locks, like S3.
class BackupStoreInMemory final : public BackupStore {
 public:
  std::string PathOf(std::string_view name) const override { return std::string(name); }
  absl::StatusOr<std::string> Read(const std::string& name, size_t offset, size_t most) const override {
    if (!files_.contains(name)) return absl::NotFoundError(name);
    return files_.at(name).substr(offset, most);
  }
  absl::StatusOr<bool> IsEmpty() const override { return files_.empty(); }
  absl::StatusOr<Sizes> List(const std::string& folder) const override {
    Sizes names;
    for (const auto& [name, content] : files_) {
      if (name.starts_with(folder)) names[name] = std::ssize(content);
    }
    return names;
  }
  v1::ArchivePlace Describe() const override { return {}; }
  absl::Status BeginWriting() override { return absl::OkStatus(); }
  absl::Status Write(const std::string& name, std::string_view content) override {
    files_[name] = content;
    return absl::OkStatus();
  }
  absl::Status Remove(const std::string& name) override {
    files_.erase(name);
    return absl::OkStatus();
  }

 private:
  std::map<std::string, std::string> files_;
};

TEST(ArchiveWriterTest, RefusesWritesAfterAnotherCommandHasBegun) {
  BackupStoreInMemory store;
  ArchiveWriter first(&store, "cluster"), second(&store, "cluster"), foreign(&store, "other");
  ASSERT_TRUE(first.Begin().ok());
  EXPECT_TRUE(absl::IsFailedPrecondition(foreign.Begin()));
  EXPECT_TRUE(first.Write("file", "first").ok());
  ASSERT_TRUE(second.Begin().ok());
  EXPECT_TRUE(second.Write("file", "second").ok());
  EXPECT_TRUE(absl::IsFailedPrecondition(first.Write("file", "late")));
  EXPECT_TRUE(absl::IsFailedPrecondition(first.Change([](v1::BackupArchive&) {})));
  EXPECT_EQ(store.ReadAll("file").value(), "second");
}

TEST(BackupArchiveTest, RefusesAManifestThatWasChangedWithoutTheKey) {
  BackupStoreInMemory store;
  ASSERT_TRUE(UseSecret(store, "the secret").ok());
  ASSERT_TRUE(ArchiveWriter(&store, "cluster").Begin().ok());
  ASSERT_TRUE(ReadArchive(store).ok());
  v1::BackupArchive forged = PeekAtArchive(store).value();
  forged.add_bases()->set_until_time(1);
  forged.set_crc32c(ChecksumOfMessage(forged));
  ASSERT_TRUE(store.Write(kManifestName, ManifestJson(forged).value()).ok());
  EXPECT_TRUE(PeekAtArchive(store).ok());
  EXPECT_TRUE(absl::IsDataLoss(ReadArchive(store).status()));
}

TEST(SealTest, RefusesEachChangedByteAndEachCut) {
  const std::string content(500, 'x');
  for (const archive::Seal& seal : {archive::Seal(), archive::Seal::Create("the secret").value()}) {
    const std::string stored = seal.Close("name", content).value();
    EXPECT_LT(stored.size(), content.size() / 5);
    EXPECT_EQ(seal.Open("name", stored).value(), content);
    EXPECT_EQ(seal.Open("other", stored).ok(), !seal.encrypts());
    for (size_t place = 0; place < stored.size(); ++place) {
      std::string changed = stored;
      changed[place] ^= 1;
      EXPECT_TRUE(absl::IsDataLoss(seal.Check("name", changed))) << place;
      EXPECT_TRUE(absl::IsDataLoss(seal.Check("name", stored.substr(0, place)))) << place;
      // An attacker can correct the checksum too. It is the last 4 bytes of a trailer of 12.
      if (!seal.encrypts() || place >= stored.size() - 12) continue;
      const uint32_t crc = Crc32c(std::string_view(changed).substr(0, changed.size() - 12));
      changed.replace(changed.size() - sizeof crc, sizeof crc, reinterpret_cast<const char*>(&crc), sizeof crc);
      EXPECT_THAT(std::string(seal.Check("name", changed).message()), testing::HasSubstr("it was changed")) << place;
    }
  }
}

v1::BackupArchive ArchiveOfSpans(std::initializer_list<std::pair<int64_t, int64_t>> spans) {
  v1::BackupArchive archive;
  for (const auto& [from_ms, until_ms] : spans) {
    v1::ArchivedBase& base = *archive.add_bases();
    base.set_number(archive.bases_size());
    base.set_from_ms(from_ms);
    base.set_until_ms(until_ms);
  }
  return archive;
}

TEST(PruneTest, KeepsWhatTheLastMomentsNeed) {
  const v1::BackupArchive archive = ArchiveOfSpans({{10, 21}, {20, 30}, {50, 100}, {0, 200}});
  for (const auto& [keep_ms, outdated] : {std::pair(0, 2U), {69, 2U}, {70, 1U}, {80, 1U}, {81, 0U}})
    EXPECT_EQ(OutdatedBases(archive, std::chrono::milliseconds(keep_ms)).size(), outdated) << keep_ms;
}

TEST(PruneTest, AlsoRemovesWhatAnInterruptedCallHasLeft) {
  BackupStoreInMemory store;
  ArchiveWriter writer(&store, "cluster");
  ASSERT_TRUE(writer.Begin().ok());
  ASSERT_TRUE(writer
                  .Change([](v1::BackupArchive& archive) {
                    *archive.mutable_bases() = ArchiveOfSpans({{1, 2}, {3, 4}, {5, 6}}).bases();
                    archive.mutable_bases()->DeleteSubrange(0, 1);
                  })
                  .ok());
  for (const char* name : {"base-1/a", "base-2/a", "base-2/b", "base-2/c", "base-3/a"})
    ASSERT_TRUE(store.Write(name, "x").ok());
  EXPECT_EQ(DropOutdatedBases(writer, {}).value().size(), 1U);
  EXPECT_TRUE(RemoveFilesOfDroppedBases(writer).ok());
  EXPECT_EQ(store.List("base-").value(), (BackupStore::Sizes{{"base-3/a", 1}}));
  EXPECT_EQ(writer.Load().value().bases_size(), 1);
}

// Format 1 has one file for all documents of a collection on a shard.
TEST(RestoreDocumentsTest, InsertsDocumentsThatSpanTwoBlocksOfAFile) {
  std::string content;
  for (int id = 0; id < 7; ++id)
    content += document::Builder().Append("_id", id).Append("text", std::string(7'000'000, 'x')).Finish();
  BackupStoreInMemory store;
  ASSERT_TRUE(store.Write("file", content).ok());
  v1::BackupManifest::File file;
  file.set_name("file");
  file.set_bytes(static_cast<int64_t>(content.size()));
  file.set_crc32c(Crc32c(content));
  ASSERT_LT(BackupFileReader(&store, "", file).Next().value().size(), content.size());
  FakeClient client;
  const absl::Status status = InsertSavedDocuments(client, "a.x", {BackupFileReader(&store, "", file)},
                                                   /*in_order=*/false, {}, [](int64_t) { return absl::OkStatus(); });
  ASSERT_TRUE(status.ok()) << status;
  std::string inserted;
  for (const auto& [id, document] : client.documents()) inserted += document;
  EXPECT_TRUE(inserted == content);
}

TEST(BackupArchiveTest, RefusesASoundFileOfAnotherHistory) {
  BackupStoreInMemory store;
  v1::ArchivedBase base;
  const auto write = [&](uint32_t number, uint32_t previous, const char* collection) {
    v1::ArchivedChanges file;
    file.set_previous_crc32c(previous);
    *file.add_changes() = SavedChange(v1::ArchivedChange::DROP, 1, collection);
    return WriteArchiveFile(store, base, ArchiveFile::kChanges, number, file).value();
  };
  const auto read = [&] {
    return ReadArchivedChanges(store, base, UINT64_MAX, [](const v1::ArchivedChanges&) { return absl::OkStatus(); });
  };
  const uint32_t first = write(1, 0, "a.x");
  base.set_changes_crc32c(write(2, first, "a.y"));
  base.set_change_files(2);
  ASSERT_TRUE(read().ok());
  write(1, 0, "a.z");
  EXPECT_TRUE(absl::IsDataLoss(read()));
  write(1, 0, "a.x");
  write(2, first, "a.z");
  EXPECT_TRUE(absl::IsDataLoss(read()));
}

}  // namespace
}  // namespace terrane::tools
