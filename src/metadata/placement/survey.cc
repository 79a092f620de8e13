#include "metadata/placement/survey.h"

#include <algorithm>
#include <functional>
#include <set>
#include <thread>

#include "absl/strings/str_format.h"
#include "cluster/health/fullest_disk.h"
#include "cluster/workload/reach.h"
#include "cluster/workload/reports.h"
#include "common/base/status.h"
#include "document/shard_key.h"
#include "metadata/balancer/explanation.h"
#include "metadata/node.h"
#include "metadata/placement/copies.h"
#include "metadata/placement/spreading.h"
#include "metadata/range_text.h"
#include "metadata/state/global_indexes.h"
#include "metadata/state/resharding.h"
#include "metadata/waiting.h"
#include "migration/ranges.h"

namespace terrane::metadata {
namespace {

constexpr std::chrono::seconds kTimeToMeasure(2);
// A shard that is silent for less than this may be electing a leader.
constexpr std::chrono::seconds kShortSilence(60);
// After this time, one of its shards is probably gone, and must not block the others.
constexpr std::chrono::seconds kTimeToAbortABatch(10);
constexpr std::chrono::minutes kStaysIndivisible(10);
// A shard removes an old copy in its own time, and its files shrink only with compactions.
constexpr std::chrono::minutes kTimeToFreeSpace(10);
// The state's lock is released after so many chunks, so that no switch waits for a survey.
constexpr int kChunksInASlice = 2048;
constexpr size_t kMostWarningsOfAKind = 5;

using Measures = std::map<std::string, v1::MeasureResponse>;

// Leaves out the shards that do not answer.
Measures MeasureShards(Node& node, std::vector<std::string> names, MonotonicTime deadline) {
  std::erase_if(names, [&](const std::string& name) {
    return node.clock()->Now() - node.registry().SilentSince(name) >= kShardSilence;
  });
  const MonotonicTime until = std::min<MonotonicTime>(deadline, node.clock()->Now() + kTimeToMeasure);
  Measures measures;
  // A first call may reach a replica that does not lead, and learns the leader.
  for (int round = 0; round < 3 && !names.empty(); ++round) {
    std::map<std::string, Waiting<absl::StatusOr<v1::MeasureResponse>>> waiting;
    for (const std::string& name : names) {
      node.shards().Measure(
          name, kTimeToMeasure,
          [answer = waiting[name]](absl::StatusOr<v1::MeasureResponse> measure) { answer.Set(std::move(measure)); });
    }
    std::erase_if(names, [&](const std::string& name) {
      auto answer = waiting[name].Wait(until);
      if (!answer || !answer->ok()) return !answer || !absl::IsUnavailable(answer->status());
      measures[name] = **std::move(answer);
      return true;
    });
  }
  return measures;
}

// The shard's records that fill the chunk. There are several after a merge. Empty: the shard has other borders by now.
std::vector<const v1::ChunkMeasure*> MeasuresOf(const v1::MeasureResponse& report, const v1::Chunk& chunk) {
  const auto place = [](const auto& part) {
    return std::pair<uint32_t, std::string_view>(part.copy_id(), part.range().min());
  };
  std::vector<const v1::ChunkMeasure*> parts;
  auto reached = place(chunk);
  for (auto part = std::ranges::lower_bound(report.chunks(), reached, {}, place);
       part != report.chunks().end() && place(*part) == reached; ++part) {
    parts.push_back(&*part);
    if (part->range().unbounded() == chunk.range().unbounded() && part->range().max() == chunk.range().max())
      return parts;
    reached.second = part->range().max();
  }
  return {};
}

// ObjectIds and dates begin with their time.
bool IsKeyWithTime(const v1::Collection& collection, const std::string& key) {
  const std::string text = KeyText(collection, key);
  return text.starts_with(R"({"_id": {"$oid")") || text.starts_with(R"({"_id": {"$date")");
}

}  // namespace

// Adds what the state has to one survey.
class Surveyor::Reader {
 public:
  Reader(Surveyor* surveyor, const Measures* measures, Survey* survey, int imagined_shards)
      : surveyor_(*surveyor),
        measures_(*measures),
        survey_(*survey),
        snapshot_(survey->snapshot),
        usable_shards_(imagined_shards) {}

