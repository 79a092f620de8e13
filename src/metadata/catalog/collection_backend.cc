#include "metadata/catalog/collection_backend.h"

#include <algorithm>
#include <atomic>
#include <deque>
#include <map>
#include <set>

#include "common/base/status.h"
#include "common/runtime/executor.h"
#include "common/runtime/logging.h"
#include "common/runtime/timer.h"
#include "metadata/catalog/collection_steps.h"
#include "metadata/node.h"
#include "metadata/state/resharding.h"
#include "net/rpc/status.h"

namespace terrane::metadata {
namespace {

constexpr int kInFlight = 32;  // steps of one collection that may run at once
constexpr std::chrono::seconds kStepTimeout(5);
constexpr std::chrono::milliseconds kFirstPause(20);
constexpr std::chrono::milliseconds kGreatestStepPause(1000);
constexpr std::chrono::milliseconds kLookAfterMoves(100);
// How long a shard may take to elect a leader or to restart.
constexpr std::chrono::seconds kCreationPatience(3);
// How many records of ended moves are kept, so that users can look at them.
constexpr size_t kKeptMigrations = 1000;

struct Told {
  std::string shard;
  migration::StepRequest step;
};

migration::StepRequest DropStep(const State& state, const v1::Chunk& chunk) {
  v1::DropCopyStep step;
  step.mutable_entry()->set_retries_until_ms(state.former_collections().RetriesNeededUntil(chunk.collection_id()));
  step.mutable_entry()->set_epoch(state.epoch());
  step.mutable_entry()->set_collection_id(chunk.collection_id());
  step.mutable_entry()->set_copy_id(chunk.copy_id());
  *step.mutable_entry()->mutable_range() = chunk.range();
  return step;  // has no move, because the collection is dropped
}

// For a collection that replaces an empty one: removes the chunk of the other one, unless it has documents by now.
std::optional<Told> DropEmptyStep(const State& state, uint32_t id) {
  const auto* entry = state.FindCollection(CollectionId(id));
  const auto* replaced = entry == nullptr ? nullptr : state.FindCollection(CollectionId(entry->record.replaces()));
  if (replaced == nullptr) return std::nullopt;
  const v1::Chunk& chunk = replaced->chunks.begin()->second;
  v1::DropEmptyStep step;
  auto* drop = step.mutable_entry();
  drop->mutable_move()->set_migration_id(entry->record.replacement_move());
  drop->mutable_move()->set_attempt(1);
  drop->set_collection_id(chunk.collection_id());
  drop->set_copy_id(chunk.copy_id());
  *drop->mutable_range() = chunk.range();
  return Told{chunk.shard(), step};
}

// Makes the shard refuse a late repetition of that step.
migration::StepRequest EndStep(const v1::DropEmptyCopy& drop) {
  v1::EndAttemptStep step;
  *step.mutable_entry()->mutable_move() = drop.move();
  step.mutable_entry()->set_collection_id(drop.collection_id());
  step.mutable_entry()->set_copy_id(drop.copy_id());
  *step.mutable_entry()->mutable_range() = drop.range();
  return step;
}

// Whether the chunk has documents, or an earlier leader has given up already.
bool IsRefused(const absl::Status& status) {
  const v1::ErrorDetail::Reason reason = rpc::ReasonOf(status);
  return reason == v1::ErrorDetail::NOT_EMPTY || reason == v1::ErrorDetail::STALE_ATTEMPT;
}

// A collection that is being created or dropped.
struct Task {
  v1::Collection::State state = v1::Collection::READY;
  // For a collection that replaces an empty one. First all shards create its chunks. Then the other one is removed,
  // unless it is in use; in that case this one is given up.
  enum class Replaced { kNone, kThere, kAsked, kInUse } replaced = Replaced::kNone;
  std::deque<Told> waiting;
  int in_flight = 0;
  bool proposing = false;
  bool paused = false;
  std::map<std::string, MonotonicTime> silent;  // shards whose last answer was an error, and since when
  std::chrono::milliseconds pause = kFirstPause;
  uint64_t generation = 0;
};

}  // namespace

class CollectionBackend::Loop : public std::enable_shared_from_this<CollectionBackend::Loop> {
 public:
  explicit Loop(Node* node) : node_(node), executor_("collections", 1) {}

