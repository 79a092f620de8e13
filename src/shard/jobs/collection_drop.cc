#include "shard/jobs/collection_drop.h"

#include <future>

#include "common/base/status.h"
#include "migration/ownership/convert.h"
#include "shard/transaction/doubts.h"
#include "shard/transaction/transaction_path.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

absl::Status CheckNoOutcomeIsNeeded(const Core& core, const v1::DropCopy& drop) {
  if (!core.transactions->closures().CloseForDrop(CollectionId(drop.collection_id())))
    return Unavailable("a transaction of the collection is committing");
  const CopyId copy(drop.copy_id());
  const auto view = core.store->View(copy);
  if (!view.ok()) return absl::OkStatus();  // it is being removed already
  NeededOutcomes outcomes(core.list_prepared);
  const auto cursor = (*view)->Retries(copy, FromProto(drop.range()));
  for (v1::RetryRecord record; cursor->Valid(); cursor->Next()) {
    if (record.ParseFromArray(cursor->record().data(), static_cast<int>(cursor->record().size())))
      TERRANE_RETURN_IF_ERROR(outcomes.CheckUnneeded(record));
  }
  return cursor->status();
}

}  // namespace

absl::StatusOr<EntryResult> DropWithOutcomes(const Core& core, const v1::DropCopy& drop) {
  // The entry must have the same term. Another leader may have committed more transactions in between.
  TERRANE_ASSIGN_OR_RETURN(const Term term, core.proposer->ServingTerm());
  TERRANE_RETURN_IF_ERROR(CheckNoOutcomeIsNeeded(core, drop));
  v1::ShardEntry entry;
  *entry.mutable_drop_copy() = drop;
  const auto applied = std::make_shared<std::promise<replication::ProposeResult>>();
  std::future<replication::ProposeResult> pending = applied->get_future();
  core.proposer->Propose(term, std::move(entry),
                         [applied](replication::ProposeResult result) { applied->set_value(std::move(result)); });
  if (pending.wait_for(std::chrono::seconds(5)) != std::future_status::ready)
    return Unavailable("the entry was not applied in time");
  const replication::ProposeResult result = pending.get();
  if (const auto* outcome = std::any_cast<EntryResult>(&result.value)) return *outcome;
  return core.proposer->StatusOf(result);
}

}  // namespace terrane::shard