  void ReadShards(const State& state) {
    const int copies = WantedCopies(state);
    for (const auto& [name, record] : state.shards()) {
      numbers_[name] = static_cast<balancer::ShardIndex>(snapshot_.shards.size());
      survey_.shards.push_back(record);
      snapshot_.shards.push_back({.name = name,
                                  .tags = {record.tags().begin(), record.tags().end()},
                                  .answers = measures_.contains(name),
                                  .draining = record.has_drain(),
                                  .incomplete = VotersOf(record) < copies});
      if (record.drain().paused() || record.drain().job() != 0) held_shards_.insert(name);
    }
    for (const auto& [id, job] : state.jobs()) {
      if (job.stage() == v1::Job::MOVING) held_shards_.insert(job.source());
    }
    for (const auto& [id, record] : state.migrations()) {
      if (!migration::IsEnded(migration::StageOf(record))) survey_.open_moves.push_back(record);
      if (record.fold() != 0 && record.stage() == v1::Migration::ABORTED && numbers_.contains(record.source()) &&
          survey_.wall - WallTime(record.finished_ms()) < survey_.policy.fold_after)
        snapshot_.shards[numbers_[record.source()]].fold_failed = true;
      const bool has_left = record.complete() != 0 && record.way_back() == 0 && numbers_.contains(record.source());
      if (has_left && survey_.policy.disk_size == 0 &&
          survey_.wall - WallTime(record.stage_since_ms()) < kTimeToFreeSpace)
        snapshot_.shards[numbers_[record.source()]].freeing_bytes += record.fence_digest().documents().bytes();
    }
    for (const auto& [id, entry] : state.collections()) {
      if (entry.record.state() == v1::Collection::READY) AddCollection(entry.record);
    }
    TieEntriesToOwners();
    snapshot_.chunks.reserve(state.chunk_count());
    if (!state.lost_chunks().empty()) snapshot_.unsettled = "the chunks of a dead shard are being replaced";
  }

  // Continues with the chunk at `from`, and sets it to the next one. Returns whether there is more.
  bool ReadSlice(const State& state, uint32_t collection, std::string* from)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(&Surveyor::mutex_) {
    const auto* const entry = state.FindCollection(CollectionId(survey_.collections[collection].id()));
    if (entry == nullptr) return false;
    auto chunk = entry->chunks.lower_bound(*from);
    for (int n = 0; chunk != entry->chunks.end() && n < kChunksInASlice; ++chunk, ++n)
      AddChunk(state, collection, chunk->second);
    if (chunk == entry->chunks.end()) return false;
    *from = chunk->first;
    return true;
  }

  void Finish() ABSL_EXCLUSIVE_LOCKS_REQUIRED(&Surveyor::mutex_) {
    Node& node = surveyor_.node_;
    std::vector<int64_t> bytes(snapshot_.shards.size());
    for (const balancer::Chunk& chunk : snapshot_.chunks) bytes[chunk.shard] += chunk.bytes;
    for (size_t i = 0; i < survey_.shards.size(); ++i) {
      balancer::Shard& shard = snapshot_.shards[i];
      const auto report = node.registry().Find(shard.name);
      v1::ShardStatistics statistics = report ? report->statistics : v1::ShardStatistics();
      statistics.set_document_bytes(bytes[i]);
      std::tie(shard.disk_bytes, shard.used_bytes) = DiskOf(statistics, survey_.policy);
      shard.cache_bytes = statistics.cache().bytes();
      if (!shard.answers && node.clock()->Now() - node.registry().SilentSince(shard.name) < kShortSilence)
        unknown_.insert(shard.name);
    }
    // In a large cluster some shard is always in doubt, and hardly changes the mean.
    if (50 * unknown_.size() > snapshot_.shards.size())
      snapshot_.unsettled = StrCat("the balancer waits for figures of shard ", *unknown_.begin());
    surveyor_.loads_ = std::move(loads_);
    WatchGrowth();
    JudgeSpreads();
  }

 private:
  void AddCollection(const v1::Collection& record) {
    survey_.collections.push_back(record);
    const auto pattern = document::ShardKeyPattern::Parse(record.shard_key());
    balancer::Collection& collection = snapshot_.collections.emplace_back();
    collection.name = record.name();
    collection.hashed = pattern.ok() && pattern->hashed();
    collection.unsharded = record.unsharded();
    if (record.unsharded()) collection.stays_whole = WhyBalancerKeepsWhole(record);
    collection.spread = record.spread();
    collection.field = workload::FieldOfSpread(record);
    collection.entries = record.entries_of() != 0;
    collection.waits = WaitsForGlobalIndexes(record);
    snapshot_.reshards = snapshot_.reshards || IsBeingResharded(record);
    collection.off = record.balancing().off();
    collection.never_merge = record.balancing().never_merge();
    collection.chunk_bytes = record.balancing().chunk_bytes();
    for (const v1::Zone& zone : record.zones())
      collection.zones.push_back({migration::FromProto(zone.range()), zone.name()});
  }

