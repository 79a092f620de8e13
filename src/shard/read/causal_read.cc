#include "shard/read/causal_read.h"

#include <algorithm>
#include <utility>

#include "common/base/status.h"
#include "common/runtime/task.h"
#include "shard/read/request_query.h"
#include "shard/transaction/transaction_path.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

// With more prepared documents in its ranges, a read waits without looking at them.
constexpr int kMostPreparedToLookAt = 1000;

// Finds the prepared transactions that change the result of a read. Others may wait for a dead shard.
class ConcerningCommits {
 public:
  ConcerningCommits(const Core& core, const CausalRead& read)
      : core_(core), read_(read), filter_(ParseFilter(read.filter, read.now_ms)) {}

  PreparedList Find() {
    PreparedList found;
    const std::shared_ptr<const PreparedList> all = core_.applier->locks().All();
    for (const SharedPrepared& prepared : *all) {
      if (prepared->LocksIn(read_.ranges) && Concerns(*prepared)) found.push_back(prepared);
    }
    return found;
  }

 private:
  bool Concerns(const Prepared& prepared) {
    for (const v1::WriteEntry& part : prepared.entry().parts()) {
      const auto concerns = [&](const v1::Change& change) { return Concerns(CopyId(part.copy_id()), change); };
      if (std::ranges::any_of(part.changes(), concerns)) return true;
    }
    return false;
  }

  bool Concerns(CopyId copy, const v1::Change& change) {
    const auto has = [&](const CopyRange& one) { return one.first == copy && one.second.Contains(change.shard_key()); };
    if ((!read_.id.empty() && change.id() != read_.id) || std::ranges::none_of(read_.ranges, has)) return false;
    if (++looked_at_ > kMostPreparedToLookAt || (!change.document().empty() && Matches(change.document()))) return true;
    const auto view = core_.store->View(copy);
    if (!view.ok()) return true;
    const auto old = (*view)->GetDocument(copy, change.shard_key(), change.id());
    return !old.ok() || (old->has_value() && Matches(**old));
  }

  // Check fails for a filter that needs an index, such as $text.
  bool Matches(std::string_view bson) const { return !filter_.ok() || filter_->Check(bson).value_or(true); }

  const Core& core_;
  const CausalRead& read_;
  const absl::StatusOr<document::Filter> filter_;
  int looked_at_ = 0;
};

Task<> WaitForCauses(const Core& core, CausalRead read) {
  if (read.after_time > core.applier->recent_changes().applied_time()) {
    // The time is often that of a write which was answered early. Then no entry is needed to close it.
    co_await Callback<bool>([&](auto then) { core.early_writes->WhenEnded([then] { then(true); }); });
    const auto on_worker = [&](auto then) {
      if (!core.executor->Post([&core, &read, then] { core.transactions->CloseTime(read.after_time, then); }))
        then(Unavailable("the server is overloaded or stopping"));
    };
    const absl::Status closed = co_await Callback(on_worker);
    // A wrong clock or an unfinished upgrade does not make the read fail. It still sees each acknowledged write.
    if (absl::IsUnavailable(closed)) co_return closed;
  }
  const auto await_commits = [&](auto then) {
    const auto look = [&core, &read, then] {
      if (!core.transactions->AwaitAll(ConcerningCommits(core, read).Find(), then)) then(absl::OkStatus());
    };
    if (!core.executor->Post(look)) then(Unavailable("the server is overloaded or stopping"));
  };
  co_return co_await Callback(await_commits);
}

}  // namespace

bool MayHaveToWait(const Core& core, const v1::ReadOptions& options) {
  if (!options.whole_commits() && options.after_time() == 0) return false;
  // The time comes first: the locks show all entries up to it.
  const bool waits =
      options.after_time() > core.applier->recent_changes().applied_time() || core.applier->locks().Any();
  return waits && core.proposer->ServingTerm().ok();
}

bool MayHaveToWait(const Core& core, const CausalRead& read) {
  return read.after_time > core.applier->recent_changes().applied_time() ||
         core.applier->locks().Find([&read](const Prepared& one) { return one.LocksIn(read.ranges); }) != nullptr;
}

void AwaitCauses(const Core& core, CausalRead read, DoneCallback then) {
  WhenEnded(WaitForCauses(core, std::move(read)), std::move(then));
}

}  // namespace terrane::shard