  void Stop() {
    timer_.Stop();
    executor_.Stop();
  }
  void Post(std::function<void(Loop&)> fn) {
    (void)executor_.Post([self = weak_from_this(), fn = std::move(fn)] {
      if (auto loop = self.lock()) fn(*loop);
    });
  }
  // Calls `look` a little later, unless such a call is due already. From any thread.
  void LookSoon(std::function<void()> look) {
    if (looks_soon_.exchange(true)) return;
    timer_.After(kLookAfterMoves, [this, look = std::move(look)] {
      looks_soon_ = false;
      look();
    });
  }

  void StartLeading(Term term) {
    leading_ = true;
    term_ = term;
    forgetting_ = false;
    tasks_.clear();
    Look();
  }
  void StopLeading() {
    leading_ = false;
    tasks_.clear();
  }

  // Starts tasks for new and dropped collections, and continues the others.
  void Look() {
    if (!leading_) return;
    std::vector<v1::Collection> moving = node_->Read([](const State& state) {
      std::vector<v1::Collection> moving;
      std::set<uint32_t> kept;
      for (const State::CollectionEntry* entry : state.UnsettledCollections()) {
        if (KeepsOldDocuments(entry->record)) kept.insert(entry->record.replaces());
        if (entry->record.state() != v1::Collection::READY && !IsBeingFilled(entry->record))
          moving.push_back(entry->record);
      }
      std::erase_if(moving, [&](const v1::Collection& record) { return kept.contains(record.id()); });
      return moving;
    });
    std::erase_if(tasks_, [&](const auto& task) {
      return std::none_of(moving.begin(), moving.end(), [&](const auto& record) { return record.id() == task.first; });
    });
    for (const v1::Collection& record : moving) {
      Task& task = tasks_[record.id()];
      if (task.generation == 0 || task.state != record.state()) Begin(record, &task);
      Advance(record.id());
    }
    Forget();
  }

  // Only this thread commits that a collection is ready, so a collection that is dropped here was never ready.
  void GiveUp(uint32_t id, const std::function<void(std::string)>& done) {
    auto found = tasks_.find(id);
    // While a collection is being replaced, it continues to serve, so there is no hurry.
    if (found == tasks_.end() || found->second.state != v1::Collection::CREATING || found->second.proposing ||
        found->second.replaced != Task::Replaced::kNone) {
      return done("");
    }
    const auto silent = std::find_if(found->second.silent.begin(), found->second.silent.end(), [&](const auto& shard) {
      return node_->clock()->Now() - shard.second >= kCreationPatience;
    });
    const std::string name = node_->Read([&](const State& state) {
      const auto* entry = state.FindCollection(CollectionId(id));
      return entry == nullptr ? "" : entry->record.name();
    });
    if (silent == found->second.silent.end() || name.empty()) return done("");
    v1::MetadataCommand command;
    command.mutable_drop_collection()->set_name(name);
    Propose(id, &found->second, std::move(command),
            [done, shard = silent->first](bool dropped) { done(dropped ? shard : ""); });
  }

 private:
  void Begin(const v1::Collection& record, Task* task) {
    *task = Task();
    task->state = record.state();
    task->generation = ++generations_;
    if (record.state() == v1::Collection::CREATING && record.replaces() != 0) task->replaced = Task::Replaced::kThere;
    node_->Read([&](const State& state) {
      const auto* entry = state.FindCollection(CollectionId(record.id()));
      if (entry == nullptr) return;
      for (const auto& [min, chunk] : entry->chunks) {
        task->waiting.push_back({chunk.shard(), record.state() == v1::Collection::CREATING ? CreateStep(record, chunk)
                                                                                           : DropStep(state, chunk)});
      }
    });
  }

