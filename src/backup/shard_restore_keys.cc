#include "backup/shard_restore_keys.h"

#include <algorithm>
#include <map>
#include <span>
#include <tuple>
#include <utility>

#include "absl/hash/hash.h"
#include "backup/chunk_places.h"
#include "common/base/packed_records.h"
#include "common/base/units.h"

namespace terrane::tools {
namespace {

// All versions of a document fall into one partition, and one partition at a time is in memory.
constexpr int64_t kBytesOfAPartition = int64_t{512} << 20;
constexpr size_t kUnwrittenOfAllPartitions = size_t{512} << 20;
constexpr size_t kMostUnwrittenOfAPartition = size_t{16} << 20;

class Rekeyer {
 public:
  using Change = ScratchArchive::Change;

  Rekeyer(const BackupStore* store, const RestorePlan* plan, const v1::Collection* present,
          const std::vector<v1::Chunk>* chunks, ScratchArchive* scratch, const Tell* tell)
      : source_(store, plan->base->number()),
        plan_(*plan),
        present_(*present),
        chunks_(*chunks),
        scratch_(*scratch),
        tell_(*tell) {}

  absl::Status Run(const v1::Collection& saved) {
    TERRANE_ASSIGN_OR_RETURN(pattern_, document::ShardKeyPattern::Parse(present_.shard_key()));
    if (const auto chain = plan_.formers.find(saved.id()); chain != plan_.formers.end()) {
      for (const FormerCollection& former : chain->second)
        TERRANE_RETURN_IF_ERROR(AddStage(former.end.old_id(), former.end.old_key()));
    }
    TERRANE_RETURN_IF_ERROR(AddStage(saved.id(), saved.shard_key()));
    TERRANE_RETURN_IF_ERROR(Partition());
    for (ScratchArchive::Changes& partition : partitions_) {
      TERRANE_RETURN_IF_ERROR(tell_(StrCat("giving the documents of ", present_.name(), " their present keys")));
      TERRANE_RETURN_IF_ERROR(Reduce(partition));
      scratch_.Remove(&partition);
    }
    std::map<std::string, std::vector<v1::Chunk>> of_heirs;
    for (const v1::Chunk& chunk : chunks_) of_heirs[chunk.shard()].push_back(chunk);
    for (const auto& [heir, chunks] : of_heirs) {
      TERRANE_RETURN_IF_ERROR(tell_(StrCat("restoring ", present_.name(), " on ", heir)));
      TERRANE_RETURN_IF_ERROR(scratch_.Apply(loads_[heir], chunks, /*overwrites=*/false, WriterFor(present_)));
      scratch_.Remove(&loads_[heir]);
    }
    return absl::OkStatus();
  }

 private:
  absl::Status AddStage(uint32_t id, const std::string& key) {
    stage_of_[id] = stages_.size();
    TERRANE_ASSIGN_OR_RETURN(stages_.emplace_back(), document::ShardKeyPattern::Parse(key));
    return absl::OkStatus();
  }

  absl::Status Partition() {
    std::vector<const v1::ShardFile*> documents;
    std::vector<const v1::ShardFile*> changes;
    const auto is_needed = [this](const v1::ShardFile& file) {
      return std::ranges::any_of(file.collections(), [this](uint32_t id) { return stage_of_.contains(id); });
    };
    int64_t bytes = 0;
    for (const v1::ShardFile& file : plan_.copy.shard_files()) {
      if (is_needed(file)) bytes += documents.emplace_back(&file)->bytes();
    }
    for (const v1::ShardFile& file : plan_.change_files) {
      if (is_needed(file)) bytes += changes.emplace_back(&file)->bytes();
    }
    partitions_.resize(static_cast<size_t>(bytes / kBytesOfAPartition) + 1);
    int64_t read = 0;
    const auto tell = [&](const v1::ShardFile* file) {
      return tell_(
          StrCat("reading ", present_.name(), ": ", FormatBytes(read += file->bytes()), " of ", FormatBytes(bytes)));
    };
    for (const v1::ShardFile* const file : documents) {
      TERRANE_RETURN_IF_ERROR(PartitionDocuments(*file));
      TERRANE_RETURN_IF_ERROR(tell(file));
    }
    for (const v1::ShardFile* const file : changes) {
      TERRANE_ASSIGN_OR_RETURN(v1::ShardChangeFile content, source_.Changes(*file));
      for (Change& change : *content.mutable_changes()) {
        if (!stage_of_.contains(change.collection_id()) || change.time() > EndOfMoment(plan_.moment_ms)) continue;
        // A version outside the chunks counts like a deletion.
        if (!IsWanted(change.document())) change.clear_document();
        change.clear_difference();
        TERRANE_RETURN_IF_ERROR(Keep(change));
      }
      TERRANE_RETURN_IF_ERROR(tell(file));
    }
    return absl::OkStatus();
  }

