#include "shard/write/many_run.h"

#include <algorithm>
#include <utility>

#include "common/base/crc32c.h"
#include "common/base/status.h"
#include "net/rpc/transaction_errors.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

bool HasSucceeded(const Target& target) {
  return target.is_done && (target.error.ok() || rpc::AsksForTransaction(target.error));
}

}  // namespace

void AddCounts(const v1::RetryRecord& counts, v1::RetryRecord* sum) {
  sum->set_matched(sum->matched() + counts.matched());
  sum->set_modified(sum->modified() + counts.modified());
  sum->set_deleted(sum->deleted() + counts.deleted());
}

absl::Status ManyRun::AddTarget(Target target) {
  if (!modification_) {
    TERRANE_ASSIGN_OR_RETURN(modification_, Modification::Parse(core_, call_, route_, statement()));
  }
  target.statement = &statement();
  target.modification = &*modification_;
  targets_.push_back(std::move(target));
  return absl::OkStatus();
}

Task<> ManyRun::ChangeTargets() {
  TERRANE_CO_RETURN_IF_ERROR(co_await Change(targets_));
  co_return targets_.empty() || HasSucceeded(targets_[0]) ? absl::OkStatus() : targets_[0].error;
}

std::span<const Target> ManyRun::ReportTargets(v1::WriteResult* result, v1::RangeProgress* progress,
                                               v1::ShardWriteResponse* response) const {
  response->set_write_time(std::max(response->write_time(), entry_times_.last()));
  const std::span<const Target> done(targets_.begin(), std::ranges::find_if_not(targets_, HasSucceeded));
  for (const Target& target : done) {
    if (target.error.ok()) {
      AddCounts(target.counts, result->mutable_counts());
      result->mutable_taken()->Add(target.taken.begin(), target.taken.end());
      continue;
    }
    v1::DocumentId& deferred = *progress->add_deferred();
    deferred.mutable_shard_key()->assign(target.place.first);
    deferred.mutable_id()->assign(target.place.second);
  }
  return done;
}

// Only its retry record keeps a followed document from a second change. A transaction reads a snapshot.
bool ManyRun::MayHaveKeyChanges() const {
  const uint64_t began = statement().search().began();
  return began != 0 && !request_.session().empty() && call_.statement == nullptr && key_changes().MayHaveAfter(began);
}

void ManyRun::AddFollowed(const KeyChange& change, uint64_t follows, v1::WriteResult* result) {
  v1::ListedMatch& followed = *result->add_followed();
  followed.set_shard_key(change.to);
  followed.set_id(change.id);
  followed.set_follows(follows != 0 ? follows : uint64_t{Crc32c(change.from)} + 1);
  followed.set_arrived(change.time);
}

}  // namespace terrane::shard
