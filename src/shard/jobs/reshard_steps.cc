#include "shard/jobs/reshard_steps.h"

#include <algorithm>
#include <future>
#include <set>
#include <utility>
#include <vector>

#include "common/base/status.h"
#include "migration/ownership/convert.h"
#include "migration/transfer/pacer.h"
#include "shard/state/rekeyed_page.h"
#include "shard/state/rivals.h"
#include "shard/transaction/transaction_path.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

constexpr std::chrono::seconds kReshardEntryTimeout(5);
// The governor leaves this much of a call's time for its entries. It keeps the rest of the debt for the next call.
constexpr std::chrono::seconds kTimeLeftForFilling(2);

absl::StatusOr<EntryResult> LogReshardEntry(const Core& core, v1::ShardEntry entry) {
  if (entry.reshard().kind() != v1::ReshardEntry::FENCE)
    return core.proposer->ProposeAndWait(std::move(entry), kReshardEntryTimeout);
  const auto applied = std::make_shared<std::promise<absl::StatusOr<EntryResult>>>();
  std::future<absl::StatusOr<EntryResult>> result = applied->get_future();
  core.transactions->Fence(std::move(entry),
                           [applied](absl::StatusOr<EntryResult> got) { applied->set_value(std::move(got)); });
  if (result.wait_for(kReshardEntryTimeout) == std::future_status::ready) return result.get();
  return absl::DeadlineExceededError("the entry was not applied in time; it may be later");
}

absl::StatusOr<EntryResult> RunReshardEntry(const Core& core, const v1::ReshardEntry& reshard) {
  if (!reshard.parts().empty()) TERRANE_RETURN_IF_ERROR(core.store->CheckSpace(reshard.ByteSizeLong()));
  v1::ShardEntry entry;
  *entry.mutable_reshard() = reshard;
  TERRANE_ASSIGN_OR_RETURN(EntryResult result, LogReshardEntry(core, std::move(entry)));
  TERRANE_RETURN_IF_ERROR(ToStatus(result, FromProto(reshard.move())));
  const auto ownership = core.applier->View();
  const Filling* const filling = ownership->FillingOf(CollectionId(reshard.collection_id()));
  if (filling != nullptr && !filling->collision.empty()) return InvalidArgument(filling->collision);
  return result;
}

absl::Status CheckHasNoRivals(const Core& core, CollectionId collection) {
  const auto ownership = core.applier->View();
  const Filling* const filling = ownership->FillingOf(collection);
  if (filling == nullptr || filling->rivals == 0) return absl::OkStatus();
  for (const OwnedChunk* chunk : ownership->All()) {
    if (chunk->collection != collection) continue;
    const std::vector<CopyId> copies = {chunk->copy};
    TERRANE_ASSIGN_OR_RETURN(storage::CopyReferences references, core.store->Reference(copies));
    const auto view = core.store->View(std::move(references));
    const auto rival = view->IndexEntries(chunk->copy, kIndexOfRivals, KeyRange());
    if (rival->Valid()) return InvalidArgument(WhyRivalsCollide(rival->id()));
    TERRANE_RETURN_IF_ERROR(rival->status());
  }
  return InvalidArgument("two documents with the same _id have the same new shard key");
}

}  // namespace

absl::Status ReadRekeyed(const Core& core, const v1::ReadRekeyedRequest& request, v1::RekeyedPage* page) {
  TERRANE_RETURN_IF_ERROR(core.proposer->ServingTerm().status());
  const auto ownership = core.applier->View();
  const bool whole_collection = request.kind() == v1::ReadRekeyedRequest::CHANGES;
  std::set<CopyId> copies;
  for (const OwnedChunk* chunk : ownership->All()) {
    if (chunk->collection != CollectionId(request.route().collection_id())) continue;
    if (whole_collection || chunk->copy == CopyId(request.route().copy_id())) copies.insert(chunk->copy);
  }
  if (copies.empty()) return NotFound("the shard has no such chunk");
  for (const CopyId copy : copies)
    page->set_locked_ms(std::max<int64_t>(page->locked_ms(), core.transactions->LockedFor(copy, KeyRange()).count()));
  const std::vector<CopyId> list(copies.begin(), copies.end());
  TERRANE_ASSIGN_OR_RETURN(storage::CopyReferences references, core.store->Reference(list));
  return ReadRekeyedPage(*core.store->View(std::move(references)), request, core.applier->feature_level(), page);
}

absl::Status RunReshardStep(const Core& core, const v1::ReshardStep& step, v1::ReshardAnswer* answer) {
  TERRANE_RETURN_IF_ERROR(core.proposer->ServingTerm().status());
  TERRANE_RETURN_IF_ERROR(core.proposer->CheckKnows(kReshardingLevel, "the steps of a resharding"));
  if (step.after_time() != 0) TERRANE_RETURN_IF_ERROR(core.proposer->TakeOverTime(step.after_time()));
  TERRANE_ASSIGN_OR_RETURN(const EntryResult result, RunReshardEntry(core, step.entry()));
  // Only the seal after the fences has a time. All changes have arrived then.
  if (step.entry().kind() == v1::ReshardEntry::SEAL && step.after_time() != 0)
    TERRANE_RETURN_IF_ERROR(CheckHasNoRivals(core, CollectionId(step.entry().collection_id())));
  TERRANE_ASSIGN_OR_RETURN(const uint64_t time, core.proposer->ReadTime(0));
  answer->set_time(time);
  answer->set_position(result.position.value());
  storage::ToProto(result.digest.documents, answer->mutable_digest());
  return absl::OkStatus();
}

absl::Status StoreRekeyed(const Core& core, const CallState& call, const v1::StoreRekeyedRequest& request) {
  TERRANE_RETURN_IF_ERROR(core.proposer->ServingTerm().status());
  TERRANE_RETURN_IF_ERROR(core.proposer->CheckKnows(kDirectReshardingLevel, "documents from other shards"));
  const Clock& clock = *Clock::System();
  const auto must_hurry = [&] {
    return !call.Check(clock).ok() || (call.deadline && clock.Now() + kTimeLeftForFilling >= *call.deadline);
  };
  for (const v1::ReshardEntry& entry : request.entries()) {
    // All other steps belong to the metadata service.
    if (entry.kind() != v1::ReshardEntry::FILL || !entry.has_sender())
      return FailedPrecondition("a shard may only send documents, and must name itself");
    TERRANE_RETURN_IF_ERROR(call.Check(clock));
    TERRANE_RETURN_IF_ERROR(RunReshardEntry(core, entry).status());
    if (request.has_pace() && core.pacer != nullptr)
      core.pacer->Pace(static_cast<int64_t>(entry.ByteSizeLong()), Pacer::Side::kTarget, request.pace(), must_hurry);
  }
  return absl::OkStatus();
}

}  // namespace terrane::shard
