#include "shard/state/change_effects.h"

#include <string_view>
#include <tuple>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "common/base/byte_patch.h"
#include "common/base/mutex.h"
#include "common/base/status.h"
#include "common/limits/feature_level.h"
#include "document/shard_key.h"
#include "shard/state/change_notes.h"
#include "shard/state/latches.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

using Value = std::optional<std::string_view>;

// What earlier changes of the same list have left. It refers to them.
class EarlierChanges {
 public:
  void Add(const ChangeEffect& effect) {
    const v1::Change& change = *effect.change;
    if (WritesDocument(change)) documents_[PlaceOf(effect)] = change.deleted() ? Value() : change.document();
    if (!change.retry().empty()) retries_[RetryOf(effect)] = change.retry_removed() ? Value() : change.retry();
  }
  // Null: they have not touched it.
  const Value* Document(const ChangeEffect& effect) const { return Find(documents_, PlaceOf(effect)); }
  const Value* Retry(const ChangeEffect& effect) const { return Find(retries_, RetryOf(effect)); }

 private:
  using Place = std::tuple<uint32_t, std::string, std::string>;
  using RetryName = std::tuple<Place, std::string, int64_t>;

  static Place PlaceOf(const ChangeEffect& effect) {
    return {effect.copy.value(), effect.change->shard_key(), effect.change->id()};
  }
  static RetryName RetryOf(const ChangeEffect& effect) { return {PlaceOf(effect), effect.session, effect.statement}; }
  template <typename Map, typename Key>
  static const Value* Find(const Map& map, const Key& key) {
    const auto found = map.find(key);
    return found == map.end() ? nullptr : &found->second;
  }

  absl::flat_hash_map<Place, Value> documents_;
  absl::flat_hash_map<RetryName, Value> retries_;
};

std::optional<std::string> CopyOf(const Value& value) {
  return value ? std::optional<std::string>(*value) : std::nullopt;
}

// A resharding keeps the document under this key too. Empty: it can have none.
std::string KeyUnder(const absl::StatusOr<document::ShardKeyPattern>& pattern, std::string_view document) {
  return pattern.ok() ? pattern->EncodeWithNulls(document).value_or("") : "";
}

void Describe(const OwnedChunk& chunk, const IndexesOfCopy* schema, const std::optional<std::string>& old,
              v1::Change& change, v1::ChangeNote* note) {
  FillNote(&change, old, chunk.shard_key, note);
  const bool has_pre_images = schema != nullptr && schema->options.pre_images();
  if (old && has_pre_images) note->set_before(*old);
  note->set_has_pre_images(has_pre_images && !note->steps().empty());
  if (!old || chunk.next_shard_key.empty()) return;
  const absl::StatusOr<document::ShardKeyPattern> next = document::ShardKeyPattern::Parse(chunk.next_shard_key);
  std::string key = KeyUnder(next, *old);
  if (change.deleted() || key != KeyUnder(next, change.document())) note->set_left_key(std::move(key));
}

absl::Status ComputeForDocument(const EffectSource& source, const EarlierChanges* earlier, ChangeEffect* effect) {
  v1::Change& change = *effect->change;
  const DocumentPlace place(change.shard_key(), change.id());
  std::optional<std::string> old;
  if (const Value* const left = earlier != nullptr && !change.added() ? earlier->Document(*effect) : nullptr) {
    old = CopyOf(*left);
  } else if (!change.added()) {
    TERRANE_ASSIGN_OR_RETURN(old, source.batch->GetDocument(effect->copy, place.first, place.second));
  }
  if (!change.patch().empty()) {
    std::optional<std::string> patched = ApplyPatch(old ? *old : std::string_view(), change.patch());
    if (!patched) return Aborted("a patch does not fit its document");
    source.held_bytes += patched->size();
    change.set_document(*std::move(patched));
    change.clear_patch();
  }
  const Value now = change.deleted() ? Value() : change.document();
  if (old) effect->difference.SubtractDocument(place.first, place.second, *old);
  if (old && effect->note != nullptr && source.feature_level >= kVersion02Level)
    storage::ToProto(storage::Digest() - effect->difference.documents, effect->note->mutable_replaced());
  if (now) effect->difference.AddDocument(place.first, place.second, *now);
  const IndexesOfCopy* const schema = source.indexes->Find(effect->copy);
  if (schema != nullptr && !schema->indexes.empty()) effect->edits = schema->EditsFor(place, {old, now});
  // Without a chunk, the entry will be refused.
  const OwnedChunk* const chunk = effect->note != nullptr ? source.ownership->At(effect->copy, place.first) : nullptr;
  if (chunk != nullptr) Describe(*chunk, schema, old, change, effect->note);
  effect->had_document = old.has_value();
  if (!old || chunk == nullptr) return absl::OkStatus();
  source.held_bytes += old->size();
  if (source.held_bytes <= EffectSource::kMostHeldBytes) effect->old = std::move(old);
  return absl::OkStatus();
}

