#include "metadata/catalog/index_backend.h"

#include <algorithm>
#include <map>
#include <set>
#include <vector>

#include "common/base/mutex.h"
#include "common/base/status.h"
#include "common/runtime/executor.h"
#include "common/runtime/logging.h"
#include "common/runtime/timer.h"
#include "metadata/catalog/collection_steps.h"
#include "metadata/node.h"
#include "metadata/state/global_indexes.h"
#include "migration/limits.h"

namespace terrane::metadata {
namespace {

constexpr std::chrono::seconds kSetIndexesTimeout(5);
constexpr std::chrono::milliseconds kShortestAsk(2);
constexpr std::chrono::milliseconds kLongestAsk(500);

using Copy = std::pair<std::string, uint32_t>;  // shard, copy id

std::set<Copy> CopiesOf(const State::CollectionEntry& entry) {
  std::set<Copy> copies;
  for (const auto& [min, chunk] : entry.chunks) copies.emplace(chunk.shard(), chunk.copy_id());
  return copies;
}

// A collection whose shards do not all have its latest indexes yet.
struct Building {
  uint64_t schema_revision = 0;
  std::map<Copy, v1::IndexesStatus> settled;  // at this revision
  std::map<Copy, v1::IndexesStatus> under_way;
  std::map<Copy, std::string> errors;
  std::set<Copy> asked;
  bool proposing = false;
  bool pausing = false;
  std::chrono::milliseconds pause = kShortestAsk;
  MonotonicTime began{0};
  std::optional<int64_t> added_before;  // by the first answers of all copies
};

}  // namespace

class IndexBackend::Loop : public std::enable_shared_from_this<IndexBackend::Loop> {
 public:
  explicit Loop(Node* node) : node_(node), executor_("indexes", 1) {}

  void Stop() {
    timer_.Stop();
    executor_.Stop();
  }
  void Post(std::function<void(Loop&)> fn) {
    (void)executor_.Post([self = weak_from_this(), fn = std::move(fn)] {
      if (auto loop = self.lock()) fn(*loop);
    });
  }

  void StartLeading(Term term) {
    term_ = term;
    leading_ = true;
    done_.clear();
    Forget();
    Look(node_->Read([](const State& state) {
      std::vector<uint32_t> all;
      for (const auto& [id, entry] : state.collections()) all.push_back(id);
      return all;
    }));
  }
  void StopLeading() {
    leading_ = false;
    Forget();
  }

  // Begins with collections whose indexes have changed, or that got new copies.
  void Look(const std::vector<uint32_t>& collections) {
    if (!leading_) return;
    std::set<uint32_t> ids(collections.begin(), collections.end());
    for (const auto& [id, building] : building_) ids.insert(id);
    std::vector<uint32_t> changed;
    node_->Read([&](const State& state) {
      for (const uint32_t id : ids) {
        if (state.FindCollection(CollectionId(id)) == nullptr) {
          ForgetGone(id);
          continue;
        }
        const State::CollectionEntry& entry = *state.FindCollection(CollectionId(id));
        // A resharding has replaced it. Its copies take no more writes, and its successor has all of its schema.
        if (entry.record.state() == v1::Collection::DROPPING && entry.record.name_revision() == 0 &&
            state.feature_level() >= kVersion03Level)
          ForgetGone(id);
        if (!HasSchemaForShards(entry.record) || entry.record.state() != v1::Collection::READY) continue;
        const bool building = std::ranges::any_of(
            entry.record.indexes(), [](const v1::Index& index) { return index.state() == v1::Index::BUILDING; });
        const auto done = done_.find(id);
        if (building || done == done_.end() || done->second != entry.record.schema_revision()) changed.push_back(id);
      }
    });
    for (const uint32_t id : changed) Advance(id);
  }

  void TellAgain(const std::string& shard) {
    const std::vector<uint32_t> ids = node_->Read([&shard](const State& state) {
      const auto is_there = [&shard](const auto& chunk) { return chunk.second.shard() == shard; };
      std::vector<uint32_t> there;
      for (const auto& [id, entry] : state.collections()) {
        if (std::ranges::any_of(entry.chunks, is_there)) there.push_back(id);
      }
      return there;
    });
    for (const uint32_t id : ids) done_.erase(id);
    for (auto& [id, building] : building_)
      std::erase_if(building.settled, [&shard](const auto& copy) { return copy.first.first == shard; });
    Look(ids);
  }

  std::optional<IndexProgress> Progress(CollectionId collection) const {
    MutexLock lock(mutex_);
    const auto found = progress_.find(collection.value());
    return found == progress_.end() ? std::nullopt : std::optional(found->second);
  }

