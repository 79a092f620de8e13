// The rules for a change that reach beyond its document: one `_id` on a shard, unique and global indexes, and one document from equal upserts.
#include <algorithm>

#include "net/rpc/transaction_errors.h"
#include "shard/state/applier.h"
#include "shard/state/proposer.h"
#include "shard/transaction/transaction_statement.h"
#include "shard/write/change_run.h"
#include "shard/write/global_values.h"

namespace terrane::shard {

bool ChangeRun::MayBringNewId(const Target& target) const {
  const v1::WriteStatement& statement = *target.statement;
  if (!checks_ids_ || target.place.second.empty()) return false;
  if (statement.kind() == v1::WriteStatement::INSERT) return !statement.keeps_id();
  return target.choice != nullptr ? target.choice->upsert.has_value() : statement.upsert();
}

absl::StatusOr<bool> ChangeRun::CheckNewId(Target* target, v1::Change* change, Drafting* drafting) const {
  const std::string_view id = target->place.second;
  // A write that shares the entry of another one has no latches.
  if (!std::ranges::binary_search(drafting->latched_ids, id) || drafting->new_ids.contains(id)) return false;
  if (!drafting->holders) {
    TERRANE_ASSIGN_OR_RETURN(IdHolders opened, IdHolders::Open(core_, CollectionId(route_.collection_id()), copy(),
                                                               drafting->latched_ids, call_.reach()));
    drafting->holders.emplace(std::move(opened));
  }
  const IdHolders& finder = *drafting->holders;
  TERRANE_ASSIGN_OR_RETURN(std::vector<IdHolders::Holder> holders, finder.Of(target->place, change->document()));
  if (call_.statement != nullptr)
    TERRANE_RETURN_IF_ERROR(call_.statement->FitHolders(finder, target->place, change->document(), &holders));
  const auto is_changed = [drafting](const IdHolders::Holder& one) {
    return drafting->draft.Find(one.place()) != nullptr;
  };
  if (std::ranges::any_of(holders, is_changed)) return false;
  if (holders.empty()) {
    drafting->new_ids.insert(id);
    change->set_new_id(call_.statement != nullptr);
  } else {
    drafting->has_met_id = true;
    target->error = DuplicateId(change->document());
  }
  return true;
}

absl::StatusOr<bool> ChangeRun::MeetsUniqueValue(const storage::ReadView& view, std::string_view old,
                                                 std::string_view document, Drafting* drafting) const {
  if (drafting->schema == nullptr || !drafting->schema->ChecksUnique()) return false;
  const DocumentVersions versions(old, document);
  for (const CopyIndex& index : drafting->schema->indexes) {
    if (!index.ChecksUnique() || index.Keeps(versions)) continue;
    const auto values_of = [&index](std::string_view bson) {
      return index.key->EntriesOf(bson).value_or(document::IndexKey::Entries()).values;
    };
    const std::vector<std::string> had = values_of(old);
    for (const std::string& values : values_of(document)) {
      if (std::ranges::binary_search(had, values)) continue;
      if (!drafting->unique_values.emplace(index.id(), values).second) return true;
      const auto entry = view.IndexEntries(copy(), index.prefix(), RangeOfKey(values));
      for (; entry->Valid(); entry->Next()) {
        const ChangeDraft::Version* const holder = drafting->draft.Find({entry->shard_key(), entry->id()});
        if (holder == nullptr || (holder->document && std::ranges::binary_search(values_of(*holder->document), values)))
          return true;
      }
      TERRANE_RETURN_IF_ERROR(entry->status());
    }
  }
  return false;
}

void ChangeRun::CheckOtherChunks(Target* target, const v1::Change& change, std::optional<std::string_view> old,
                                 const Drafting& drafting) const {
  absl::StatusOr<std::vector<v1::GlobalValue>> taken =
      TakenGlobalValues(drafting.schema.get(), target->place, old, change.document());
  target->error = taken.status();
  if (!taken.ok()) return;
  if (call_.statement != nullptr) {
    target->taken = *std::move(taken);
    return;
  }
  // Its proxy has not heard of the split yet. An equal upsert of another proxy would not wait for its latch.
  const auto is_split = [&] {
    const std::shared_ptr<const Ownership> ownership = core_.applier->View();
    const OwnedChunk* const chunk = ownership->At(copy(), target->place.first);
    return chunk != nullptr && chunk->range != KeyRange() && core_.proposer->Knows(kVersion02Level);
  };
  if (!taken->empty() || (!old && target->statement->scope() == v1::WriteStatement::FIRST_OF_RANGE && is_split()))
    target->error = rpc::NeedsTransaction();
}

}  // namespace terrane::shard