  void TieEntriesToOwners() {
    const std::vector<v1::Collection>& all = survey_.collections;
    for (const v1::Collection& owner : all) {
      for (const v1::Index& index : owner.indexes()) {
        if (!index.has_global()) continue;
        const auto entries = std::ranges::lower_bound(all, index.global().entries(), {}, &v1::Collection::id);
        if (entries == all.end() || entries->id() != index.global().entries()) continue;
        survey_.titles[entries->id()] =
            StrCat("the unique index ", index.name(), " of ", owner.name(), " (", entries->name(), ")");
        balancer::Collection& hidden = snapshot_.collections[static_cast<size_t>(entries - all.begin())];
        hidden.off = hidden.off || owner.balancing().off();
        hidden.zones.clear();
        for (const v1::Zone& zone : ZonesOfEntries(owner))
          hidden.zones.push_back({migration::FromProto(zone.range()), zone.name()});
      }
    }
  }

  void JudgeSpreads() ABSL_EXCLUSIVE_LOCKS_REQUIRED(&Surveyor::mutex_) {
    constexpr std::chrono::seconds kShortestHalfLife(5);
    const MonotonicTime now = surveyor_.node_.clock()->Now();
    workload::RecentQueries& recent = surveyor_.recent_;
    if (!recent.updated() || now - *recent.updated() >= workload::kBetweenReports / 2)
      recent.Update(survey_.queries_of(""), now, std::max(survey_.policy.rest / 2, kShortestHalfLife));
    const auto takes = [](const balancer::Shard& shard) { return !shard.draining && !shard.incomplete; };
    usable_shards_ += static_cast<int>(std::ranges::count_if(snapshot_.shards, takes));
    auto earlier = std::exchange(surveyor_.watches_, {});
    surveyor_.samples_.BeginSurvey(now, survey_.policy.rest);
    std::set<balancer::ShardIndex> shards;
    for (balancer::ChunkIndex i = 0; i < snapshot_.chunks.size(); ++i) {
      const balancer::Chunk& chunk = snapshot_.chunks[i];
      balancer::Collection& collection = snapshot_.collections[chunk.collection];
      if (!collection.unsharded && !collection.spread) continue;
      shards.insert(chunk.shard);
      if (snapshot_.HasNext(i)) continue;
      const v1::Collection& record = survey_.collections[chunk.collection];
      Predict(i, static_cast<int>(std::exchange(shards, {}).size()));
      std::optional<std::chrono::milliseconds> since_choice;
      if (record.balancing().has_chosen_ms()) since_choice = survey_.wall - WallTime(record.balancing().chosen_ms());
      const auto known = earlier.find(record.id());
      balancer::SpreadWatch watch = known != earlier.end() ? known->second : balancer::SpreadWatch();
      watch.Judge(survey_.policy, now, chunk.load, since_choice, &collection);
      collection.held = collection.held || (collection.spread && record.write_gate().closed());
      if (!watch.is_idle()) surveyor_.watches_[record.id()] = watch;
    }
  }

  // `last` is the collection's last chunk.
  void Predict(balancer::ChunkIndex last, int present_shards) ABSL_EXCLUSIVE_LOCKS_REQUIRED(&Surveyor::mutex_) {
    const balancer::Collection& collection = snapshot_.CollectionOf(last);
    const v1::Collection& record = survey_.collections[snapshot_.chunks[last].collection];
    const std::vector<workload::RecentQuery> queries = surveyor_.recent_.Of(record.name());
    if (queries.empty()) return;
    // Drivers give ObjectIds by default.
    const auto key = survey_.load_keys.find(last);
    const bool ascends = collection.spread ? collection.ascending || collection.hashed
                                           : key == survey_.load_keys.end() || IsKeyWithTime(record, key->second) ||
                                                 snapshot_.chunks[last].shape == balancer::Shape::kWandering;
    const workload::SpreadCircumstances circumstances{usable_shards_, present_shards, ascends};
    const auto values_of =
        std::bind_front(&FieldSamples::ValuesOf, &surveyor_.samples_, std::ref(surveyor_.node_), record.id());
    const auto best = surveyor_.node_.CheckLevel(kVersion03Level).ok()
                          ? workload::PredictBestSpread(record, queries, circumstances, values_of)
                          : workload::PredictSpread(record, queries, circumstances);
    if (!best) return;
    balancer::Collection& judged = snapshot_.collections[snapshot_.chunks[last].collection];
    if (collection.spread) {
      const auto values = workload::IsByField(judged.field) ? values_of(judged.field) : workload::FieldValues();
      const auto present =
          values ? workload::PredictSpread(record, queries, circumstances, {judged.field, *values}) : std::nullopt;
      if (!present) return;
      judged.present_relief = present->relief;
      survey_.of_present_keys[record.id()] = *present;
    }
    judged.relief = best->relief;
    judged.best_field = best->field;
    survey_.predictions[record.id()] = *best;
  }