  bool HasActiveMoves(uint32_t id) const {
    return node_->Read([&](const State& state) {
      for (const auto& [migration_id, record] : state.migrations()) {
        if (record.collection_id() == id && !migration::IsEnded(migration::StageOf(record))) return true;
      }
      return false;
    });
  }

  void Advance(uint32_t id) {
    auto found = tasks_.find(id);
    if (found == tasks_.end()) return;
    Task& task = found->second;
    if (task.paused || task.proposing) return;
    if (task.state == v1::Collection::DROPPING) {
      // The coordinator ends the moves first. When their records change, this function is called again. A move that was
      // committed in the meantime has changed the copies, so start again.
      if (HasActiveMoves(id)) {
        task.generation = 0;
        return;
      }
    }
    while (!task.waiting.empty() && task.in_flight < kInFlight) {
      Told told = std::move(task.waiting.front());
      task.waiting.pop_front();
      ++task.in_flight;
      node_->shards().Send(
          told.shard, told.step, kStepTimeout,
          [self = weak_from_this(), id, generation = task.generation,
           told](absl::StatusOr<migration::StepAnswer> answer) {
            auto loop = self.lock();
            if (!loop) return;
            loop->Post([=, status = answer.status()](Loop& loop) { loop.OnAnswer(id, generation, told, status); });
          });
    }
    if (task.in_flight == 0 && task.waiting.empty()) Finish(id, &task);
  }

  void OnAnswer(uint32_t id, uint64_t generation, const Told& told, const absl::Status& status) {
    auto found = tasks_.find(id);
    if (found == tasks_.end() || found->second.generation != generation) return;
    Task& task = found->second;
    --task.in_flight;
    if (status.ok()) {
      task.pause = kFirstPause;
      task.silent.erase(told.shard);
    } else if (const auto* drop = std::get_if<v1::DropEmptyStep>(&told.step); drop != nullptr && IsRefused(status)) {
      task.replaced = Task::Replaced::kInUse;
      task.waiting.push_back({told.shard, EndStep(drop->entry())});
    } else {
      task.silent.try_emplace(told.shard, node_->clock()->Now());
      LogWarn("collections", "cannot create or drop chunks on a shard; trying again",
              {{"collection", id}, {"shard", told.shard}, {"status", status}});
      task.waiting.push_back(told);
      Pause(id, &task);
    }
    Advance(id);
  }

  void Pause(uint32_t id, Task* task) {
    if (task->paused) return;
    task->paused = true;
    timer_.After(task->pause, [self = weak_from_this(), id, generation = task->generation] {
      auto loop = self.lock();
      if (!loop) return;
      loop->Post([=](Loop& loop) {
        auto found = loop.tasks_.find(id);
        if (found == loop.tasks_.end() || found->second.generation != generation) return;
        found->second.paused = false;
        loop.Advance(id);
      });
    });
    task->pause = std::min(task->pause * 2, kGreatestStepPause);
  }

  void Finish(uint32_t id, Task* task) {
    if (task->replaced == Task::Replaced::kThere) {
      task->replaced = Task::Replaced::kAsked;
      auto step = node_->Read([id](const State& state) { return DropEmptyStep(state, id); });
      if (!step) return;  // both are being dropped
      task->waiting.push_back(*std::move(step));
      return Advance(id);
    }
    v1::MetadataCommand command;
    if (task->replaced == Task::Replaced::kInUse) {
      command.mutable_give_up_sharding()->set_collection_id(id);
    } else if (task->state == v1::Collection::CREATING) {
      command.mutable_collection_ready()->set_collection_id(id);
    } else {
      command.mutable_collection_gone()->set_collection_id(id);
    }
    Propose(id, task, std::move(command), [](bool) {});
  }

