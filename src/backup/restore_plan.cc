#include "backup/restore_plan.h"

#include <algorithm>
#include <charconv>
#include <map>
#include <set>
#include <utility>

#include "backup/backup_archive.h"
#include "backup/restore_catalog.h"
#include "common/base/mutex.h"
#include "common/base/plural.h"
#include "common/base/status.h"
#include "common/base/suggest.h"
#include "common/base/units.h"

namespace terrane::tools {
namespace {

// The first one may have been read before the moment, although its time is later.
constexpr uint32_t kCatalogsAfterMoment = 2;
constexpr size_t kFilesCheckedAtOnce = 8;

absl::StatusOr<v1::ArchivedCatalog> ReadSavedCatalog(const BackupStore& store, const v1::ArchivedBase& base,
                                                     uint32_t number) {
  v1::ArchivedCatalog catalog;
  TERRANE_RETURN_IF_ERROR(ReadArchiveFile(store, base, ArchiveFile::kCatalog, number, &catalog).status());
  return catalog;
}

// The first catalog is older than every moment of its base.
absl::StatusOr<uint32_t> LastCatalogUpTo(const BackupStore& store, const v1::ArchivedBase& base, uint64_t time) {
  uint32_t least = 1;
  for (uint32_t most = base.catalogs(); least < most;) {
    const uint32_t middle = most - (most - least) / 2;
    TERRANE_ASSIGN_OR_RETURN(const v1::ArchivedCatalog catalog, ReadSavedCatalog(store, base, middle));
    if (catalog.time() <= time) {
      least = middle;
    } else {
      most = middle - 1;
    }
  }
  return least;
}

v1::BackupManifest CopyOfCollections(const v1::BackupManifest& copy, const v1::Catalog& catalog) {
  std::set<uint32_t> ids;
  for (const v1::Collection& collection : catalog.collections()) ids.insert(collection.id());
  v1::BackupManifest rest;
  for (const v1::BackupManifest::File& file : copy.files()) {
    if (ids.contains(file.collection_id())) *rest.add_files() = file;
  }
  for (const v1::ShardFile& file : copy.shard_files()) {
    if (file.collections_size() == 1 && ids.contains(file.collections(0))) *rest.add_shard_files() = file;
  }
  for (int i = 0; i < copy.digests_size(); ++i) {
    if (!ids.contains(copy.catalog().chunks(i).collection_id())) continue;
    *rest.mutable_catalog()->add_chunks() = copy.catalog().chunks(i);
    *rest.add_digests() = copy.digests(i);
    if (i < copy.times_size()) rest.add_times(copy.times(i));
  }
  return rest;
}

// `drop` is the advice of DropsOfPart.
absl::Status NarrowToPart(const RestoredPart& part, const std::string& drop, RestorePlan* plan) {
  if (part.only.empty()) return absl::OkStatus();
  std::vector<std::string> names;
  for (const v1::Collection& collection : plan->catalog.catalog().collections()) {
    const bool of_database = part.only.find('.') == std::string::npos;
    names.push_back(collection.name().substr(0, of_database ? collection.name().find('.') : std::string::npos));
  }
  KeepOnly(part, plan->catalog.mutable_catalog());
  std::erase_if(plan->warnings, [&](const std::string& text) { return text.find(part.only) == std::string::npos; });
  if (plan->catalog.catalog().collections().empty()) {
    return InvalidArgument("the backup has no ", part.only, " at ", MomentText(plan->moment_ms),
                           drop.empty() ? DidYouMean(part.only, names) : ": " + drop);
  }
  if (!drop.empty()) plan->warnings.push_back(drop);
  return absl::OkStatus();
}

absl::StatusOr<RestorePlan> PlanSingleCopy(const BackupStore& store, const RestoredPart& part, const Announce& announce,
                                           const Tell& tell) {
  RestorePlan plan;
  TERRANE_ASSIGN_OR_RETURN(plan.copy, ReadManifest(store, ""));
  plan.moment_ms = plan.copy.created_ms();
  *plan.catalog.mutable_catalog() = plan.copy.catalog();
  TERRANE_RETURN_IF_ERROR(NarrowToPart(part, "", &plan));
  TERRANE_RETURN_IF_ERROR(announce(plan.catalog.catalog()));
  if (!part.only.empty()) plan.copy = CopyOfCollections(plan.copy, plan.catalog.catalog());
  TERRANE_RETURN_IF_ERROR(CheckDocumentFiles(store, "", plan.copy, tell));
  return plan;
}

// What a base has about a moment, apart from its changes.
struct SavedAround {
  v1::BackupManifest copy;
  v1::ArchivedCatalog before;
  std::vector<v1::ArchivedCatalog> later;
};

// `everything`, here and below: also checks the files that this moment does not need.
absl::StatusOr<SavedAround> ReadAround(const BackupStore& store, const v1::ArchivedBase& base, uint64_t time,
                                       bool everything) {
  SavedAround saved;
  TERRANE_ASSIGN_OR_RETURN(saved.copy, ReadCopy(store, base));
  TERRANE_ASSIGN_OR_RETURN(const uint32_t last, LastCatalogUpTo(store, base, time));
  TERRANE_ASSIGN_OR_RETURN(saved.before, ReadSavedCatalog(store, base, last));
  for (uint32_t number = last + 1; number <= base.catalogs() && saved.later.size() < kCatalogsAfterMoment; ++number) {
    TERRANE_ASSIGN_OR_RETURN(saved.later.emplace_back(), ReadSavedCatalog(store, base, number));
  }
  for (uint32_t number = 1; everything && number <= base.catalogs(); ++number)
    TERRANE_RETURN_IF_ERROR(ReadSavedCatalog(store, base, number).status());
  return saved;
}

// The chunks come by collection and key.
void AddKeyMark(const v1::Chunk& chunk, uint64_t value, google::protobuf::RepeatedPtrField<v1::KeyMark>* marks) {
  if (!marks->empty() && marks->rbegin()->collection_id() == chunk.collection_id() && marks->rbegin()->value() == value)
    return;
  v1::KeyMark& mark = *marks->Add();
  mark.set_collection_id(chunk.collection_id());
  mark.set_key(chunk.range().min());
  mark.set_value(value);
}

// Checks the plan's change files and those of `copy`, and adds up the digests of the collections in `needed`.
absl::Status CheckAndSum(const v1::Catalog& needed, const v1::BackupManifest& copy, const CheckFiles& check,
                         const Tell& tell, RestorePlan* plan) {
  v1::CheckFilesRequest request;
  *request.mutable_document_files() = copy.shard_files();
  request.mutable_change_files()->Add(plan->change_files.begin(), plan->change_files.end());
  request.set_until(EndOfMoment(plan->moment_ms));
  std::map<std::string, uint64_t> groups;
  for (const v1::Chunk& chunk : needed.chunks())
    AddKeyMark(chunk, groups.try_emplace(chunk.shard(), groups.size()).first->second, request.mutable_groups());
  plan->groups.assign(request.groups().begin(), request.groups().end());
  for (int i = 0; i < plan->copy.digests_size(); ++i) {
    const v1::Chunk& chunk = plan->copy.catalog().chunks(i);
    AddKeyMark(chunk, plan->copy.times(i), request.mutable_copied());
    AddDigest(plan->copy.digests(i), &plan->proofs[chunk.collection_id()]);
  }
  struct {
    Mutex mutex;
    int64_t bytes ABSL_GUARDED_BY(mutex) = 0;
  } progress;
  const auto checked = [&](int64_t more) {
    const MutexLock lock(progress.mutex);
    return tell(StrCat("checking the files: ", FormatBytes(progress.bytes += more)));
  };
  TERRANE_ASSIGN_OR_RETURN(plan->checked, check(plan->base->number(), std::move(request), checked));
  for (const auto& [id, sum] : plan->checked.collections()) {
    plan->changes += sum.changes();
    AddDigest(sum.difference(), &plan->proofs[id]);
  }
  return absl::OkStatus();
}

absl::StatusOr<RestorePlan> PlanShardFiles(const BackupStore& store, const v1::ArchivedBase& base, int64_t moment_ms,
                                           const RestoredPart& part, bool everything, const CheckFiles& check,
                                           const Announce& announce, const Tell& tell) {
  RestorePlan plan{.moment_ms = moment_ms, .folder = FolderOfBase(base), .base = base};
  TERRANE_ASSIGN_OR_RETURN(const SavedAround saved, ReadAround(store, base, EndOfMoment(moment_ms), everything));
  TERRANE_RETURN_IF_ERROR(announce(saved.before.catalog()));
  std::vector<v1::CatalogChange> changes;
  TERRANE_RETURN_IF_ERROR(
      ReadArchivedChanges(store, base, EndOfMoment(moment_ms), [&](const v1::ArchivedChanges& file) {
        changes.insert(changes.end(), file.catalog().begin(), file.catalog().end());
        plan.change_files.insert(plan.change_files.end(), file.shard_files().begin(), file.shard_files().end());
        return tell("reading the list of files");
      }));
  std::vector<const v1::Catalog*> others = {&saved.copy.catalog()};
  for (const v1::ArchivedCatalog& later : saved.later) others.push_back(&later.catalog());
  plan.catalog = ExactCatalog(saved.before, changes, others);
  TERRANE_RETURN_IF_ERROR(NarrowToPart(part, DropsOfPart::Of(part, changes).Advice(part), &plan));
  TERRANE_RETURN_IF_ERROR(announce(plan.catalog.catalog()));
  others.push_back(&saved.before.catalog());
  plan.formers = FindFormers(plan.catalog.catalog(), changes, others);
  const v1::Catalog needed = WithFormers(plan.catalog.catalog(), plan.formers);
  plan.copy = CopyOfCollections(saved.copy, needed);
  std::set<uint32_t> ids;
  for (const v1::Collection& collection : needed.collections()) ids.insert(collection.id());
  std::erase_if(plan.change_files, [&](const v1::ShardFile& file) {
    return !everything && std::ranges::none_of(file.collections(), [&ids](uint32_t id) { return ids.contains(id); });
  });
  TERRANE_RETURN_IF_ERROR(CheckAndSum(needed, everything ? saved.copy : plan.copy, check, tell, &plan));
  // A restore compares the loaded documents with the digests of the switches, and may be told to go on.
  if (const absl::Status joined = JoinProofs(plan.formers, &plan.proofs); everything) TERRANE_RETURN_IF_ERROR(joined);
  return plan;
}

absl::StatusOr<RestorePlan> PlanMoment(const BackupStore& store, const v1::ArchivedBase& base, int64_t moment_ms,
                                       const RestoredPart& part, bool everything, const CheckFiles& check,
                                       const Announce& announce, const Tell& tell) {
  if (IsWrittenByShards(base)) return PlanShardFiles(store, base, moment_ms, part, everything, check, announce, tell);
  RestorePlan plan{.moment_ms = moment_ms, .folder = FolderOfBase(base), .base = base};
  const uint64_t time = EndOfMoment(moment_ms);
  TERRANE_ASSIGN_OR_RETURN(SavedAround saved, ReadAround(store, base, time, everything));
  TERRANE_RETURN_IF_ERROR(announce(saved.before.catalog()));
  const v1::BackupManifest& copy = saved.copy;
  CatalogAtMoment catalog(std::move(saved.before));
  DropsOfPart drops;
  std::map<uint32_t, int64_t> changes;  // by collection
  const auto take = [&](const v1::ArchivedChanges& file) {
    for (const v1::ArchivedChange& change : file.changes()) {
      if (change.time() > time) break;
      catalog.Apply(change);
      drops.Apply(part, change);
      ++changes[change.collection_id()];
      ++plan.changes;
    }
    return tell(StrCat("checking the files: ", Plural(plan.changes, "change")));
  };
  TERRANE_RETURN_IF_ERROR(ReadArchivedChanges(store, base, everything ? UINT64_MAX : time, take));
  plan.catalog = catalog.Finish(saved.later, &plan.warnings);
  TERRANE_RETURN_IF_ERROR(NarrowToPart(part, drops.Advice(part), &plan));
  TERRANE_RETURN_IF_ERROR(announce(plan.catalog.catalog()));
  if (!part.only.empty()) {
    plan.changes = 0;
    for (const v1::Collection& collection : plan.catalog.catalog().collections())
      plan.changes += changes[collection.id()];
  }
  plan.copy = CopyOfCollections(copy, plan.catalog.catalog());
  TERRANE_RETURN_IF_ERROR(CheckDocumentFiles(store, plan.folder, everything ? copy : plan.copy, tell));
  return plan;
}

absl::StatusOr<std::vector<v1::ArchivedBase>> FinishedBases(const BackupStore& store,
                                                            const v1::BackupArchive& archive) {
  std::vector<v1::ArchivedBase> bases;
  for (const v1::ArchivedBase& base : archive.bases()) {
    if (base.from_ms() != 0) bases.push_back(base);
  }
  if (!bases.empty()) return bases;
  return NotFound(store.PathOf(""), " holds no finished backup. To continue it, repeat terrane backup create");
}

}  // namespace

uint32_t RestorePlan::FirstIdOf(const v1::Collection& collection) const {
  const auto chain = formers.find(collection.id());
  return chain == formers.end() ? collection.id() : chain->second.front().end.old_id();
}

bool RestorePlan::ChangesKey(const v1::Collection& collection) const {
  const auto chain = formers.find(collection.id());
  const auto differs = [&](const FormerCollection& former) { return former.end.old_key() != collection.shard_key(); };
  const bool collates_ids = collection.unsharded() && collection.options().has_collation();
  return chain != formers.end() && (collates_ids || std::ranges::any_of(chain->second, differs));
}

v1::Digest RestorePlan::Proof() const {
  v1::Digest total;
  for (const auto& [id, digest] : proofs) AddDigest(digest, &total);
  return total;
}

std::string RestorePlan::Mark() const {
  return StrCat(catalog.catalog().cluster(), "-", moment_ms);
}

absl::StatusOr<RestorePlan> PlanRestore(const BackupStore& store, std::optional<int64_t> moment_ms,
                                        const std::string& mark, const RestoredPart& part, const CheckFiles& check,
                                        const Announce& announce, const Tell& tell) {
  TERRANE_ASSIGN_OR_RETURN(const v1::BackupArchive archive, ReadArchive(store));
  if (archive.format() == kSingleCopyFormat) {
    if (!moment_ms) return PlanSingleCopy(store, part, announce, tell);
    return InvalidArgument(store.PathOf(""), " is a backup of format 1, which has only one moment; leave out --to");
  }
  TERRANE_ASSIGN_OR_RETURN(const std::vector<v1::ArchivedBase> bases, FinishedBases(store, archive));
  int64_t moment = moment_ms.value_or(bases.back().until_ms());
  // The archive may have grown since the restore began.
  if (!moment_ms && mark.starts_with(archive.cluster() + "-"))
    std::from_chars(mark.data() + archive.cluster().size() + 1, mark.data() + mark.size(), moment);
  for (auto base = bases.rbegin(); base != bases.rend(); ++base) {
    if (base->from_ms() <= moment && moment <= base->until_ms())
      return PlanMoment(store, *base, moment, part, false, check, announce, tell);
  }
  std::string covered;
  for (const v1::ArchivedBase& base : bases)
    StrAppend(&covered, covered.empty() ? "" : ", ", MomentText(base.from_ms()), " to ", MomentText(base.until_ms()));
  return InvalidArgument("the archive does not cover ", MomentText(moment),
                         moment_ms ? "" : ", the moment of the restore that has begun in this cluster", ". It covers ",
                         covered);
}

absl::StatusOr<RestorePlan> VerifyBackupFiles(const BackupStore& store, const Tell& tell, CheckFiles check) {
  TERRANE_ASSIGN_OR_RETURN(const v1::BackupArchive archive, ReadArchive(store));
  const Announce to_nobody = [](const v1::Catalog&) { return absl::OkStatus(); };
  if (archive.format() == kSingleCopyFormat) return PlanSingleCopy(store, {}, to_nobody, tell);
  TERRANE_ASSIGN_OR_RETURN(const std::vector<v1::ArchivedBase> bases, FinishedBases(store, archive));
  if (check == nullptr) {
    check = [&store](uint32_t base, const v1::CheckFilesRequest& request, const auto& checked) {
      archive::StoredShardFiles files(&store, base);
      return archive::CheckShardFiles(files, request, kFilesCheckedAtOnce, checked);
    };
  }
  RestorePlan plan;
  for (const v1::ArchivedBase& base : bases) {
    TERRANE_ASSIGN_OR_RETURN(plan, PlanMoment(store, base, base.until_ms(), {}, true, check, to_nobody, tell));
  }
  return plan;
}

}  // namespace terrane::tools