absl::Status ComputeForRetry(const EffectSource& source, const EarlierChanges* earlier, ChangeEffect* effect) {
  const v1::Change& change = *effect->change;
  v1::RetryRecord record;
  // A newer version wrote this. It is not damage.
  if (!record.ParseFromString(change.retry()))
    return FailedPrecondition("the log holds a retry record that this program cannot read; start a newer version");
  effect->session = std::move(*record.mutable_id()->mutable_session());
  effect->statement = record.id().statement();
  std::optional<std::string> old;
  if (const Value* const left = earlier != nullptr && !change.added() ? earlier->Retry(*effect) : nullptr) {
    old = CopyOf(*left);
  } else if (!change.added()) {
    TERRANE_ASSIGN_OR_RETURN(
        old, source.batch->GetRetry(effect->copy, change.shard_key(), change.id(), effect->session, effect->statement));
  }
  effect->had_retry = old.has_value();
  if (old) effect->difference.SubtractRetry(change.shard_key(), change.id(), *old);
  if (!change.retry_removed()) effect->difference.AddRetry(change.shard_key(), change.id(), change.retry());
  return absl::OkStatus();
}

absl::Status Compute(const EffectSource& source, const EarlierChanges* earlier, ChangeEffect* effect) {
  if (WritesDocument(*effect->change) || !effect->change->patch().empty())
    TERRANE_RETURN_IF_ERROR(ComputeForDocument(source, earlier, effect));
  return effect->change->retry().empty() ? absl::OkStatus() : ComputeForRetry(source, earlier, effect);
}

}  // namespace

absl::Status ComputeEffects(const EffectSource& source, std::span<ChangeEffect> effects) {
  for (ChangeEffect& effect : effects)
    effect.name = DocumentLatch(effect.copy, effect.change->shard_key(), effect.change->id());
  if (effects.size() == 1) return Compute(source, nullptr, &effects[0]);

  // The first change of each document depends on no other one.
  std::vector<ChangeEffect*> first;
  absl::flat_hash_set<uint64_t> seen(effects.size());
  absl::flat_hash_set<uint64_t> repeated;
  for (ChangeEffect& effect : effects) {
    if (seen.insert(effect.name).second) {
      first.push_back(&effect);
    } else {
      repeated.insert(effect.name);
    }
  }
  struct {
    Mutex mutex;
    absl::Status status ABSL_GUARDED_BY(mutex);
  } shared;
  source.ForEach(first.size(), [&](size_t i) {
    if (const absl::Status status = Compute(source, nullptr, first[i]); !status.ok()) {
      const MutexLock lock(shared.mutex);
      shared.status.Update(status);
    }
  });
  const absl::Status& problem = ABSL_TS_UNCHECKED_READ(shared.status);  // all calls have returned
  if (!problem.ok() || repeated.empty()) return problem;

  EarlierChanges earlier;
  auto next_first = first.begin();
  for (ChangeEffect& effect : effects) {
    if (next_first != first.end() && *next_first == &effect) {
      ++next_first;
    } else {
      TERRANE_RETURN_IF_ERROR(Compute(source, &earlier, &effect));
    }
    if (repeated.contains(effect.name)) earlier.Add(effect);
  }
  return absl::OkStatus();
}

}  // namespace terrane::shard
