#include "metadata/state/recent_commands.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/limits/change_scope.h"

namespace terrane::metadata {

void RecentCommands::Note(const State& state, const Applied& applied, uint64_t time) {
  std::set<uint32_t> collections(applied.collections.begin(), applied.collections.end());
  for (const v1::Chunk& chunk : applied.delta.chunks()) collections.insert(chunk.collection_id());
  for (const uint64_t id : applied.migrations) {
    if (const v1::Migration* const move = state.FindMigration(id)) collections.insert(move->collection_id());
  }
  // Their events may have a later time than the command.
  const std::deque<v1::NameChange>& names = state.name_changes();
  if (!names.empty()) time = std::max(time, names.back().hybrid_time());
  if (!state.schema_changes().empty()) time = std::max(time, state.schema_changes().back().hybrid_time());

  const MutexLock lock(mutex_);
  for (const uint32_t id : collections) {
    if (const State::CollectionEntry* const entry = state.FindCollection(CollectionId(id)))
      Add(entry->record.name(), time);
  }
  for (auto name = names.rbegin(); name != names.rend() && name->hybrid_time() > last_name_change_; ++name)
    Add(name->name(), time);
  if (!names.empty()) last_name_change_ = names.back().hybrid_time();
  if (!applied.delta.removed_shards().empty()) Add("", time);
}

void RecentCommands::Add(std::string_view name, uint64_t time) {
  changes_.push_back({changes_.empty() ? time : std::max(time, changes_.back().time), std::string(name)});
  if (changes_.size() <= kKept) return;
  if (unknown_until_) unknown_until_ = std::max(*unknown_until_, changes_.front().time);
  changes_.pop_front();
}

void RecentCommands::Forget() {
  const MutexLock lock(mutex_);
  unknown_until_.reset();
}

void RecentCommands::AssumeBefore(HybridClock& clock) {
  const MutexLock lock(mutex_);
  if (!unknown_until_) unknown_until_ = HybridSpan(clock.Wall() + HybridClock::kMaxAhead);
}

uint64_t RecentCommands::Latest() const {
  return std::max(unknown_until_.value_or(UINT64_MAX), changes_.empty() ? 0 : changes_.back().time);
}

void RecentCommands::Publish() {
  MutexLock lock(mutex_);
  const Polls::Ended ended = polls_.Take([latest = Latest()](uint64_t time) { return time < latest; });
  lock.unlock();
  Polls::Answer(ended);
}

std::vector<RecentCommands::Change> RecentCommands::After(uint64_t time) const {
  const MutexLock lock(mutex_);
  if (!unknown_until_) return {{time + 1, ""}};
  if (time < *unknown_until_) return {{Latest(), ""}};
  return {std::ranges::upper_bound(changes_, time, {}, &Change::time), changes_.end()};
}

bool RecentCommands::Concern(std::string_view scope, uint64_t from) const {
  const MutexLock lock(mutex_);
  return from <= unknown_until_.value_or(UINT64_MAX) ||
         std::any_of(std::ranges::lower_bound(changes_, from, {}, &Change::time), changes_.end(),
                     [scope](const Change& change) { return change.name.empty() || IsInScope(change.name, scope); });
}

void RecentCommands::Await(uint64_t caller, uint64_t time, std::function<bool()> cancelled,
                           std::function<void()> then) {
  MutexLock lock(mutex_);
  Polls::Poll poll{time, std::move(cancelled), std::move(then)};
  const Polls::Ended ended = Latest() <= time ? polls_.Add(caller, std::move(poll)) : Polls::Ended{std::move(poll)};
  lock.unlock();
  Polls::Answer(ended);
}

void RecentCommands::Stop() {
  MutexLock lock(mutex_);
  const Polls::Ended ended = polls_.Stop();
  lock.unlock();
  Polls::Answer(ended);
}

bool RecentCommands::stopped() const {
  const MutexLock lock(mutex_);
  return polls_.stopped();
}

}  // namespace terrane::metadata
