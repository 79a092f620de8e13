#include "proxy/write/value_commit.h"

#include <algorithm>
#include <deque>
#include <map>
#include <set>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "common/limits/feature_level.h"
#include "common/limits/transaction_limits.h"
#include "proxy/global/take_values.h"
#include "proxy/write/first_match.h"
#include "proxy/write/holder_write.h"
#include "proxy/write/ordered_commit.h"
#include "proxy/write/upserted.h"

namespace terrane::proxy {
namespace {

using AllCounts = std::vector<v1::RetryRecord>;

constexpr size_t kMostWritesByValue = 1000;
constexpr size_t kMostBytesByValue = 4 << 20;

bool Deletes(const Write& write) {
  return write.statement.kind() == v1::WriteStatement::DELETE;
}

bool HasLocalUniqueValues(const OpenCollection& collection) {
  return collection.definitions != nullptr && std::ranges::any_of(*collection.definitions, [](const v1::Index& index) {
           return (index.unique() || index.prepare_unique()) && !index.has_global() &&
                  !document::FindDirect(index.key(), "_id");
         });
}

// Each step returns false if the statements must run one after the other.
class ValueCommit {
 public:
  ValueCommit(const WriteContext& context, std::span<Write* const> writes)
      : context_(context), index_(writes[0]->value->index), writes_(writes), commit_(context) {}

  Task<absl::StatusOr<AllCounts>> Run() {
    co_await commit_.BeginWithAllWrites();
    bool is_ready = co_await FindHoldersOfValues();
    if (is_ready) is_ready = co_await ChangeHolders();
    if (is_ready) is_ready = co_await RuleOutEarlierAttempts();
    if (is_ready) is_ready = co_await Insert();
    if (!is_ready || !MissesHold()) {
      commit_.GiveUp();
      co_return AllCounts();
    }
    AllCounts counts;
    for (Step& step : steps_) {
      if (step.change != nullptr) commit_.Add(*step.change, step.counts, step.is_unseen, /*is_named=*/false);
      counts.push_back(std::move(step.counts));
    }
    TERRANE_CO_ASSIGN_OR_RETURN(const bool has_passed, co_await commit_.Commit());
    co_return has_passed ? std::move(counts) : AllCounts();
  }

 private:
  struct Step {
    const Write* listed = nullptr;
    const routing::GlobalEntry* entry = nullptr;
    Write* change = nullptr;  // names its document. Null: the statement changes nothing
    bool is_unseen = false;   // an insert that no shard has looked at
    v1::RetryRecord counts = {};
  };

  Task<bool> FindHoldersOfValues() {
    std::vector<std::string_view> names;
    for (const Write* const write : writes_) names.push_back(write->value->name);
    auto entries = co_await ReadEntries(commit_.inside(), *index_, names, Held::kInSnapshot);
    if (!entries.ok() || IsBeforeIndex(commit_.inside(), *index_)) co_return false;
    entries_ = *std::move(entries);
    std::set<std::pair<std::string_view, std::string_view>> holders;
    for (const Write* const write : writes_) {
      const auto found = entries_.find(write->value->name);
      if (found == entries_.end()) {
        steps_.push_back({write});
        continue;
      }
      const routing::GlobalEntry& entry = found->second;
      // A commit has one event for a document, which may have several values.
      if (entry.collection != context_.collection->id || holders.size() == kMostChangesInCommit ||
          !holders.emplace(entry.shard_key, entry.id).second)
        break;
      Write& change = changes_.emplace_back(Write{write->statement});
      change.statement.set_upsert(false);
      change.plan.id = entry.id;
      change.AimAt(entry.shard_key);
      steps_.push_back({write, &entry, &change});
    }
    co_return !steps_.empty();
  }

  Task<bool> ChangeHolders() {
    Lane lane;
    for (const Step& step : steps_) {
      if (step.change != nullptr) lane.push_back(step.change);
    }
    AllCounts counts(lane.size());
    const bool has_run = co_await commit_.Evaluate(lane, &counts, /*may_miss=*/true);
    auto next = counts.begin();
    for (Step& step : steps_) {
      if (step.change == nullptr) continue;
      step.counts.Swap(&*next++);
      if (step.counts.matched() == 0) step.change = nullptr;
    }
    co_return has_run;
  }

  // The commit itself meets the retry records only of the documents that it changes.
  Task<bool> RuleOutEarlierAttempts() {
    const auto may_have_had_another = [this](const Step& step) {
      return step.entry != nullptr && (step.change == nullptr || MayHaveChangedHands(context_, *step.entry));
    };
    if (!MayBeOlderThanIndex(context_, *index_) && std::ranges::none_of(steps_, may_have_had_another)) co_return true;
    const absl::StatusOr<bool> are_recorded = co_await HaveRetryRecords(
        context_, steps_.front().listed->statement.number(), steps_.back().listed->statement.number());
    co_return !are_recorded.value_or(true);
  }

