#include "backup/restore_part.h"

#include <algorithm>
#include <set>

#include "absl/strings/str_format.h"
#include "backup/backup_archive.h"
#include "common/base/crc32c.h"
#include "common/base/hybrid_clock.h"
#include "common/base/status.h"
#include "common/limits/collection_name.h"

namespace terrane::tools {
namespace {

bool NamesCollection(std::string_view name) {
  return name.find('.') != std::string_view::npos;
}

}  // namespace

absl::Status RestoredPart::Check() const {
  if (as.empty()) return absl::OkStatus();
  if (only.empty()) return InvalidArgument("--as needs --only, with the collection or database of the backup");
  if (NamesCollection(only) != NamesCollection(as)) {
    return InvalidArgument("--as: expected ", NamesCollection(only) ? "DATABASE.COLLECTION" : "a database",
                           ", like --only");
  }
  return Annotate(CheckCollectionName(NamesCollection(as) ? as : as + ".c"), "--as");
}

bool RestoredPart::Has(std::string_view collection) const {
  return only.empty() || collection == only || collection.substr(0, collection.find('.')) == only;
}

std::string RestoredPart::NewNameOf(const std::string& collection) const {
  return as.empty() ? collection : as + collection.substr(only.size());
}

DropsOfPart DropsOfPart::Of(const RestoredPart& part, const std::vector<v1::CatalogChange>& changes) {
  std::set<uint32_t> resharded;  // their documents live on under another id
  for (const v1::CatalogChange& change : changes) {
    if (change.has_key_switch()) resharded.insert(change.key_switch().old_id());
  }
  DropsOfPart drops;
  for (const v1::CatalogChange& change : changes) {
    if (change.collection().state() == v1::Collection::READY || resharded.contains(change.collection().id())) continue;
    v1::ArchivedChange drop;
    drop.set_kind(v1::ArchivedChange::DROP);
    drop.set_time(change.hybrid_time());
    drop.set_collection(change.collection().name());
    drops.Apply(part, drop);
  }
  return drops;
}

void DropsOfPart::Apply(const RestoredPart& part, const v1::ArchivedChange& change) {
  constexpr int64_t kLongestPauseInSeriesMs = 10'000;
  if (part.only.empty() || change.kind() != v1::ArchivedChange::DROP || !part.Has(change.collection())) return;
  const int64_t ms = WallOfHybrid(change.time()).count();
  if (NamesCollection(part.only) || ms > last_ms_ + kLongestPauseInSeriesMs) began_ms_ = ms;
  last_ms_ = ms;
}

std::string DropsOfPart::Advice(const RestoredPart& part) const {
  if (began_ms_ == 0) return "";
  return StrCat(NamesCollection(part.only) ? "" : "a collection of ", part.only, " was dropped at ",
                MomentText(began_ms_), ". To get it as it was before: --to ", MomentText(began_ms_ - 1));
}

void KeepOnly(const RestoredPart& part, v1::Catalog* catalog) {
  v1::Catalog kept;
  kept.set_cluster(catalog->cluster());
  kept.set_feature_level(catalog->feature_level());
  *kept.mutable_shards() = catalog->shards();
  *kept.mutable_losses() = catalog->losses();
  std::set<uint32_t> ids;
  for (const v1::Collection& collection : catalog->collections()) {
    if (!part.Has(collection.name())) continue;
    ids.insert(collection.id());
    *kept.add_collections() = collection;
  }
  for (const v1::Chunk& chunk : catalog->chunks()) {
    if (ids.contains(chunk.collection_id())) *kept.add_chunks() = chunk;
  }
  *catalog = std::move(kept);
}

std::string PrefixWhileRestored(const std::string& name) {
  return absl::StrFormat("%s.restoring_%08x_", name.substr(0, name.find('.')), Crc32c(name));
}

void WarnOfNeighbours(const RestoredPart& part, const v1::Catalog& present, const v1::Catalog& restored,
                      std::vector<std::string>* warnings) {
  const std::string database = part.NewNameOf(part.only) + ".";
  std::set<std::string> names;
  for (const v1::Collection& collection : restored.collections()) names.insert(collection.name());
  for (const v1::Collection& collection : present.collections()) {
    const std::string& name = collection.name();
    if (names.insert(name).second && !NamesCollection(part.only) && name.starts_with(database) &&
        !name.starts_with(database + "restoring_"))
      warnings->push_back(name + " is not in the backup of that moment, and stays as it is");
  }
  for (const v1::Collection& view : restored.collections()) {
    const std::string source = view.name().substr(0, view.name().find('.') + 1) + view.options().view_on();
    if (view.options().has_view_on() && !names.contains(source))
      warnings->push_back(StrCat("the view ", view.name(), " shows ", source, ", which does not exist"));
  }
}

void HoldExpiry(v1::Catalog* catalog, std::vector<std::string>* warnings) {
  for (v1::Collection& collection : *catalog->mutable_collections()) {
    if (collection.options().has_expire_after_seconds()) {
      warnings->push_back(StrCat("expiry is held. To let it go on: terrane collection set ", collection.name(),
                                 " --expire-after ", collection.options().expire_after_seconds(), "s"));
      collection.mutable_options()->clear_expire_after_seconds();
    }
    for (v1::Index& index : *collection.mutable_indexes()) {
      if (!index.has_expire_after_seconds()) continue;
      warnings->push_back(StrCat("expiry is held. To let it go on: terrane index set ", collection.name(), " ",
                                 index.name(), " --expire-after ", index.expire_after_seconds(), "s"));
      index.clear_expire_after_seconds();
    }
  }
}

}  // namespace terrane::tools