  absl::Status PartitionDocuments(const v1::ShardFile& file) {
    TERRANE_ASSIGN_OR_RETURN(const std::string content, source_.Content(file));
    Change change;
    change.set_collection_id(file.collections(0));
    PackedRecord record;
    for (std::string_view rest = content; !rest.empty();) {
      if (!record.TakeFrom(&rest)) return DataLoss(file.name(), " is damaged: it ends within a document");
      if (!IsWanted(record.value)) continue;
      change.mutable_shard_key()->assign(record.shard_key);
      change.mutable_id()->assign(record.id);
      change.mutable_document()->assign(record.value);
      TERRANE_RETURN_IF_ERROR(Keep(change));
    }
    return absl::OkStatus();
  }

  // A version without a valid key was changed or deleted before the resharding.
  bool IsWanted(std::string_view document) const {
    if (document.empty()) return false;
    const absl::StatusOr<std::string> key = pattern_.EncodeWithNulls(document);
    return key.ok() && PlaceOfKey(chunks_, *key);
  }

  absl::Status Keep(const Change& change) {
    return scratch_.Add(change, &partitions_[absl::HashOf(change.id()) % partitions_.size()],
                        std::min(kUnwrittenOfAllPartitions / partitions_.size(), kMostUnwrittenOfAPartition));
  }

  absl::Status Reduce(ScratchArchive::Changes& partition) {
    std::vector<Change> all;
    TERRANE_RETURN_IF_ERROR(scratch_.Read(partition, [&all](const v1::ShardChangeFile& file) {
      all.insert(all.end(), file.changes().begin(), file.changes().end());
      return absl::OkStatus();
    }));
    std::ranges::sort(all, {}, [this](const Change& change) {
      return std::tuple(std::string_view(change.id()), stage_of_.at(change.collection_id()), change.time(),
                        change.order());
    });
    for (auto first = all.begin(); first != all.end();) {
      const auto end =
          std::find_if(first, all.end(), [first](const Change& change) { return change.id() != first->id(); });
      TERRANE_RETURN_IF_ERROR(Replay({std::exchange(first, end), end}));
    }
    return absl::OkStatus();
  }

  // `changes` are those of one `_id`. Under most keys, several documents can have it.
  absl::Status Replay(std::span<const Change> changes) {
    std::map<std::string, const std::string*> by_key;
    size_t stage = 0;
    for (const Change& change : changes) {
      if (const size_t now = stage_of_.at(change.collection_id()); std::exchange(stage, now) != now) {
        for (const auto& [key, document] : std::exchange(by_key, {})) {
          TERRANE_ASSIGN_OR_RETURN(const std::string new_key, stages_[stage].EncodeWithNulls(*document));
          by_key[new_key] = document;
        }
      }
      by_key[change.shard_key()] = &change.document();
      if (change.document().empty()) by_key.erase(change.shard_key());
    }
    for (const auto& [key, document] : by_key) {
      Change load;
      load.set_collection_id(present_.id());
      load.set_document(*document);
      TERRANE_RETURN_IF_ERROR(AddressChange(pattern_, *document, &load));
      TERRANE_RETURN_IF_ERROR(scratch_.Add(load, &loads_[chunks_[*PlaceOfKey(chunks_, load.shard_key())].shard()]));
    }
    return absl::OkStatus();
  }

  archive::StoredShardFiles source_;
  const RestorePlan& plan_;
  const v1::Collection& present_;
  const std::vector<v1::Chunk>& chunks_;
  ScratchArchive& scratch_;
  const Tell& tell_;
  document::ShardKeyPattern pattern_;
  std::vector<document::ShardKeyPattern> stages_;  // the keys that the collection has had up to the moment
  std::map<uint32_t, size_t> stage_of_;            // by its id then
  std::vector<ScratchArchive::Changes> partitions_;
  std::map<std::string, ScratchArchive::Changes> loads_;  // by heir
};

}  // namespace

absl::Status LoadWithNewKeys(const BackupStore& store, const RestorePlan& plan, const v1::Collection& saved,
                             const v1::Collection& present, const std::vector<v1::Chunk>& chunks,
                             ScratchArchive& scratch, const Tell& tell) {
  return Rekeyer(&store, &plan, &present, &chunks, &scratch, &tell).Run(saved);
}

}  // namespace terrane::tools