  // Proposes the last command of a task. Until it is answered, the task does nothing else.
  void Propose(uint32_t id, Task* task, v1::MetadataCommand command, std::function<void(bool done)> then) {
    task->proposing = true;
    node_->Propose(term_, std::move(command),
                   [self = weak_from_this(), id, generation = task->generation,
                    then = std::move(then)](absl::StatusOr<v1::CommandResult> result) {
                     const bool done = result.ok() && result->code() == 0;
                     then(done);
                     auto loop = self.lock();
                     if (!loop) return;
                     loop->Post([=](Loop& loop) {
                       auto found = loop.tasks_.find(id);
                       if (found == loop.tasks_.end() || found->second.generation != generation) return;
                       found->second.proposing = false;
                       if (!done) loop.Pause(id, &found->second);
                     });
                   });
  }

  // Removes the records of the oldest ended moves.
  void Forget() {
    if (forgetting_) return;
    uint64_t below = 0;
    node_->Read([&](const State& state) {
      size_t surplus = state.migrations().size() > kKeptMigrations + kKeptMigrations / 4
                           ? state.migrations().size() - kKeptMigrations
                           : 0;
      // By a lost chunk, or by a collection that replaces another one.
      uint64_t needed = state.lost_chunks().empty() ? UINT64_MAX : state.lost_chunks().begin()->first;
      for (const State::CollectionEntry* entry : state.UnsettledCollections()) {
        if (IsBeingResharded(entry->record)) needed = std::min(needed, entry->record.resharding().id());
        if (entry->record.replacement_move() != 0 && entry->record.state() == v1::Collection::CREATING) {
          needed = std::min(needed, entry->record.replacement_move());
        }
      }
      for (const auto& [id, record] : state.migrations()) {
        if (surplus-- == 0 || id >= needed || !migration::IsEnded(migration::StageOf(record))) break;
        below = id + 1;
      }
    });
    if (below == 0) return;
    forgetting_ = true;
    v1::MetadataCommand command;
    command.mutable_forget_migrations()->set_below(below);
    node_->Propose(term_, std::move(command), [self = weak_from_this()](absl::StatusOr<v1::CommandResult>) {
      if (auto loop = self.lock()) loop->Post([](Loop& loop) { loop.forgetting_ = false; });
    });
  }

  Node* const node_;
  bool leading_ = false;
  bool forgetting_ = false;
  Term term_;
  uint64_t generations_ = 0;
  std::map<uint32_t, Task> tasks_;
  std::atomic<bool> looks_soon_ = false;
  Timer timer_;
  Executor executor_;
};

CollectionBackend::CollectionBackend(Node* node)
    : loop_(std::make_shared<Loop>(node)),
      indexes_(std::make_unique<IndexBackend>(node)),
      resharder_(node),
      global_indexes_(node, indexes_.get()) {}
CollectionBackend::~CollectionBackend() {
  Stop();
}
void CollectionBackend::StartLeading(Term term) {
  loop_->Post([term](Loop& loop) { loop.StartLeading(term); });
  indexes_->StartLeading(term);
  resharder_.Lead(term);
  global_indexes_.Lead(true);
}
void CollectionBackend::StopLeading() {
  loop_->Post([](Loop& loop) { loop.StopLeading(); });
  indexes_->StopLeading();
  resharder_.Lead(std::nullopt);
  global_indexes_.Lead(false);
}
void CollectionBackend::Changed(std::vector<uint32_t> collections) {
  loop_->Post([](Loop& loop) { loop.Look(); });
  if (!collections.empty()) global_indexes_.Changed();
  indexes_->Changed(std::move(collections));
  resharder_.Changed();
}
void CollectionBackend::MovesChanged() {
  loop_->LookSoon([this] { Changed({}); });
}
void CollectionBackend::GiveUp(CollectionId id, std::function<void(std::string)> done) {
  loop_->Post([id, done = std::move(done)](Loop& loop) { loop.GiveUp(id.value(), done); });
}
void CollectionBackend::Stop() {
  global_indexes_.Stop();
  loop_->Stop();
  indexes_->Stop();
  resharder_.Stop();
}

}  // namespace terrane::metadata
