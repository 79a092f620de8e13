#include "backup/restore_by_shards.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "common/base/key_range.h"
#include "common/base/mutex.h"
#include "common/base/units.h"
#include "common/limits/feature_level.h"

namespace terrane::tools {
namespace {

using LoadTarget = v1::LoadChunksRequest::Target;

KeyRange KeysOfTarget(const LoadTarget& target) {
  const v1::KeyRange& range = target.chunk().range();
  return {range.min(), range.unbounded() ? std::nullopt : std::optional(range.max())};
}

class ChunkLoader {
 public:
  ChunkLoader(client::Client* client, ShardJobs* jobs, const RestorePlan* plan, const Load* load,
              const client::CallOptions* call, const Tell* tell)
      : client_(*client), jobs_(*jobs), plan_(*plan), load_(*load), call_(*call), tell_(*tell) {
    for (const v1::ShardFile& file : plan_.copy.shard_files()) {
      documents_[file.collections(0)].push_back(&file);
      all_bytes_ += file.bytes();
    }
    for (const v1::ShardFile& file : plan_.change_files) all_bytes_ += file.bytes();
  }

  // Chunks that move to another shard during one round are filled in the next one.
  absl::Status Run() {
    while (true) {
      TERRANE_ASSIGN_OR_RETURN(TargetsOfShards open, OpenTargets());
      if (open.empty()) return absl::OkStatus();
      std::vector<std::pair<std::string, std::vector<LoadTarget>>> work(open.begin(), open.end());
      RunJobs(work.size(), work.size(), [&](size_t shard) {
        const absl::Status loaded = LoadShard(work[shard].first, std::move(work[shard].second));
        const MutexLock lock(mutex_);
        failure_.Update(loaded);
        return absl::OkStatus();
      }).IgnoreError();
      const MutexLock lock(mutex_);
      TERRANE_RETURN_IF_ERROR(failure_);
    }
  }

 private:
  using TargetsOfShards = std::map<std::string, std::vector<LoadTarget>>;

  absl::StatusOr<TargetsOfShards> OpenTargets() {
    v1::Catalog present;
    if (load_.chunks.empty()) TERRANE_RETURN_IF_ERROR(client_.Administer(v1::GetCatalogRequest(), &present, call_));
    std::map<uint32_t, uint32_t> saved_ids;  // by those of the cluster
    for (const v1::Chunk& chunk : load_.chunks) {
      *present.add_chunks() = chunk;
      saved_ids[chunk.collection_id()] = chunk.collection_id();
    }
    for (const v1::Collection& collection : present.collections()) {
      const auto saved = load_.saved_ids.find(collection.name());
      if (saved != load_.saved_ids.end()) saved_ids[collection.id()] = saved->second;
    }
    TargetsOfShards open;
    const MutexLock lock(mutex_);
    for (const v1::Chunk& chunk : present.chunks()) {
      const auto saved = saved_ids.find(chunk.collection_id());
      if (saved == saved_ids.end()) continue;
      LoadTarget target;
      *target.mutable_chunk() = chunk;
      target.set_saved_collection_id(saved->second);
      if (!IsLoaded(target)) open[chunk.shard()].push_back(std::move(target));
    }
    return open;
  }

  // Chunks may have been split or merged since.
  bool IsLoaded(const LoadTarget& target) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    const std::map<std::string, KeyRange>& loaded = loaded_[target.saved_collection_id()];
    const KeyRange wanted = KeysOfTarget(target);
    for (std::optional<std::string> reached = wanted.min; reached && wanted.Contains(*reached);) {
      const auto next = loaded.upper_bound(*reached);
      if (next == loaded.begin() || !std::prev(next)->second.Contains(*reached)) return false;
      reached = std::prev(next)->second.max;
    }
    return true;
  }

  void NoteLoaded(const LoadTarget& target) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    std::map<std::string, KeyRange>& loaded = loaded_[target.saved_collection_id()];
    const KeyRange keys = KeysOfTarget(target);
    for (auto part = loaded.lower_bound(keys.min); part != loaded.end() && keys.Contains(part->second);)
      part = loaded.erase(part);
    loaded[keys.min] = keys;
  }

  void AddGroupsOf(const LoadTarget& target, std::set<uint64_t>* groups) const {
    const KeyRange keys = KeysOfTarget(target);
    const uint32_t id = target.saved_collection_id();
    auto mark = std::ranges::partition_point(plan_.groups, [&](const v1::KeyMark& one) {
      return one.collection_id() != id ? one.collection_id() < id : one.key() <= keys.min;
    });
    if (mark != plan_.groups.begin()) groups->insert(std::prev(mark)->value());
    for (; mark != plan_.groups.end() && mark->collection_id() == id && keys.Contains(mark->key()); ++mark)
      groups->insert(mark->value());
  }

