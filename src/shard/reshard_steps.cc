#include "shard/reshard_steps.h"

#include <set>
#include <utility>
#include <vector>

#include "common/status.h"
#include "ownership/convert.h"
#include "shard/rekeyed_page.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

constexpr std::chrono::seconds kReshardEntryTimeout(5);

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
  const std::vector<CopyId> list(copies.begin(), copies.end());
  TERRANE_ASSIGN_OR_RETURN(storage::CopyReferences references, core.store->Reference(list));
  return ReadRekeyedPage(*core.store->View(std::move(references)), request, page);
}

absl::Status RunReshardStep(const Core& core, const v1::ReshardStep& step, v1::ReshardAnswer* answer) {
  TERRANE_RETURN_IF_ERROR(core.proposer->ServingTerm().status());
  TERRANE_RETURN_IF_ERROR(core.proposer->CheckKnows(kReshardingLevel, "the steps of a resharding"));
  if (!step.entry().parts().empty()) TERRANE_RETURN_IF_ERROR(core.store->CheckSpace(step.ByteSizeLong()));
  if (step.after_time() != 0) TERRANE_RETURN_IF_ERROR(core.proposer->TakeOverTime(step.after_time()));
  v1::ShardEntry entry;
  *entry.mutable_reshard() = step.entry();
  TERRANE_ASSIGN_OR_RETURN(const EntryResult result,
                           core.proposer->ProposeAndWait(std::move(entry), kReshardEntryTimeout));
  TERRANE_RETURN_IF_ERROR(ToStatus(result, FromProto(step.entry().move())));
  const auto ownership = core.applier->View();
  const Filling* const filling = ownership->FillingOf(CollectionId(step.entry().collection_id()));
  if (filling != nullptr && !filling->collision.empty()) return InvalidArgument(filling->collision);
  TERRANE_ASSIGN_OR_RETURN(const uint64_t time, core.proposer->ReadTime(0));
  answer->set_time(time);
  answer->set_position(result.position.value());
  storage::ToProto(result.digest.documents, answer->mutable_digest());
  return absl::OkStatus();
}

}  // namespace terrane::shard