  void WatchGrowth() ABSL_EXCLUSIVE_LOCKS_REQUIRED(&Surveyor::mutex_) {
    auto earlier = std::exchange(surveyor_.growth_, {});
    int64_t bytes = 0;
    bool is_measured = true;
    for (balancer::ChunkIndex i = 0; i < snapshot_.chunks.size(); ++i) {
      const balancer::Chunk& chunk = snapshot_.chunks[i];
      balancer::Collection& collection = snapshot_.collections[chunk.collection];
      if (!collection.spread || collection.hashed) continue;
      is_measured = is_measured && !chunk.busy && snapshot_.shards[chunk.shard].answers;
      if (snapshot_.HasNext(i)) {
        bytes += chunk.bytes;
        continue;
      }
      const v1::Collection& record = survey_.collections[chunk.collection];
      balancer::GrowthWatch& watch = surveyor_.growth_[record.id()] = std::move(earlier[record.id()]);
      if (is_measured) watch.Add({.border = chunk.min, .before = bytes, .last = chunk.bytes});
      collection.ascending =
          watch.ascending() || chunk.shape == balancer::Shape::kWandering || IsKeyWithTime(record, chunk.min);
      bytes = 0;
      is_measured = true;
    }
  }

  // Adds a shard that was removed, or has registered since ReadShards.
  balancer::ShardIndex NumberOf(const std::string& shard) {
    const auto [number, is_new] =
        numbers_.try_emplace(shard, static_cast<balancer::ShardIndex>(snapshot_.shards.size()));
    if (is_new) snapshot_.shards.push_back({.name = shard, .answers = false});
    return number->second;
  }

  void AddChunk(const State& state, uint32_t collection, const v1::Chunk& record)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(&Surveyor::mutex_) {
    const auto index = static_cast<balancer::ChunkIndex>(snapshot_.chunks.size());
    const ChunkFrontend::ChunkName name(record.collection_id(), record.range().min());
    const std::chrono::milliseconds since_move = survey_.wall - WallTime(record.moved_ms());
    const v1::Migration* const move = state.FindMigration(record.migration_id());
    const bool is_undecided = move != nullptr && migration::BeforeCommit(migration::StageOf(*move));
    const bool is_in_fold = move != nullptr && move->fold() != 0;
    const bool yields = is_in_fold && is_undecided && !move->abort_requested();
    const WallTime still_since(std::max(record.moved_ms(), record.cut_ms()));
    balancer::Chunk chunk{
        .min = name.second,
        .collection = collection,
        .copy = record.copy_id(),
        .shard = NumberOf(record.shard()),
        .busy = (record.migration_id() != 0 && !yields) || busy_.contains(name) ||
                held_shards_.contains(record.shard()) || IsBeingResharded(survey_.collections[collection]),
        .pinned = record.pinned(),
        .resting = since_move < survey_.policy.rest,
        .young = survey_.wall - WallTime(record.cut_ms()) < survey_.policy.merge_after,
        .indivisible = surveyor_.indivisible_until_.contains(name),
        .folding = is_in_fold,
        .still_seconds = std::chrono::duration<float>(std::max(survey_.wall - still_since, WallTime(0))).count()};
    if (yields) survey_.folding[index] = move->id();
    if (since_move < kBetweenRequiredMoves) survey_.just_moved.insert(index);
    if (is_undecided && !is_in_fold && move->reverses() == 0) {
      chunk.moving_to = NumberOf(move->target());
      const bool counts = !move->paused() || move->stage() != v1::Migration::PLANNED;
      if (counts && move->batch() == 0) survey_.moving[move->id()] = index;
      if (counts && move->batch() != 0) CountInBatch(*move, index);
    }
    // The moves of an aborted batch end one by one, and the next batch should have all their chunks again.
    if (move != nullptr && move->aborted_with_batch() &&
        survey_.wall - WallTime(move->stage_since_ms()) < kTimeToAbortABatch)
      CountInBatch(*move, index);
    if (const auto report = measures_.find(record.shard()); report != measures_.end())
      AddFigures(MeasuresOf(report->second, record), name, index, &chunk);
    snapshot_.chunks.push_back(std::move(chunk));
  }

