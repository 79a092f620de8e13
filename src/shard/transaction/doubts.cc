#include "shard/transaction/doubts.h"

#include <algorithm>

#include "common/base/hybrid_clock.h"
#include "common/base/status.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

v1::FindShardRequest Doubt::OwnerRequest() const {
  v1::FindShardRequest request;
  request.set_collection_id(prepared->entry().primary_collection());
  request.set_shard_key(prepared->entry().primary().shard_key());
  return request;
}

std::optional<v1::AskOutcomeRequest> Doubt::Question(const v1::FindShardResponse& owner) const {
  if (owner.gone()) return std::nullopt;
  v1::AskOutcomeRequest request;
  *request.mutable_route() = owner.route();
  *request.mutable_primary() = prepared->entry().primary();
  *request.mutable_transaction() = prepared->entry().transaction();
  *request.mutable_attempt() = prepared->entry().attempt();
  request.set_give_up(give_up);
  request.set_replaced(owner.replaced());
  return request;
}

v1::ResolveEntry Doubt::Aborted() const {
  v1::ResolveEntry resolve;
  *resolve.mutable_attempt() = prepared->entry().attempt();
  return resolve;
}

std::vector<Doubt> Doubts::Due(const PreparedList& prepared, MonotonicTime now, WallTime log_wall) {
  std::vector<Doubt> due;
  std::map<uint64_t, MonotonicTime> still;
  for (const SharedPrepared& one : prepared) {
    const MonotonicTime since = still[one->time()] = first_seen_.try_emplace(one->time(), now).first->second;
    const auto age = std::max<std::chrono::nanoseconds>(now - since, log_wall - WallOfHybrid(one->time()));
    const auto is_earlier_piece = [&one](const Doubt& other) { return other.prepared->Is(one->entry().attempt()); };
    if (one->entry().piece() > 0 && std::ranges::any_of(due, is_earlier_piece)) continue;
    if (age >= kAskAfter) due.push_back({one, age >= std::chrono::milliseconds(one->entry().patience_ms())});
  }
  first_seen_ = std::move(still);
  return due;
}

absl::Status NeededOutcomes::CheckUnneeded(const v1::RetryRecord& record) {
  const v1::RetryId& attempt = record.prepared().attempt();
  for (const std::string& shard : record.prepared().shards()) {
    if (!held_.contains(shard) && !silent_.contains(shard)) {
      const auto list =
          list_ ? list_(shard) : absl::StatusOr<v1::ListPreparedResponse>(Unavailable("it was not asked"));
      if (list.ok()) {
        auto& held = held_[shard];
        for (const v1::RetryId& id : list->attempts()) held.emplace(id.session(), id.statement());
      } else {
        silent_[shard] = list.status();
      }
    }
    if (const auto silent = silent_.find(shard); silent != silent_.end())
      return Unavailable("shard ", shard, " may need the outcome of a transaction: ", MessageOf(silent->second));
    if (held_[shard].contains({attempt.session(), attempt.statement()}))
      return Unavailable("shard ", shard, " has not applied its part of a transaction yet");
  }
  return absl::OkStatus();
}

}  // namespace terrane::shard