  bool AwaitShards(CollectionId collection, uint64_t revision, MonotonicTime deadline) {
    MutexLock lock(mutex_);
    if (told_.try_emplace(collection.value()).second)
      Post([collection](Loop& loop) { loop.Look({collection.value()}); });  // it may be gone already
    return told_changed_.wait_for(lock, deadline - node_->clock()->Now(), [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
      const auto told = told_.find(collection.value());
      return told == told_.end() || told->second >= revision;
    });
  }

 private:
  void Forget() {
    building_.clear();
    MutexLock lock(mutex_);
    progress_.clear();
  }

  void ForgetGone(uint32_t id) {
    done_.erase(id);
    building_.erase(id);
    MutexLock lock(mutex_);
    progress_.erase(id);
    told_.erase(id);
    told_changed_.notify_all();
  }

  void Advance(uint32_t id) {
    const auto entry = node_->Read([id](const State& state) -> std::optional<State::CollectionEntry> {
      const auto* found = state.FindCollection(CollectionId(id));
      if (found == nullptr || found->record.state() != v1::Collection::READY) return std::nullopt;
      return *found;
    });
    if (!entry) {
      building_.erase(id);
      return;
    }
    Building& building = building_[id];
    if (building.schema_revision != entry->record.schema_revision()) {
      building = Building();
      building.schema_revision = entry->record.schema_revision();
      building.began = node_->clock()->Now();
    }
    if (building.pausing || building.proposing || !building.asked.empty()) return;
    const std::set<Copy> copies = CopiesOf(*entry);
    // A copy that has moved away will never answer. Its successor got this revision before the commit of the move.
    std::erase_if(building.errors, [&](const auto& error) { return !copies.contains(error.first); });
    std::erase_if(building.under_way, [&](const auto& one) { return !copies.contains(one.first); });
    bool all = true;
    for (const Copy& copy : copies) {
      if (building.settled.contains(copy)) continue;
      all = false;
      Ask(entry->record, copy, &building);
    }
    if (!all) return;
    Publish(id, building);
    Finish(*entry, &building);
  }

  void Ask(const v1::Collection& collection, const Copy& copy, Building* building) {
    building->asked.insert(copy);
    v1::SetIndexesStep step = IndexesStep(collection, copy.second);
    const migration::Limits limits =
        migration::ReadLimits([this](const std::string& name) { return node_->Setting(name); });
    *step.mutable_pace() = migration::GovernedPace(limits);
    node_->shards().Send(
        copy.first, std::move(step), kSetIndexesTimeout,
        [self = weak_from_this(), id = collection.id(), copy,
         revision = collection.schema_revision()](absl::StatusOr<migration::StepAnswer> answer) {
          auto loop = self.lock();
          if (!loop) return;
          loop->Post([=, answer = std::move(answer)](Loop& loop) { loop.OnAnswer(id, copy, revision, answer); });
        });
  }

  void OnAnswer(uint32_t id, const Copy& copy, uint64_t revision, const absl::StatusOr<migration::StepAnswer>& answer) {
    const auto found = building_.find(id);
    if (found == building_.end() || found->second.schema_revision != revision) return;
    Building& building = found->second;
    building.asked.erase(copy);
    if (!answer.ok()) {
      building.errors[copy] = StrCat("shard ", copy.first, ": ", MessageOf(answer.status()));
    } else {
      building.errors.erase(copy);
      const auto& status = std::get<v1::IndexesStatus>(*answer);
      (status.settled() ? building.settled : building.under_way)[copy] = status;
      if (status.settled()) building.under_way.erase(copy);
    }
    Publish(id, building);
    if (!building.asked.empty()) return;
    if (building.under_way.empty() && building.errors.empty()) return Advance(id);
    Pause(id, &building);
  }

  void Publish(uint32_t id, Building& building) {
    IndexProgress progress;
    for (const auto* part : {&building.settled, &building.under_way}) {
      for (const auto& [copy, status] : *part) {
        progress.documents += status.documents();
        progress.added += status.documents_added();
        if (!status.waiting().empty()) progress.waiting = StrCat("shard ", copy.first, ": ", status.waiting());
      }
    }
    if (!building.added_before && building.asked.empty()) building.added_before = progress.added;
    if (const int64_t added = progress.added - building.added_before.value_or(progress.added); added > 0) {
      const std::chrono::duration<double, std::milli> took = node_->clock()->Now() - building.began;
      progress.left_ms = static_cast<int64_t>(took.count() * static_cast<double>(progress.documents - progress.added) /
                                              static_cast<double>(added));
    }
    if (!building.errors.empty()) {
      progress.waiting = building.errors.begin()->second;
      progress.left_ms = 0;
    }
    MutexLock lock(mutex_);
    progress_[id] = std::move(progress);
    if (!building.asked.empty() || !building.errors.empty()) return;
    told_[id] = building.schema_revision;
    told_changed_.notify_all();
  }