  void CountInBatch(const v1::Migration& move, balancer::ChunkIndex chunk) {
    Survey::RunningBatch& batch = survey_.batches[move.batch()];
    batch.chunks.push_back(chunk);
    batch.target = NumberOf(move.target());
    batch.turns = move.batch_turns();
  }

  void AddFigures(const std::vector<const v1::ChunkMeasure*>& parts, const ChunkFrontend::ChunkName& name,
                  balancer::ChunkIndex index, balancer::Chunk* chunk) ABSL_EXCLUSIVE_LOCKS_REQUIRED(&Surveyor::mutex_) {
    const v1::ChunkMeasure* hottest = nullptr;
    for (const v1::ChunkMeasure* const part : parts) {
      chunk->bytes += part->bytes();
      chunk->load += static_cast<float>(part->requests_per_second());
      if (hottest == nullptr || part->requests_per_second() > hottest->requests_per_second()) hottest = part;
    }
    if (hottest == nullptr) {
      chunk->busy = true;
      unknown_.insert(snapshot_.shards[chunk->shard].name);
    }
    if (hottest == nullptr || !hottest->has_requests_per_second()) {
      const auto known = surveyor_.loads_.find(name);
      chunk->load = known == surveyor_.loads_.end() ? 0 : known->second;
    } else if (hottest->shape() != v1::ChunkMeasure::UNKNOWN) {
      chunk->shape = hottest->shape() == v1::ChunkMeasure::SPREAD    ? balancer::Shape::kSpread
                     : hottest->shape() == v1::ChunkMeasure::ONE_KEY ? balancer::Shape::kOneKey
                                                                     : balancer::Shape::kWandering;
      survey_.load_keys[index] = hottest->key();
    }
    if (chunk->load >= 1) loads_.emplace_hint(loads_.end(), name, chunk->load);
  }