  // A value without an entry needs no request. A shard must look at the others.
  Task<bool> Insert() {
    Lane seen;
    Lane unseen;
    std::vector<WantedEntry> absent;
    for (Step& step : steps_) {
      // A shard checks its own unique indexes after all updates, and this one may have freed a value of an earlier insert.
      if (step.change != nullptr && seen.size() + unseen.size() > 0 && HasLocalUniqueValues(*context_.collection))
        co_return false;
      if (step.change != nullptr || !step.listed->statement.upsert()) continue;
      const size_t before = absent.size();
      if (!MakeInsert(&step, &absent)) co_return false;
      step.is_unseen = step.entry == nullptr;
      (step.is_unseen ? unseen : seen).push_back(step.change);
      if (step.is_unseen) continue;
      // It runs after all updates, of which a later one may have freed its other values.
      if (absent.size() > before + 1 && UpdatesMayFreeValues()) co_return false;
      absent.resize(before);
    }
    AllCounts ignored(seen.size());
    const bool has_run = co_await commit_.Evaluate(seen, &ignored, /*may_miss=*/false);
    co_return has_run && (unseen.empty() || commit_.AddEntries(absent));
  }

  bool MakeInsert(Step* step, std::vector<WantedEntry>* wanted) {
    const v1::WriteStatement& upsert = step->listed->statement;
    absl::StatusOr<Upserted> upserted = MakeUpserted(context_, upsert);
    if (!upserted.ok() || upserted->needs_timestamps) return false;
    step->counts = std::move(upserted->counts);
    step->change = &changes_.emplace_back();
    v1::WriteStatement& insert = step->change->statement;
    SetInsert(std::move(upserted->made), &insert);
    insert.set_number(upsert.number());
    insert.set_checksum(upsert.checksum());
    insert.set_made_by_update(true);
    const size_t before = wanted->size();
    // Without the value, no entry would lead a repetition to the document.
    const auto is_named = [step](const WantedEntry& one) { return one.entry.name == step->listed->value->name; };
    return AddWantedEntriesOfInsert(context_, insert, wanted) &&
           std::ranges::any_of(std::span(*wanted).subspan(before), is_named);
  }

  bool UpdatesMayFreeValues() const {
    return std::ranges::any_of(steps_, [this](const Step& step) {
      return step.change != nullptr && !step.change->inserts() &&
             MayTakeValues(*context_.collection, step.change->statement);
    });
  }

  // Another statement of this commit may have given a document the value.
  bool MissesHold() {
    return commit_.attempt().WithChanges([this](const WriteSet& changes) {
      return std::ranges::none_of(steps_, [&](const Step& step) {
        const std::string& name = step.listed->value->name;
        return step.change == nullptr &&
               changes.Find({index_->entries(), routing::KeyOfEntry(name), routing::IdOfEntry(name)});
      });
    });
  }

  const WriteContext& context_;
  const std::shared_ptr<const OpenGlobalIndex> index_;
  const std::span<Write* const> writes_;
  OrderedCommit commit_;
  std::map<std::string, routing::GlobalEntry> entries_;
  std::vector<Step> steps_;  // for the first of writes_
  std::deque<Write> changes_;
};

}  // namespace

size_t CountWritesByValue(const WriteContext& context, std::span<Write* const> lane) {
  if (lane.size() < 2 || !lane[0]->value || context.caller == nullptr || context.in_transaction()) return 0;
  const OpenCollection& collection = *context.collection;
  const auto map = context.Map();
  if (map->feature_level() < kVersion03Level || context.environment->catalog->Frozen(collection) != nullptr) return 0;
  // A single chunk needs no entries to find its documents.
  const Write& first = *lane[0];
  if (!first.statement.upsert() && WayOf(context.RoutingBy(*map), first) != Way::kByValue) return 0;
  absl::flat_hash_set<std::string_view> names;
  size_t bytes = 0;
  for (const Write* const write : lane.first(std::min(lane.size(), kMostWritesByValue))) {
    const v1::WriteStatement& statement = write->statement;
    bytes += statement.update().size() + statement.filter().size();
    // The commit inserts last, so an insert must not find a value that a later delete has freed.
    if (!write->value || write->value->index != first.value->index || Deletes(*write) != Deletes(first) ||
        bytes > kMostBytesByValue || statement.has_returned() || MayTakeTimestamps(context, statement) ||
        MayChangeKey(collection, *write) || !names.insert(write->value->name).second)
      break;
  }
  return names.size() > 1 ? names.size() : 0;
}

Task<absl::StatusOr<AllCounts>> CommitByValue(const WriteContext& context, std::span<Write* const> writes) {
  ValueCommit commit(context, writes);
  co_return co_await commit.Run();
}

}  // namespace terrane::proxy
