// The commands that rebuild indexes with other libraries. catalog/library_upgrade.h proposes them.
#include <algorithm>

#include "metadata/state/global_indexes.h"
#include "metadata/state/index_variants.h"
#include "metadata/state/transition.h"

namespace terrane::metadata {

absl::Status Transition::Apply(const v1::MetadataCommand::ChangeVariants& command) {
  const auto entry = state_.collections_.find(command.collection_id());
  if (entry == state_.collections_.end() || entry->second.record.state() != v1::Collection::READY)
    return absl::OkStatus();
  v1::Collection& record = entry->second.record;
  TERRANE_RETURN_IF_ERROR(RefuseWhileResharded(record, "its indexes are rebuilt"));
  const int before = record.indexes_size();
  EraseIndexes(&record, [&command](const v1::Index& index) {
    return IsVariant(index) && std::ranges::count(command.dropped(), index.id()) > 0;
  });
  bool has_changed = record.indexes_size() != before;
  for (const v1::MetadataCommand::ChangeVariants::Added& added : command.added()) {
    const auto index = std::ranges::find(record.indexes(), added.index_id(), &v1::Index::id);
    if (index == record.indexes().end() || index->state() != v1::Index::READY || HasVariant(record, index->name()))
      continue;
    v1::Index variant = *index;
    variant.set_variant(v1::Index::NEXT);
    variant.set_fingerprint(added.fingerprint());
    variant.clear_global();
    AddIndex(variant, &record);
    has_changed = true;
  }
  if (has_changed) TellSchema(&record);
  return absl::OkStatus();
}

absl::Status Transition::Apply(const v1::MetadataCommand::SwitchLibraries& command) {
  std::vector<v1::Collection*> switching;
  for (auto& [id, entry] : state_.collections_) {
    if (entry.record.state() != v1::Collection::READY) continue;
    for (const v1::Index& index : entry.record.indexes()) {
      if (index.variant() != v1::Index::NEXT) continue;
      if (index.state() != v1::Index::READY || LacksEntries(index))
        return Refuse(absl::StatusCode::kAborted, v1::ErrorDetail::UNKNOWN,
                      StrCat("index ", index.name(), " of ", entry.record.name(), " is not rebuilt yet"));
      if (switching.empty() || switching.back() != &entry.record) switching.push_back(&entry.record);
    }
  }
  for (v1::Collection* const record : switching) {
    for (v1::Index& next : *record->mutable_indexes()) {
      if (next.variant() != v1::Index::NEXT) continue;
      v1::Index& former = *std::ranges::find(*record->mutable_indexes(), next.name(), &v1::Index::name);
      former.set_variant(v1::Index::FORMER);
      next.clear_variant();
      former.Swap(&next);
    }
    TellSchema(record);
  }
  Change();
  state_.libraries_ = command.libraries();
  state_.libraries_since_ms_ = now_ms_;
  *out_.delta.mutable_request_settings() = state_.SettingsForRequests();
  return absl::OkStatus();
}

}  // namespace terrane::metadata