  Surveyor& surveyor_;
  const Measures& measures_;
  Survey& survey_;
  balancer::Snapshot& snapshot_;
  int usable_shards_;                  // for predictions
  std::set<std::string> held_shards_;  // by a job, or by the pause of their drain
  const std::set<ChunkFrontend::ChunkName> busy_ = surveyor_.chunks_.BusyChunks();
  std::map<std::string, balancer::ShardIndex> numbers_;
  std::set<std::string> unknown_;  // shards whose figures are incomplete
  std::map<ChunkFrontend::ChunkName, float> loads_;
};

balancer::Policy PolicyOf(const Node& node) {
  return node.Read([](const State& state) {
    balancer::Policy policy = balancer::ReadPolicy([&](const std::string& name) { return state.Setting(name); });
    policy.spreads = policy.spreads && state.feature_level() >= kVersion02Level;
    policy.batches = state.feature_level() >= kVersion03Level;
    return policy;
  });
}

std::pair<int64_t, int64_t> DiskOf(const v1::ShardStatistics& statistics, const balancer::Policy& policy) {
  if (policy.disk_size > 0) return {policy.disk_size, statistics.document_bytes()};
  const health::VoterDisk disk = health::FullestDisk(statistics);
  return {disk.total_bytes, disk.total_bytes - disk.free_bytes};
}

absl::StatusOr<Survey> Surveyor::Take(MonotonicTime deadline, int imagined_shards) {
  TERRANE_RETURN_IF_ERROR(node_.Barrier(deadline));
  TERRANE_RETURN_IF_ERROR(node_.CheckLevel(kPlacementLevel));
  std::vector<std::string> names;
  node_.Read([&](const State& state) {
    for (const auto& [name, shard] : state.shards()) names.push_back(name);
  });
  const Measures measures = MeasureShards(node_, std::move(names), deadline);
  Survey survey;
  survey.policy = PolicyOf(node_);
  survey.queries_of = queries_of_;
  survey.wall = node_.clock()->Wall();
  MutexLock lock(mutex_);
  std::erase_if(indivisible_until_, [&](const auto& entry) { return entry.second < node_.clock()->Now(); });
  Reader reader(this, &measures, &survey, imagined_shards);
  node_.Read([&](const State& state) { reader.ReadShards(state); });
  for (uint32_t collection = 0; collection < survey.collections.size(); ++collection) {
    std::string from;
    const auto read_slice = [&](const State& state) {
      mutex_.AssumeHeld();
      return reader.ReadSlice(state, collection, &from);
    };
    while (node_.Read(read_slice)) std::this_thread::yield();
  }
  reader.Finish();
  return survey;
}

void Surveyor::NoteIndivisible(const ChunkFrontend::ChunkName& chunk) {
  MutexLock lock(mutex_);
  indivisible_until_[chunk] = node_.clock()->Now() + kStaysIndivisible;
}

v1::KeyRange Survey::RangeOf(balancer::ChunkIndex chunk) const {
  return migration::ToProto(snapshot.RangeOf(chunk));
}

std::string Survey::NameOf(balancer::ChunkIndex chunk) const {
  const v1::Collection& collection = collections[snapshot.chunks[chunk].collection];
  if (collection.unsharded()) return collection.name();
  const auto title = titles.find(collection.id());
  return StrCat(title == titles.end() ? collection.name() : title->second, " ", RangeText(collection, RangeOf(chunk)));
}

std::string Survey::NameOf(const balancer::Step& step) const {
  return step.concerns_collection() ? snapshot.CollectionOf(step.chunk).name : NameOf(step.chunk);
}

std::string Survey::FieldOf(const balancer::Step& step) const {
  const bool takes_best = step.kind != balancer::Step::Kind::kUnspread && step.need == balancer::Step::Need::kPays;
  return takes_best ? snapshot.CollectionOf(step.chunk).best_field : "";
}

std::vector<std::string> Survey::CostsOf(const balancer::Step& step) const {
  const v1::Collection& collection = collections[snapshot.chunks[step.chunk].collection];
  std::vector<std::string> costs;
  if (step.kind == balancer::Step::Kind::kSpread || step.kind == balancer::Step::Kind::kRespread) {
    costs = workload::CostsOfSpreading(collection, queries_of(collection.name()), FieldOf(step));
  } else if (step.kind != balancer::Step::Kind::kUnspread) {
    return costs;
  }
  if (std::string prediction = PredictionFor(collection.id()); !prediction.empty())
    costs.push_back(std::move(prediction));
  return costs;
}

std::string Survey::PredictionFor(uint32_t collection_id) const {
  const auto prediction = predictions.find(collection_id);
  if (prediction == predictions.end()) return "";
  const workload::SpreadPrediction& best = prediction->second;
  const auto present = of_present_keys.find(collection_id);
  if (present == of_present_keys.end()) return workload::Describe(best);
  std::string text = workload::Describe(present->second);
  if (best.field != present->second.field && best.relief > present->second.relief)
    absl::StrAppendFormat(&text, " By %s, they would serve %.1f times as many.", workload::DescribeKey(best.field),
                          best.gain);
  return text;
}

std::vector<std::string> Survey::Warnings(const balancer::Plan& plan) const {
  std::vector<std::string> warnings;
  for (const auto& [index, key] : load_keys) {
    const balancer::Chunk& chunk = snapshot.chunks[index];
    if (!balancer::HasHotKey(snapshot, policy, index) || warnings.size() == kMostWarningsOfAKind) continue;
    warnings.push_back(StrCat(NameOf(index), " on ", snapshot.shards[chunk.shard].name, " has one hot key, ",
                              KeyText(collections[chunk.collection], key), ": it gets most of ",
                              static_cast<int64_t>(chunk.load), " requests/s, so a split would not spread them"));
  }
  const bool drains = std::ranges::any_of(shards, &v1::Shard::has_drain);
  for (const v1::Collection& collection : collections) {
    if (drains && IsBeingResharded(collection))
      warnings.push_back(StrCat("the chunks of ", collection.name(), " do not move while it is being resharded"));
  }
  const size_t shown = std::min(plan.obstacles.size(), kMostWarningsOfAKind);
  for (size_t i = 0; i < shown; ++i) {
    warnings.push_back(
        StrCat(NameOf(plan.obstacles[i].chunk), " ", balancer::Describe(snapshot, policy, plan.obstacles[i])));
  }
  if (shown < plan.obstacles.size())
    warnings.push_back(StrCat(plan.obstacles.size() - shown, " more chunks cannot leave their shards"));
  return warnings;
}

}  // namespace terrane::metadata
