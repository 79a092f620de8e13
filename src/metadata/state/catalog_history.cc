#include "metadata/state/catalog_history.h"

#include <algorithm>

#include "metadata/state/index_variants.h"

namespace terrane::metadata {
namespace {

// A backup that finds a gap copies all documents again. The bytes are in each snapshot of the metadata service.
constexpr size_t kKeptCatalogChanges = 20'000;
constexpr size_t kKeptCatalogBytes = size_t{24} << 20;

}  // namespace

bool CatalogHistory::Concerns(const v1::MetadataCommand& command) {
  return command.has_collection_ready() || command.has_drop_collection() || command.has_rename_collection() ||
         command.has_shard_collection() || command.has_create_index() || command.has_drop_index() ||
         command.has_end_index_build() || command.has_configure_collection() || command.has_set_zone() ||
         command.has_configure_balancing() || command.has_switch_libraries() || command.has_change_step() ||
         command.advance_resharding().has_new_digest();
}

void CatalogHistory::Note(const v1::Collection& collection, uint64_t time) {
  if (collection.entries_of() != 0 || collection.state() == v1::Collection::CREATING) return;
  time = std::max(time, changes_.empty() ? known_after_ : changes_.back().hybrid_time());
  v1::CatalogChange& change = changes_.emplace_back();
  change.set_hybrid_time(time);
  v1::Collection& noted = *change.mutable_collection();
  if (collection.state() == v1::Collection::READY) {
    noted = AsInBackups(collection);
    // Later changes in this stage repeat it, which does no harm.
    if (const v1::Resharding& record = collection.resharding();
        record.stage() == v1::Resharding::SWITCHED && record.has_new_proof()) {
      v1::KeySwitch& key_switch = *change.mutable_key_switch();
      key_switch.set_old_id(record.source());
      key_switch.set_old_key(record.old_key());
      *key_switch.mutable_old_digest() = record.proof();
      *key_switch.mutable_new_digest() = record.new_proof();
    }
  } else {
    noted.set_id(collection.id());
    noted.set_name(collection.name());
    noted.set_state(collection.state());
  }
  bytes_ += change.ByteSizeLong();
  while (changes_.size() > kKeptCatalogChanges || (bytes_ > kKeptCatalogBytes && changes_.size() > 1)) {
    known_after_ = changes_.front().hybrid_time();
    bytes_ -= changes_.front().ByteSizeLong();
    changes_.pop_front();
  }
}

void CatalogHistory::Forget(uint64_t time) {
  known_after_ = std::max({time, known_after_, changes_.empty() ? 0 : changes_.back().hybrid_time()});
  changes_.clear();
  bytes_ = 0;
}

void CatalogHistory::Save(v1::MetadataState* state) const {
  state->mutable_catalog_changes()->Add(changes_.begin(), changes_.end());
  state->set_catalog_known_after(known_after_);
}

void CatalogHistory::Load(const v1::MetadataState& state) {
  changes_.assign(state.catalog_changes().begin(), state.catalog_changes().end());
  known_after_ = state.catalog_known_after();
  bytes_ = 0;
  for (const v1::CatalogChange& change : changes_) bytes_ += change.ByteSizeLong();
}

v1::Collection AsInBackups(v1::Collection collection) {
  collection.clear_resharding();
  for (v1::Index& index : *collection.mutable_indexes()) index.clear_global();
  return WithoutVariants(std::move(collection));
}

}  // namespace terrane::metadata