  void Pause(uint32_t id, Building* building) {
    // Asks more often when the end is near.
    const std::chrono::milliseconds left(Progress(CollectionId(id)).value_or(IndexProgress()).left_ms);
    if (left.count() > 0 && building->errors.empty())
      building->pause = std::min(building->pause, kShortestAsk + left / 4);
    building->pausing = true;
    timer_.After(building->pause, [self = weak_from_this(), id, revision = building->schema_revision] {
      auto loop = self.lock();
      if (!loop) return;
      loop->Post([=](Loop& loop) {
        const auto found = loop.building_.find(id);
        if (found == loop.building_.end() || found->second.schema_revision != revision) return;
        found->second.pausing = false;
        loop.Advance(id);
      });
    });
    building->pause = std::min(building->pause * 2, kLongestAsk);
  }

  // All copies have answered that nothing is left to build.
  void Finish(const State::CollectionEntry& entry, Building* building) {
    const uint32_t id = entry.record.id();
    for (const v1::Index& index : entry.record.indexes()) {
      if (index.state() != v1::Index::BUILDING) continue;
      v1::MetadataCommand command;
      auto* end = command.mutable_end_index_build();
      end->set_collection_id(id);
      end->set_index_id(index.id());
      for (const auto& [copy, status] : building->settled) {
        end->add_copies(copy.second);
        for (const v1::CopyIndex& built : status.indexes()) {
          if (built.definition().id() == index.id() && built.state() == v1::CopyIndex::FAILED) {
            end->set_problem(built.problem());
          }
        }
      }
      if (end->problem().empty() && LacksEntries(index)) continue;
      building->proposing = true;
      node_->Propose(term_, std::move(command),
                     [self = weak_from_this(), id](const absl::StatusOr<v1::CommandResult>& result) {
                       auto loop = self.lock();
                       if (!loop) return;
                       const bool done = result.ok() && result->code() == 0;
                       loop->Post([=](Loop& loop) { loop.OnProposed(id, done); });
                     });
      return;  // the next index follows after the answer
    }
    if (UnreadyGlobalIndex(entry.record) != nullptr) return;  // its next stage is a new revision
    done_[id] = building->schema_revision;
    building_.erase(id);
    MutexLock lock(mutex_);
    progress_.erase(id);
  }

  void OnProposed(uint32_t id, bool done) {
    const auto found = building_.find(id);
    if (found == building_.end()) return;
    found->second.proposing = false;
    // If it was refused, a chunk has moved to a copy that was not asked yet.
    done ? Advance(id) : Pause(id, &found->second);
  }

  Node* const node_;
  bool leading_ = false;
  Term term_;
  std::map<uint32_t, Building> building_;
  std::map<uint32_t, uint64_t> done_;  // the revision at which all copies had the indexes
  mutable Mutex mutex_;
  std::map<uint32_t, IndexProgress> progress_ ABSL_GUARDED_BY(mutex_);
  // The last revision that all copies know; they may still be building.
  std::map<uint32_t, uint64_t> told_ ABSL_GUARDED_BY(mutex_);
  ConditionVariable told_changed_;
  Timer timer_;
  Executor executor_;
};

IndexBackend::IndexBackend(Node* node) : loop_(std::make_shared<Loop>(node)) {}
IndexBackend::~IndexBackend() {
  Stop();
}
void IndexBackend::StartLeading(Term term) {
  loop_->Post([term](Loop& loop) { loop.StartLeading(term); });
}
void IndexBackend::StopLeading() {
  loop_->Post([](Loop& loop) { loop.StopLeading(); });
}
void IndexBackend::Changed(std::vector<uint32_t> collections) {
  loop_->Post([collections = std::move(collections)](Loop& loop) { loop.Look(collections); });
}
void IndexBackend::TellAgain(std::string shard) const {
  loop_->Post([shard = std::move(shard)](Loop& loop) { loop.TellAgain(shard); });
}
std::optional<IndexProgress> IndexBackend::Progress(CollectionId collection) const {
  return loop_->Progress(collection);
}
bool IndexBackend::AwaitShards(CollectionId collection, uint64_t schema_revision, MonotonicTime deadline) const {
  return loop_->AwaitShards(collection, schema_revision, deadline);
}
void IndexBackend::Stop() {
  loop_->Stop();
}

}  // namespace terrane::metadata
