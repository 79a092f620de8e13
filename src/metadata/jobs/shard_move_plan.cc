#include "metadata/jobs/shard_move_plan.h"

#include <algorithm>
#include <map>
#include <tuple>

#include "common/base/status.h"
#include "metadata/state/jobs.h"
#include "migration/ranges.h"

namespace terrane::metadata {
namespace {

// Empty: it is in none.
std::string ZoneOfChunk(const State& state, const v1::Chunk& chunk) {
  const auto& zones = state.FindCollection(CollectionId(chunk.collection_id()))->record.zones();
  const auto zone = std::ranges::find_if(
      zones, [&chunk](const v1::Zone& one) { return migration::FromProto(one.range()).Contains(chunk.range().min()); });
  return zone == zones.end() ? "" : zone->name();
}

class ShardMovePlanner {
 public:
  ShardMovePlanner(const State& state, const std::function<int64_t(const v1::Chunk&)>& bytes_of, v1::Job* job)
      : state_(state), bytes_of_(bytes_of), job_(*job) {}

  absl::Status Plan() {
    std::map<std::string, std::vector<const v1::Chunk*>, std::less<>> databases;
    for (const auto& [id, entry] : state_.collections()) {
      if (entry.record.state() != v1::Collection::READY) continue;
      Weights of_collection;
      for (const auto& [min, chunk] : entry.chunks) {
        if (chunk.shard() != job_.source()) continue;
        if (entry.record.unsharded()) {
          databases[std::string(DatabaseOf(entry.record.name()))].push_back(&chunk);
        } else {
          TERRANE_RETURN_IF_ERROR(Assign({&chunk}, &of_collection));
        }
      }
    }
    for (const auto& [name, chunks] : databases) {
      Weights none;
      TERRANE_RETURN_IF_ERROR(Assign(chunks, &none));
    }
    std::ranges::stable_sort(parts_, {}, &v1::Job::Part::collection_id);
    job_.mutable_plan()->Assign(parts_.begin(), parts_.end());
    job_.set_chunks(std::ssize(parts_));
    return absl::OkStatus();
  }

 private:
  using Weights = std::map<std::string, int64_t>;  // by target

  absl::Status Assign(const std::vector<const v1::Chunk*>& together, Weights* of_collection) {
    const v1::Chunk& first = *together.front();
    const std::vector<std::string> targets = TargetsFor(state_, job_, first);
    const bool stays = !EmptiesSource(job_) && (targets.empty() || std::ranges::any_of(together, &v1::Chunk::pinned));
    if (targets.empty() && !stays) {
      const std::string zone = ZoneOfChunk(state_, first);
      return FailedPrecondition(state_.FindCollection(CollectionId(first.collection_id()))->record.name(),
                                " has chunks in the zone ", zone, ", and no target has that tag (terrane zone --help)");
    }
    const std::string target = stays ? job_.source() : std::ranges::min(targets, {}, [&](const std::string& one) {
      return std::tuple((*of_collection)[one], in_all_[one]);
    });
    for (const v1::Chunk* const chunk : together) {
      const int64_t bytes = bytes_of_(*chunk);
      // Empty chunks are divided too.
      (*of_collection)[target] += bytes + 1;
      in_all_[target] += bytes + 1;
      if (target == job_.source()) continue;
      v1::Job::Part& part = parts_.emplace_back();
      part.set_collection_id(chunk->collection_id());
      *part.mutable_range() = chunk->range();
      part.set_target(target);
      part.set_bytes(bytes);
      job_.set_bytes(job_.bytes() + bytes);
    }
    return absl::OkStatus();
  }

  const State& state_;
  const std::function<int64_t(const v1::Chunk&)>& bytes_of_;
  v1::Job& job_;
  Weights in_all_;
  std::vector<v1::Job::Part> parts_;
};

}  // namespace

absl::Status PlanShardMove(const State& state, const std::function<int64_t(const v1::Chunk&)>& bytes_of, v1::Job* job) {
  return ShardMovePlanner(state, bytes_of, job).Plan();
}

std::vector<std::string> TargetsFor(const State& state, const v1::Job& job, const v1::Chunk& chunk) {
  const std::string zone = ZoneOfChunk(state, chunk);
  std::vector<std::string> targets;
  for (const std::string& name : job.targets()) {
    const v1::Shard* const shard = state.FindShard(name);
    if (shard != nullptr && !shard->has_drain() && (zone.empty() || std::ranges::contains(shard->tags(), zone)))
      targets.push_back(name);
  }
  return targets;
}

}  // namespace terrane::metadata
