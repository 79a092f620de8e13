#include "backup/shard_restore.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "backup/chunk_places.h"
#include "backup/restore_by_shards.h"
#include "backup/scratch_archive.h"
#include "backup/shard_restore_keys.h"

namespace terrane::tools {
namespace {

uint32_t IdBeforeReshardings(const v1::Collection& collection) {
  return collection.first_id() != 0 ? collection.first_id() : collection.id();
}

class ShardRestorer {
 public:
  ShardRestorer(client::Client* client, const BackupStore* store, ShardJobs* jobs, const RestorePlan* plan,
                const ClosedChunks* closed, ScratchArchive* scratch, const client::CallOptions* call, const Tell* tell)
      : client_(*client),
        store_(*store),
        jobs_(*jobs),
        plan_(*plan),
        closed_(*closed),
        scratch_(*scratch),
        call_(*call),
        tell_(*tell) {}

  // Returns warnings.
  absl::StatusOr<std::vector<std::string>> Run() {
    std::map<uint32_t, const v1::Collection*> saved;
    for (const v1::Collection& collection : plan_.catalog.catalog().collections())
      saved[IdBeforeReshardings(collection)] = &collection;
    std::map<uint64_t, Load> by_shards;  // by writer
    for (const auto& [id, lost] : closed_.In(v1::LostChunk::LOADING)) {
      const v1::Collection& present = closed_.CollectionOf(id);
      std::vector<v1::Chunk> chunks;
      for (const ClosedChunk& one : lost) ids_[chunks.emplace_back(ChunkOnHeir(one)).copy_id()] = one.lost().id();
      TERRANE_RETURN_IF_ERROR(Annotate(Empty(present, chunks), present.name()));
      // The collection may be younger than the moment, or have the entries of a global index.
      const auto found = saved.find(IdBeforeReshardings(present));
      if (found != saved.end() && found->second->id() == id && !plan_.formers.contains(id)) {
        std::ranges::copy(chunks, std::back_inserter(by_shards[WriterFor(present)].chunks));
        continue;
      }
      if (found != saved.end()) {
        TERRANE_RETURN_IF_ERROR(
            Annotate(LoadWithNewKeys(store_, plan_, *found->second, present, chunks, scratch_, tell_), present.name()));
      } else if (present.entries_of() == 0 && !present.options().has_view_on()) {
        WarnOfYounger(present.name());
      }
      const bool begins_empty = found == saved.end() && !present.options().has_view_on();
      TERRANE_RETURN_IF_ERROR(Advance(chunks, begins_empty ? 0 : plan_.moment_ms));
    }
    for (auto& [writer, load] : by_shards) {
      client::CallOptions call = call_;
      call.writer = writer;
      load.loaded = [this](const std::vector<v1::Chunk>& chunks) { return Advance(chunks, plan_.moment_ms); };
      TERRANE_RETURN_IF_ERROR(LoadByShards(client_, jobs_, plan_, load, call, tell_));
    }
    return std::move(warnings_);
  }

 private:
  // An earlier command may have left documents of another moment. Those of a capped collection do not tell their keys, but a
  // later moment only adds to them.
  absl::Status Empty(const v1::Collection& collection, const std::vector<v1::Chunk>& chunks) {
    TERRANE_ASSIGN_OR_RETURN(const auto pattern, document::ShardKeyPattern::Parse(collection.shard_key()));
    if (pattern.by_insertion()) return absl::OkStatus();
    std::map<size_t, ScratchArchive::Changes> deletes;
    ScratchArchive::Change change;
    change.set_collection_id(collection.id());
    TERRANE_RETURN_IF_ERROR(jobs_.Repeat([&](bool*) {
      return ReadDocumentsOfChunks(client_, chunks, nullptr, call_, [&](size_t place, std::string_view document) {
        TERRANE_RETURN_IF_ERROR(AddressChange(pattern, document, &change));
        return scratch_.Add(change, &deletes[place]);
      });
    }));
    for (auto& [place, changes] : deletes) {
      TERRANE_RETURN_IF_ERROR(scratch_.Apply(changes, {chunks[place]}, /*overwrites=*/true, WriterFor(collection)));
      scratch_.Remove(&changes);
    }
    return absl::OkStatus();
  }