  // The targets come by collection and key.
  v1::LoadChunksRequest RequestFor(const std::vector<LoadTarget>& targets) const {
    v1::LoadChunksRequest request;
    request.set_until(EndOfMoment(plan_.moment_ms));
    request.set_as_writes(load_.as_writes);
    request.set_overwrites(load_.overwrites);
    request.set_writer(call_.writer);
    std::set<uint64_t> groups;
    std::set<uint32_t> collections;
    const v1::ShardFile* last = nullptr;
    for (const LoadTarget& target : targets) {
      *request.add_targets() = target;
      AddGroupsOf(target, &groups);
      collections.insert(target.saved_collection_id());
      const auto files = documents_.find(target.saved_collection_id());
      if (files == documents_.end()) continue;
      const KeyRange keys = KeysOfTarget(target);
      auto file = std::ranges::partition_point(
          files->second, [&keys](const v1::ShardFile* one) { return one->last_key() < keys.min; });
      for (; file != files->second.end() && (!keys.max || (*file)->first_key() < *keys.max); ++file) {
        if (std::exchange(last, *file) != *file) *request.add_document_files() = **file;
      }
    }
    for (const v1::ShardFile& file : plan_.change_files) {
      const auto of_file = plan_.checked.groups().find(file.name());
      if (of_file != plan_.checked.groups().end() &&
          std::ranges::any_of(of_file->second.groups(), [&](uint32_t group) { return groups.contains(group); }) &&
          std::ranges::any_of(file.collections(), [&](uint32_t id) { return collections.contains(id); }))
        (*request.add_change_files() = file).clear_collections();
    }
    return request;
  }

  absl::Status LoadShard(const std::string& shard, std::vector<LoadTarget> targets) {
    bool is_first = true;
    return jobs_.Repeat([&](bool* advanced) -> absl::Status {
      if (!std::exchange(is_first, false)) {
        TERRANE_ASSIGN_OR_RETURN(TargetsOfShards open, OpenTargets());
        targets = std::move(open[shard]);
      }
      // With another number of shards, one job for all would need the changes of the whole old cluster at once.
      std::map<std::set<uint64_t>, std::vector<LoadTarget>> of_groups;
      for (const LoadTarget& target : targets) {
        std::set<uint64_t> groups;
        if (!plan_.change_files.empty()) AddGroupsOf(target, &groups);
        of_groups[groups].push_back(target);
      }
      for (const auto& [groups, some] : of_groups) TERRANE_RETURN_IF_ERROR(RunJob(shard, some, advanced));
      return absl::OkStatus();
    });
  }

  absl::Status RunJob(const std::string& shard, const std::vector<LoadTarget>& targets, bool* advanced) {
    size_t done = 0;
    TERRANE_RETURN_IF_ERROR(jobs_.Run(shard, plan_.base->number(), RequestFor(targets), [&](v1::JobNews& news) {
      std::vector<v1::Chunk> full;
      for (const int32_t place : news.loaded()) {
        if (place < 0 || place >= std::ssize(targets)) return Internal("shard ", shard, " has named an unknown chunk");
        full.push_back(targets[static_cast<size_t>(place)].chunk());
      }
      if (load_.loaded && !full.empty()) TERRANE_RETURN_IF_ERROR(load_.loaded(full));
      const MutexLock lock(mutex_);
      if (!failure_.ok()) return FailedPrecondition("another shard has failed");
      for (const int32_t place : news.loaded()) {
        NoteLoaded(targets[static_cast<size_t>(place)]);
        *advanced = true;
        ++done;
      }
      bytes_ = std::min(bytes_ + news.bytes(), all_bytes_);  // several shards may read a file
      return tell_(StrCat("restoring: ", FormatBytes(bytes_), " of ", FormatBytes(all_bytes_), jobs_.Detour()));
    }));
    return done == targets.size() ? absl::OkStatus() : Unavailable("shard ", shard, " has left out chunks");
  }

  client::Client& client_;
  ShardJobs& jobs_;
  const RestorePlan& plan_;
  const Load& load_;
  const client::CallOptions& call_;
  const Tell& tell_;
  std::map<uint32_t, std::vector<const v1::ShardFile*>> documents_;  // by collection
  int64_t all_bytes_ = 0;
  Mutex mutex_;
  std::map<uint32_t, std::map<std::string, KeyRange>> loaded_ ABSL_GUARDED_BY(mutex_);  // by collection and first key
  int64_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  absl::Status failure_ ABSL_GUARDED_BY(mutex_);  // ends the jobs of all shards
};

}  // namespace

absl::Status CheckCanTake(const v1::Catalog& present, uint32_t feature_level) {
  if (present.shards().empty()) return FailedPrecondition("the cluster has no shard");
  if (present.feature_level() >= feature_level) return absl::OkStatus();
  return FailedPrecondition("the backup has feature level ", feature_level, ", and the cluster has ",
                            present.feature_level(), "; see terrane upgrade status");
}

absl::StatusOr<v1::CheckedFiles> CheckByShards(client::Client& client, ShardJobs& jobs, const client::CallOptions& call,
                                               uint32_t base, v1::CheckFilesRequest request,
                                               const std::function<absl::Status(int64_t)>& checked) {
  v1::Catalog present;
  TERRANE_RETURN_IF_ERROR(client.Administer(v1::GetCatalogRequest(), &present, call));
  TERRANE_RETURN_IF_ERROR(CheckCanTake(present, kVersion02Level));
  TERRANE_ASSIGN_OR_RETURN(const v1::ListShardsResponse list, client.ListShards(call));
  const auto& shards = list.take_chunks().empty() ? present.shards() : list.take_chunks();
  return jobs.Check({shards.begin(), shards.end()}, base, std::move(request), checked);
}

absl::Status LoadByShards(client::Client& client, ShardJobs& jobs, const RestorePlan& plan, const Load& load,
                          const client::CallOptions& call, const Tell& tell) {
  return ChunkLoader(&client, &jobs, &plan, &load, &call, &tell).Run();
}

}  // namespace terrane::tools