  void WarnOfYounger(const std::string& name) {
    std::string& text = warnings_.emplace_back(name + " is younger than the backup, so its lost chunks are empty");
    if (!std::ranges::contains(plan_.catalog.catalog().collections(), name, &v1::Collection::name)) return;
    StrAppend(&text, ". The backup has the collection that it has replaced: terrane restore FOLDER --only ", name,
              " --as ", name, "_old --to ", MomentText(plan_.moment_ms));
  }

  absl::Status Advance(const std::vector<v1::Chunk>& chunks, int64_t complete_ms) const {
    v1::LossChange::Advance advance;
    advance.set_from(v1::LostChunk::LOADING);
    advance.set_complete_ms(complete_ms);
    for (const v1::Chunk& chunk : chunks) advance.add_ids(ids_.at(chunk.copy_id()));
    return closed_.Advance(std::move(advance));
  }

  client::Client& client_;
  const BackupStore& store_;
  ShardJobs& jobs_;
  const RestorePlan& plan_;
  const ClosedChunks& closed_;
  ScratchArchive& scratch_;
  const client::CallOptions& call_;
  const Tell& tell_;
  std::vector<std::string> warnings_;
  std::map<uint32_t, uint64_t> ids_;  // of the lost chunks, by the copies of their heirs
};

}  // namespace

absl::StatusOr<int64_t> CheckBackupForShard(const BackupStore& store, const std::string& cluster) {
  TERRANE_ASSIGN_OR_RETURN(const v1::BackupArchive archive, ReadArchive(store));
  const auto last = std::find_if(archive.bases().rbegin(), archive.bases().rend(),
                                 [](const v1::ArchivedBase& base) { return base.from_ms() != 0; });
  if (archive.format() != kSingleCopyFormat && last == archive.bases().rend())
    return FailedPrecondition(store.PathOf(""), " holds no finished backup");
  if (archive.format() == kSingleCopyFormat || !IsWrittenByShards(*last)) {
    return FailedPrecondition(
        "version 0.1 has made this backup, and it has no files by shard key. Give up the chunks with ",
        "terrane shard remove, and bring collections back with terrane restore --only");
  }
  if (archive.cluster() != cluster)
    return FailedPrecondition(store.PathOf(""), " is a backup of cluster ", archive.cluster(), ", and this is ",
                              cluster);
  return last->until_ms();
}

absl::StatusOr<std::vector<std::string>> LoadClosedChunks(client::Client& client, BackupStore& store,
                                                          ClosedChunks& closed, const JobWishes& wishes,
                                                          const client::CallOptions& call, const Tell& tell) {
  TERRANE_ASSIGN_OR_RETURN(const v1::BackupArchive archive, ReadArchive(store));
  ShardJobs jobs(&client, &store, archive.writer(), wishes, call);
  std::set<std::string> heirs;  // other shards may be dead too
  for (const ClosedChunk& one : closed.chosen()) heirs.insert(one.lost().heir());
  // Only a part of the documents is needed, and the load checks those files as it reads them.
  const CheckFiles check = [&](uint32_t base, v1::CheckFilesRequest request, const auto& checked) {
    request.clear_document_files();
    return jobs.Check({heirs.begin(), heirs.end()}, base, std::move(request), checked);
  };
  const Announce ignore = [](const v1::Catalog&) { return absl::OkStatus(); };
  TERRANE_ASSIGN_OR_RETURN(const RestorePlan plan, PlanRestore(store, std::nullopt, "", {}, check, ignore, tell));
  const auto is_missing = [](const ClosedChunk& one) {
    return one.lost().stage() == v1::LostChunk::LOADING && !one.lost().prepared();
  };
  TERRANE_RETURN_IF_ERROR(closed.Await(is_missing, "creating the chunks", tell));
  TERRANE_ASSIGN_OR_RETURN(const auto scratch, ScratchArchive::Create(&client, call));
  TERRANE_ASSIGN_OR_RETURN(std::vector<std::string> warnings,
                           ShardRestorer(&client, &store, &jobs, &plan, &closed, scratch.get(), &call, &tell).Run());
  warnings.append_range(jobs.TakeWarnings());
  return warnings;
}

}  // namespace terrane::tools
