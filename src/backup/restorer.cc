#include "backup/restorer.h"

#include <algorithm>
#include <functional>
#include <limits>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <utility>

#include "absl/strings/str_join.h"
#include "backup/backup_archive.h"
#include "backup/restore_arrival.h"
#include "backup/restore_by_shards.h"
#include "backup/restore_documents.h"
#include "backup/restore_layout.h"
#include "backup/restore_names.h"
#include "backup/restore_resharding.h"
#include "backup/restore_spread.h"
#include "backup/restore_step.h"
#include "client/index_builds.h"
#include "common/base/plural.h"
#include "common/base/random.h"
#include "common/base/units.h"
#include "common/limits/certificate_setting.h"
#include "common/limits/compatibility.h"
#include "common/limits/feature_level.h"
#include "common/limits/loss_text.h"
#include "common/limits/request_settings.h"
#include "document/collection_kind.h"
#include "document/shard_key.h"
#include "terrane/v1/placement.pb.h"

namespace terrane::tools {
namespace {

// So many collections build their indexes at once, which gives work to several shards.
constexpr int kCollectionsBuiltAtOnce = 8;
// These follow the name of the backup in kRestoreSetting. A resumed restore must not go back: after the first change the digests of the copy no
// longer hold, and a unique index may refuse the changes.
constexpr char kAtChanges[] = " changes";
constexpr char kAtIndexes[] = " indexes";
// It describes the machines, and the new cluster has others.
constexpr char kSettingOfCopies[] = "cluster.copies";

std::string UnfinishedRestoreOf(const v1::Catalog& catalog) {
  const auto mark = catalog.settings().find(kRestoreSetting);
  return mark == catalog.settings().end() ? "" : mark->second;
}

class Restorer {
 public:
  // `present`: the catalog of the cluster, before this restore. The `step` of a part has begun.
  Restorer(client::Client* client, const BackupStore* store, ShardJobs* jobs, RestoreStep* step, RestorePlan* plan,
           v1::Catalog present, const RestoreLayout::TagsOfShards& shards, const RestoreSettings* settings,
           const Tell* tell)
      : client_(*client),
        store_(*store),
        jobs_(*jobs),
        step_(*step),
        plan_(*plan),
        present_(std::move(present)),
        settings_(*settings),
        tell_(*tell),
        layout_(plan_.catalog, shards) {
    for (const v1::Collection& collection : present_.collections()) existing_[collection.name()] = &collection;
    for (const v1::Chunk& chunk : catalog().chunks()) saved_[chunk.collection_id()].chunks.push_back(&chunk);
    for (const v1::BackupManifest::File& file : plan_.copy.files()) saved_[file.collection_id()].files.push_back(&file);
    for (int i = 0; i < plan_.copy.digests_size(); ++i)
      AddDigest(plan_.copy.digests(i), &saved_[plan_.copy.catalog().chunks(i).collection_id()].digest);
  }

  absl::Status Run() {
    TERRANE_RETURN_IF_ERROR(CheckCanTake(present_, catalog().feature_level()));
    std::optional<v1::CatalogStep> earlier;
    if (IsWhole()) {
      TERRANE_ASSIGN_OR_RETURN(earlier, step_.FindEarlier());
    }
    TERRANE_ASSIGN_OR_RETURN(const std::string stage, CheckTarget(earlier));
    if (stage.empty()) TERRANE_RETURN_IF_ERROR(layout_.status());
    if (IsWhole()) TERRANE_RETURN_IF_ERROR(BeginStep());
    if (stage.empty()) TERRANE_RETURN_IF_ERROR(CreateAndFill());
    if (!plan_.IsWrittenByShards() && plan_.changes > 0 && stage != kAtIndexes) {
      TERRANE_RETURN_IF_ERROR(Enter(kAtChanges));
      TERRANE_RETURN_IF_ERROR(ApplyChanges());
      TERRANE_RETURN_IF_ERROR(Enter(kAtIndexes));
    }
    if (IsWhole()) TERRANE_RETURN_IF_ERROR(SetTags());
    for (const v1::Collection& collection : catalog().collections()) {
      if (collection.has_options())
        TERRANE_RETURN_IF_ERROR(
            Annotate(Configure(collection.name(), collection.options(), /*create=*/false), collection.name()));
    }
    TERRANE_RETURN_IF_ERROR(BuildIndexes());
    for (const v1::Collection& collection : catalog().collections())
      TERRANE_RETURN_IF_ERROR(Annotate(SetPlacement(collection), collection.name()));
    return IsWhole() ? SetSettingsAndUsers() : absl::OkStatus();
  }

 private:
  bool IsWhole() const { return settings_.part.only.empty(); }

  // For the writes of documents.
  client::CallOptions AsWriter() const {
    client::CallOptions call = settings_.call;
    call.writer = step_.writer();
    return call;
  }

  absl::Status BeginStep() {
    TERRANE_RETURN_IF_ERROR(step_.Begin(v1::CatalogStep::RESTORE, "the restore of a backup"));
    // A restore that an older version has begun has left its collections open.
    for (const v1::Collection& collection : catalog().collections()) {
      const auto resumed = existing_.find(collection.name());
      if (resumed != existing_.end() && resumed->second->write_gate().closed_by().empty())
        TERRANE_RETURN_IF_ERROR(Annotate(step_.Close(resumed->second->id()), collection.name()));
    }
    return absl::OkStatus();
  }

  // All names are taken first, so that no application creates one of the collections meanwhile.
  absl::Status CreateAndFill() {
    TERRANE_RETURN_IF_ERROR(Enter(""));
    std::set<std::string> kept;
    for (const v1::Collection& collection : catalog().collections()) {
      // Nothing tells how far its reshardings and their changes have come.
      if (plan_.formers.contains(collection.id()) && existing_.erase(collection.name()) > 0)
        TERRANE_RETURN_IF_ERROR(Annotate(client_.DropCollection(collection.name(), AsWriter()), collection.name()));
      if (existing_.contains(collection.name())) kept.insert(collection.name());
    }
    if (step_.id() != 0) {
      TERRANE_ASSIGN_OR_RETURN(layouts_, LayOutUnsharded(client_, kept, settings_.call, &plan_));
    }
    for (const v1::Collection& collection : catalog().collections()) {
      const absl::Status created = CreateOfItsKind(collection);
      if (absl::IsAlreadyExists(created)) return IsInTheWay(collection.name());
      TERRANE_RETURN_IF_ERROR(Annotate(created, collection.name()));
    }
    if (plan_.IsWrittenByShards()) return LoadAndProve();
    for (const v1::Collection& collection : catalog().collections())
      TERRANE_RETURN_IF_ERROR(Annotate(InsertDocuments(collection), collection.name()));
    return absl::OkStatus();
  }

  static absl::Status IsInTheWay(const std::string& name) {
    return FailedPrecondition("another client has created or opened ", name,
                              ", and the restore does not overwrite it. ",
                              "Rename or drop it, and repeat the command with --resume");
  }

  absl::Status KeepLoginsByCertificate() {
    const auto binds = [](const v1::Catalog& cluster) {
      const auto setting = cluster.settings().find(kCertificatesSetting);
      return setting != cluster.settings().end() && setting->second == kBoundCertificates;
    };
    const bool bound = binds(catalog());
    if (bound == binds(present_)) return absl::OkStatus();
    if (!bound) {
      plan_.warnings.emplace_back(
          "security.certificates is now any, as in the backup: each certificate of your authority logs in "
          "as the user of its CN. To end that: terrane settings set security.certificates bound");
    }
    return client_.SetSetting(kCertificatesSetting, bound ? kBoundCertificates : kAnyCertificates, settings_.call);
  }

  absl::Status SetSettingsAndUsers() {
    TERRANE_RETURN_IF_ERROR(step_.CheckOpen());
    // The applications of the backup expect the answers of its cluster, not those of a new one.
    if (present_.settings().contains(kCompatibilitySetting) && !catalog().settings().contains(kCompatibilitySetting))
      TERRANE_RETURN_IF_ERROR(client_.SetSetting(kCompatibilitySetting, "", settings_.call));
    if (!settings_.without_users && !catalog().users().empty()) TERRANE_RETURN_IF_ERROR(KeepLoginsByCertificate());
    for (const auto& [name, value] : catalog().settings()) {
      if (name == kWriteLocksSetting) continue;
      // These describe the machines of the other cluster.
      if (name != kRestoreSetting && name != kSettingOfCopies && name != kCertificatesSetting &&
          !name.starts_with("nodes.") && !name.starts_with("regions."))
        TERRANE_RETURN_IF_ERROR(client_.SetSetting(name, value, settings_.call));
    }
    TERRANE_RETURN_IF_ERROR(step_.Keep());
    TERRANE_RETURN_IF_ERROR(client_.SetSetting(kRestoreSetting, "", settings_.call));
    if (settings_.without_users || (catalog().users().empty() && catalog().roles().empty())) return absl::OkStatus();
    // This comes last, because this client may have no login afterwards.
    v1::RestoreUsersRequest users;
    v1::RestoreUsersResponse done;
    *users.mutable_users() = catalog().users();
    *users.mutable_roles() = catalog().roles();
    return client_.Administer(users, &done, settings_.call);
  }

  // What the plan has of one collection.
  struct Saved {
    std::vector<const v1::Chunk*> chunks;
    std::vector<const v1::BackupManifest::File*> files;
    v1::Digest digest;  // of the files
  };

  const v1::Catalog& catalog() const { return plan_.catalog.catalog(); }
  absl::Status Enter(const char* stage) {
    if (!IsWhole()) return absl::OkStatus();
    v1::SetSettingRequest request;
    v1::SetSettingResponse response;
    request.set_name(kRestoreSetting);
    request.set_value(plan_.Mark() + stage);
    // A command that wakes up late must not set it again after its successor has ended.
    if (step_.id() != 0) {
      request.set_expected(std::exchange(mark_, request.value()));
      request.set_change_id(NewUniqueBytes());
    }
    const absl::Status status = client_.Administer(request, &response, settings_.call);
    return absl::IsAborted(status) ? Annotate(status, "another command has continued or ended this restore") : status;
  }

  // Whether an earlier attempt can have made this collection for the saved one.
  bool MayBecome(const v1::Collection& present, const v1::Collection& saved) const {
    const bool has_kind = present.unsharded() == saved.unsharded() || (present.spread() && saved.unsharded());
    return plan_.formers.contains(saved.id()) || (has_kind && present.shard_key() == saved.shard_key());
  }

  // Returns the stage to continue with. `earlier` is the step of the interrupted restore.
  absl::StatusOr<std::string> CheckTarget(const std::optional<v1::CatalogStep>& earlier) const {
    if (existing_.empty()) return "";
    const std::string mark = UnfinishedRestoreOf(present_);
    const bool begun = mark == plan_.Mark() || mark == plan_.Mark() + kAtChanges || mark == plan_.Mark() + kAtIndexes;
    std::string stage = begun ? mark.substr(plan_.Mark().size()) : "";
    std::map<std::string, const v1::Collection*> wanted;
    for (const v1::Collection& collection : catalog().collections()) wanted[collection.name()] = &collection;
    std::set<uint32_t> own;
    if (earlier) {
      for (const v1::CatalogStep::Part& part : earlier->parts()) own.insert(part.collection_id());
    }
    const bool knows_own = begun && earlier;
    if (knows_own && !settings_.resume)
      return FailedPrecondition("the cluster is not empty: it has ", existing_.begin()->first,
                                ". A restore of this backup was interrupted; to continue it, add --resume");
    for (const auto& [name, collection] : existing_) {
      const auto saved = wanted.find(name);
      if (knows_own && saved == wanted.end()) continue;  // an application has created it since
      if (knows_own && stage != kAtIndexes && !own.contains(collection->id())) return IsInTheWay(name);
      const bool fits = begun && saved != wanted.end() && MayBecome(*collection, *saved->second);
      if (settings_.resume && fits) continue;
      return FailedPrecondition("the cluster is not empty: it has ", name,
                                fits ? ". A restore of this backup was interrupted; to continue it, add --resume"
                                     : ". Restore into a new cluster, or one collection or database with --only");
    }
    const auto exists = [this](const auto& one) { return existing_.contains(one.first); };
    if (!stage.empty() && !std::ranges::all_of(wanted, exists))
      return FailedPrecondition("a collection was dropped since the restore began. Restore into a new cluster");
    return stage;
  }

  absl::Status Configure(const std::string& name, const v1::CollectionOptions& options, bool create,
                         const v1::Layout* layout = nullptr) {
    v1::ConfigureCollectionRequest request;
    if (layout != nullptr) *request.mutable_layout() = *layout;
    v1::ConfigureCollectionResponse response;
    request.set_name(name);
    request.set_create(create);
    create ? request.set_step(step_.id()) : request.set_writer(step_.writer());
    *request.mutable_options() = options;
    return client_.Administer(request, &response, settings_.call);
  }

  // Validator, expiry and cap come last. Until then, they must not refuse or remove any document of the backup.
  static v1::CollectionOptions FirstOptions(v1::CollectionOptions options) {
    options.clear_validator();
    options.clear_expire_after_seconds();
    options.clear_capped_documents();
    if (options.has_capped_bytes()) options.set_capped_bytes(int64_t{1} << 50);
    return options;
  }

  absl::Status Create(const v1::Collection& collection) {
    const bool exists = existing_.contains(collection.name());
    const auto planned = layouts_.find(collection.id());
    const v1::Layout* const layout = planned == layouts_.end() ? nullptr : &planned->second;
    v1::RestoreCollectionRequest request;
    v1::CreateCollectionResponse response;
    request.set_name(collection.name());
    request.set_shard_key(collection.shard_key());
    request.set_spread(collection.spread());
    request.set_step(step_.id());
    if (plan_.ChangesKey(collection)) {
      const FormerCollection& first = plan_.formers.at(collection.id()).front();
      request.set_shard_key(first.end.old_key());
      request.set_spread(document::IsKeyOfSpread(first.end.old_key()));
      const std::vector<std::string> zoned = ShardsOfZones(collection);
      for (const v1::Chunk& saved : first.chunks) {
        const auto turn = static_cast<size_t>(request.chunks_size());
        (*request.add_chunks() = saved)
            .set_shard(zoned.empty() ? layout_.Place(v1::Collection(), saved) : zoned[turn % zoned.size()]);
      }
    } else if (layout != nullptr && layout->shards_size() > 1) {
      request.set_spread(true);
      for (int i = 0; i < layout->shards_size(); ++i) {
        v1::Chunk& chunk = *request.add_chunks();
        chunk.set_shard(layout->shards(i));
        if (i > 0) chunk.mutable_range()->set_min(layout->split_points(i - 1));
      }
    } else if (collection.unsharded()) {
      return exists ? absl::OkStatus() : CreateUnsharded(collection, layout);
    } else {
      // Also if it exists, so that the next collections lie as they would without an interruption.
      for (const v1::Chunk* saved : saved_[collection.id()].chunks)
        (*request.add_chunks() = *saved).set_shard(layout_.Place(collection, *saved));
    }
    return exists ? absl::OkStatus() : client_.Administer(request, &response, settings_.call);
  }

  // Under an earlier key, no zone fits. So its documents at least stay on the shards of all its zones. None: it has no zones.
  std::vector<std::string> ShardsOfZones(const v1::Collection& collection) const {
    std::set<std::string> shards;
    for (const v1::Zone& zone : collection.zones())
      std::ranges::copy(layout_.ShardsOf(zone.name()), std::inserter(shards, shards.end()));
    return {shards.begin(), shards.end()};
  }

  absl::Status CreateUnsharded(const v1::Collection& collection, const v1::Layout* layout) {
    const v1::CollectionOptions& options = collection.options();
    if (options.has_view_on() || options.has_capped_bytes() || options.has_collation())
      return Configure(collection.name(), FirstOptions(options), /*create=*/true, layout);
    v1::CreateUnshardedRequest request;
    request.set_name(collection.name());
    request.set_step(step_.id());
    if (layout != nullptr) *request.mutable_layout() = *layout;
    return client_.CreateUnsharded(request, settings_.call).status();
  }

  absl::Status CreateOfItsKind(const v1::Collection& collection) {
    TERRANE_RETURN_IF_ERROR(Create(collection));
    if (!document::HasKind(collection.options())) return absl::OkStatus();
    return Configure(collection.name(), document::KindOf(collection.options()), /*create=*/false);
  }

  absl::Status LoadAndProve() {
    // A cluster that is in use has backups and change streams, which must see the documents.
    Load load{.as_writes = !IsWhole()};
    for (const v1::Collection& collection : catalog().collections()) {
      if (!collection.options().has_view_on()) load.saved_ids[collection.name()] = plan_.FirstIdOf(collection);
    }
    TERRANE_RETURN_IF_ERROR(LoadByShards(client_, jobs_, plan_, load, AsWriter(), tell_));
    for (const v1::Collection& collection : catalog().collections()) {
      if (collection.options().has_view_on()) continue;
      TERRANE_RETURN_IF_ERROR(Annotate(FollowReshardings(collection), collection.name()));
      TERRANE_RETURN_IF_ERROR(Annotate(Prove(collection, plan_.proofs[collection.id()]), collection.name()));
    }
    return Enter(kAtIndexes);
  }

  absl::Status Prove(const v1::Collection& collection, const v1::Digest& was) {
    return jobs_.Repeat([&](bool*) { return Compare(collection, was); });
  }

  // The collection has the documents of its first switch, if there is one. This brings it to the moment.
  absl::Status FollowReshardings(const v1::Collection& collection) {
    const auto chain = plan_.formers.find(collection.id());
    if (chain == plan_.formers.end()) return absl::OkStatus();
    const auto has_last_key = [&](const FormerCollection& one) { return one.end.old_key() == collection.shard_key(); };
    for (std::span<const FormerCollection> left = chain->second; !left.empty();) {
      const v1::KeySwitch& end = left.front().end;
      left = left.subspan(1);
      TERRANE_RETURN_IF_ERROR(Prove(collection, end.old_digest()));
      const std::string& key = left.empty() ? collection.shard_key() : left.front().end.old_key();
      // Up to its last switch, it may have had ids that are equal under its collation.
      const bool collates_ids = collection.unsharded() && collection.options().has_collation();
      const bool is_last = collates_ids ? left.empty() : std::ranges::all_of(left, has_last_key);
      if (key != end.old_key() || (collates_ids && is_last)) {
        TERRANE_RETURN_IF_ERROR(Reshard(collection, key, is_last));
        TERRANE_RETURN_IF_ERROR(Prove(collection, end.new_digest()));
      }
      const Load changes{.saved_ids = {{collection.name(), left.empty() ? collection.id() : left.front().end.old_id()}},
                         .as_writes = true,
                         .overwrites = true};
      TERRANE_RETURN_IF_ERROR(LoadByShards(client_, jobs_, plan_, changes, AsWriter(), tell_));
    }
    return absl::OkStatus();
  }

  // The last one gives the collection the kind and the chunks of the moment.
  absl::Status Reshard(const v1::Collection& collection, const std::string& key, bool is_last) {
    v1::ReshardRequest request;
    request.set_name(collection.name());
    request.set_shard_key(key);
    request.set_step(step_.id());
    if (document::IsKeyOfSpread(key)) request.set_kind(v1::SPREAD);
    if (is_last && collection.unsharded()) {
      request.set_kind(v1::UNSHARD);
      if (layouts_.contains(collection.id())) request.add_shards(layouts_.at(collection.id()).shards(0));
      // Afterwards only an empty collection could get it.
      if (collection.options().has_collation()) {
        v1::CollectionOptions collation;
        collation.set_collation(collection.options().collation());
        TERRANE_RETURN_IF_ERROR(Configure(collection.name(), collation, /*create=*/false));
      }
    } else if (is_last) {
      if (collection.spread()) request.set_kind(v1::SPREAD);
      for (const v1::Chunk* saved : saved_[collection.id()].chunks) {
        if (!request.shards().empty()) request.add_split_points(saved->range().min());
        request.add_shards(layout_.Place(collection, *saved));
      }
      // No catalog of the backup has the chunks of a collection that was resharded just before the moment.
      if (saved_[collection.id()].chunks.front()->shard().empty()) request.clear_shards();
      if (request.shards_size() == 1) request.set_chunks(1);
    }
    if (request.shards().empty() && !collection.unsharded()) {
      for (std::string& shard : ShardsOfZones(collection)) request.add_shards(std::move(shard));
    }
    return ReshardForRestore(client_, std::move(request), settings_.call, tell_);
  }

  absl::Status InsertDocuments(const v1::Collection& collection) {
    const bool is_capped = collection.options().has_capped_bytes();
    const auto files = [&] {
      std::vector<BackupFileReader> readers;
      for (const v1::BackupManifest::File* file : saved_[collection.id()].files)
        readers.emplace_back(&store_, plan_.folder, *file);
      return readers;
    };
    // A document exists already if a batch was sent twice. The digests show whether it is the right one.
    TERRANE_RETURN_IF_ERROR(
        InsertSavedDocuments(client_, collection.name(), files(), is_capped, AsWriter(), [this](int64_t count) {
          documents_ += count;
          return tell_(StrCat("restoring: ", FormatCount(documents_), " of ", FormatCount(total_), " documents"));
        }));
    if (collection.options().has_view_on()) return absl::OkStatus();
    if (is_capped) return CompareInOrder(client_, collection.name(), files());
    return Compare(collection, saved_[collection.id()].digest);
  }

  // Chunks may have been split or merged since the copy, but the sum of their digests stays.
  absl::Status Compare(const v1::Collection& collection, const v1::Digest& was) {
    // A shard may answer a write before it has applied it, and its digests lag behind until then. A count waits for
    // those writes on every shard of the collection.
    TERRANE_RETURN_IF_ERROR(client_.Count(collection.name(), "", settings_.call).status());
    TERRANE_ASSIGN_OR_RETURN(const v1::ListChunksResponse restored,
                             client_.ListChunks(collection.name(), settings_.call));
    v1::Digest is;
    for (const v1::ChunkInfo& chunk : restored.chunks()) {
      if (!chunk.has_digest()) return Unavailable("shard ", chunk.chunk().shard(), " does not answer");
      AddDigest(chunk.digest().documents(), &is);
    }
    if (is.SerializeAsString() == was.SerializeAsString()) return absl::OkStatus();
    const std::string differs = StrCat(" has ", FormatCount(is.count()), " documents with the digest ", SumText(is),
                                       ", and the backup has ", FormatCount(was.count()), " with ", SumText(was));
    if (settings_.without_proof) {
      plan_.warnings.push_back(collection.name() + differs);
      plan_.is_proven = false;
      return absl::OkStatus();
    }
    return DataLoss("it", differs, step_.id() == 0 ? ". An application or a TTL index may have changed it. " : ". ",
                    IsWhole() ? "Drop the collection, and repeat the command with --resume" : "Repeat the command");
  }

  absl::Status ApplyChanges() {
    std::map<uint32_t, RestoredCollection> targets;
    for (const v1::Collection& collection : catalog().collections()) {
      RestoredCollection& target = targets[collection.id()];
      target.name = collection.name();
      target.is_capped = collection.options().has_capped_bytes();
      if (!collection.unsharded()) continue;  // it gets its collation afterwards
      TERRANE_ASSIGN_OR_RETURN(target.collation, document::Collation::FromBson(collection.options().collation()));
    }
    int64_t applied = 0;
    return ReadArchivedChanges(store_, *plan_.base, EndOfMoment(plan_.moment_ms), [&](const v1::ArchivedChanges& file) {
      TERRANE_RETURN_IF_ERROR(ApplySavedChanges(client_, targets, file, AsWriter()));
      applied += std::ranges::count_if(file.changes(), [&](const v1::ArchivedChange& change) {
        return IsWhole() || targets.contains(change.collection_id());
      });
      return tell_(StrCat("restoring: ", FormatCount(applied), " of ", FormatCount(plan_.changes), " changes"));
    });
  }

  absl::Status BuildIndexes() {
    const auto& collections = catalog().collections();
    int begun = 0;
    for (int built = 0; built < collections.size(); ++built) {
      for (; begun < std::min(built + kCollectionsBuiltAtOnce, collections.size()); ++begun)
        TERRANE_RETURN_IF_ERROR(Annotate(CreateIndexes(collections[begun]), collections[begun].name()));
      TERRANE_RETURN_IF_ERROR(Annotate(AwaitIndexes(collections[built]), collections[built].name()));
    }
    return absl::OkStatus();
  }

  absl::Status CreateIndexes(const v1::Collection& collection) {
    TERRANE_RETURN_IF_ERROR(AllowRestoredArrays(client_, collection, settings_.call));
    for (const v1::Index& index : IndexesToRestore(collection)) {
      v1::CreateIndexRequest request;
      request.set_collection(collection.name());
      request.set_step(step_.id());
      *request.mutable_index() = index;
      request.mutable_index()->set_max_entries_bytes(
          index.max_entries_bytes());  // an older index stays without a limit
      if (collection.options().has_collation() && index.collation().empty())
        request.mutable_index()->set_collation(R"({"locale": "simple"})");
      TERRANE_RETURN_IF_ERROR(client_.CreateIndex(request, settings_.call).status());
    }
    return absl::OkStatus();
  }

  absl::Status AwaitIndexes(const v1::Collection& collection) {
    if (IndexesToRestore(collection).empty()) return absl::OkStatus();
    const auto show = [&](const v1::IndexInfo& info) {
      return tell_(StrCat("building the index ", info.index().name(), " of ", collection.name(), ": ",
                          FormatCount(info.documents_added()), " of ", FormatCount(info.documents())));
    };
    TERRANE_ASSIGN_OR_RETURN(const std::vector<v1::Index> failed,
                             client::AwaitIndexBuilds(client_, collection.name(), settings_.call, show));
    for (const v1::Index& index : failed) TERRANE_RETURN_IF_ERROR(CheckFailed(collection, index));
    return absl::OkStatus();
  }

  // An index that was still being built at the backup may fail, as it would have there.
  absl::Status CheckFailed(const v1::Collection& collection, const v1::Index& failed) {
    const auto saved = std::ranges::find(collection.indexes(), failed.name(), &v1::Index::name);
    if (saved != collection.indexes().end() && saved->state() == v1::Index::READY)
      return FailedPrecondition("the index ", failed.name(), " cannot be built: ", failed.problem());
    plan_.warnings.push_back(
        StrCat("the index ", failed.name(), " of ", collection.name(), " cannot be built: ", failed.problem()));
    return absl::OkStatus();
  }

  absl::Status SetPlacement(const v1::Collection& collection) {
    if (collection.has_balancing()) {
      v1::ConfigureBalancingRequest request;
      v1::ConfigureBalancingResponse response;
      request.set_collection(collection.name());
      *request.mutable_options() = collection.balancing();
      TERRANE_RETURN_IF_ERROR(client_.Administer(request, &response, settings_.call));
    }
    for (const v1::Zone& zone : collection.zones()) {
      v1::SetZoneRequest request;
      v1::SetZoneResponse response;
      request.set_collection(collection.name());
      *request.mutable_zone() = zone;
      const absl::Status status = client_.Administer(request, &response, settings_.call);
      // The cluster refuses a zone that has no shard.
      if (!absl::IsFailedPrecondition(status)) TERRANE_RETURN_IF_ERROR(status);
      if (!status.ok())
        plan_.warnings.push_back(StrCat("a zone of ", collection.name(), " is left out: ", MessageOf(status)));
    }
    int64_t unpinned = 0;
    for (const v1::Chunk* chunk : saved_[collection.id()].chunks) {
      if (!chunk->pinned()) continue;
      TERRANE_ASSIGN_OR_RETURN(const bool pins, IsOnItsShard(collection, *chunk));
      unpinned += pins ? 0 : 1;
      if (!pins) continue;
      v1::PinChunkRequest request;
      v1::PinChunkResponse response;
      request.set_collection(collection.name());
      request.set_key(chunk->range().min());
      request.set_pinned(true);
      TERRANE_RETURN_IF_ERROR(client_.Administer(request, &response, settings_.call));
    }
    if (unpinned > 0) {
      plan_.warnings.push_back(
          StrCat(collection.name(), " has lost ", Plural(unpinned, "pin"), " of chunks that lie on other shards now"));
    }
    return absl::OkStatus();
  }

  absl::StatusOr<bool> IsOnItsShard(const v1::Collection& collection, const v1::Chunk& pinned) {
    const std::string successor = layout_.SuccessorOf(pinned.shard());
    if (!collection.unsharded()) return !successor.empty();
    // The cluster has chosen its shard.
    TERRANE_ASSIGN_OR_RETURN(const v1::ListChunksResponse list, client_.ListChunks(collection.name(), settings_.call));
    return list.chunks_size() == 1 && list.chunks(0).chunk().shard() == successor;
  }

  absl::Status SetTags() {
    for (const auto& [shard, tags] : layout_.new_tags()) {
      v1::TagShardRequest request;
      v1::TagShardResponse response;
      request.set_shard(shard);
      request.mutable_add()->Add(tags.begin(), tags.end());
      TERRANE_RETURN_IF_ERROR(client_.Administer(request, &response, settings_.call));
    }
    for (const auto& [shard, tags] : plan_.catalog.tags()) {
      if (std::ranges::all_of(tags.tags(), [&](const std::string& tag) { return layout_.HasZone(tag); })) continue;
      plan_.warnings.push_back(StrCat("the cluster has no shard ", shard, " for the tags ",
                                      absl::StrJoin(tags.tags(), ", "), "; see terrane zone list"));
    }
    return absl::OkStatus();
  }

  client::Client& client_;
  const BackupStore& store_;
  ShardJobs& jobs_;
  RestoreStep& step_;
  RestorePlan& plan_;
  const v1::Catalog present_;
  const RestoreSettings& settings_;
  const Tell& tell_;
  const int64_t total_ = TotalOf(plan_.copy).count();
  std::string mark_ = UnfinishedRestoreOf(present_);  // the value of kRestoreSetting
  RestoreLayout layout_;
  std::map<std::string, const v1::Collection*> existing_;  // of present_
  std::map<uint32_t, Saved> saved_;
  std::map<uint32_t, v1::Layout> layouts_;  // of unsharded collections
  int64_t documents_ = 0;
};

// The cluster keeps its tags, so a zone for which it has none is left out.
void FitZonesToShards(const RestoreLayout::TagsOfShards& shards, RestorePlan* plan) {
  plan->catalog.clear_tags();
  std::set<std::string> known;
  for (const auto& [shard, tags] : shards) {
    known.insert(tags.begin(), tags.end());
    if (!tags.empty()) (*plan->catalog.mutable_tags())[shard].mutable_tags()->Add(tags.begin(), tags.end());
  }
  for (v1::Collection& collection : *plan->catalog.mutable_catalog()->mutable_collections()) {
    const auto zones = std::move(*collection.mutable_zones());
    collection.clear_zones();
    for (const v1::Zone& zone : zones) {
      if (known.contains(zone.name())) {
        *collection.add_zones() = zone;
      } else {
        plan->warnings.push_back(
            StrCat("a zone of ", collection.name(), " is left out: no shard has the tag ", zone.name()));
      }
    }
  }
}

// The steps that had these collections at the moment are not restored, so nothing would remove them.
void LeaveOutHalfMade(RestorePlan* plan) {
  v1::Catalog& catalog = *plan->catalog.mutable_catalog();
  std::set<uint32_t> left_out;
  for (const v1::Collection& collection : catalog.collections()) {
    const auto proof = plan->proofs.find(collection.id());
    const bool is_empty = plan->IsWrittenByShards() && (proof == plan->proofs.end() || proof->second.count() == 0);
    const bool is_uncommitted = collection.unlisted_until_ms() == std::numeric_limits<int64_t>::max();
    if (collection.temporary() || (is_uncommitted && is_empty)) left_out.insert(collection.id());
  }
  const auto erase = [&left_out](auto* list, auto id_of) {
    const auto is_left_out = [&](const auto& one) { return left_out.contains(std::invoke(id_of, one)); };
    list->erase(std::remove_if(list->begin(), list->end(), is_left_out), list->end());
  };
  erase(catalog.mutable_collections(), &v1::Collection::id);
  erase(catalog.mutable_chunks(), &v1::Chunk::collection_id);
  for (const uint32_t id : left_out) plan->proofs.erase(id);
}

void WarnOfLosses(RestorePlan* plan) {
  const v1::Catalog& catalog = plan->catalog.catalog();
  for (const v1::Loss& loss : catalog.losses()) {
    const auto is_affected = [&loss](const v1::Collection& collection) {
      return std::ranges::contains(loss.collections(), collection.name()) ||
             loss.collections_size() >= kCollectionsOfALoss;
    };
    if (std::ranges::none_of(catalog.collections(), is_affected)) continue;
    plan->warnings.push_back(StrCat("before this moment, ", DescribeLoss(loss), ". A moment before ",
                                    MomentText(loss.since_ms()),
                                    " may have that data: see terrane backup list, and --to"));
  }
}

void WarnOfExpiry(RestorePlan* plan) {
  for (const v1::Collection& collection : plan->catalog.catalog().collections()) {
    if (collection.options().has_expire_after_seconds())
      plan->warnings.push_back(collection.name() + " deletes what has expired since; --hold-expiry would keep that");
    for (const v1::Index& index : collection.indexes()) {
      if (!index.has_expire_after_seconds()) continue;
      plan->warnings.push_back(StrCat("the TTL index ", index.name(), " of ", collection.name(),
                                      " deletes what has expired since; --hold-expiry would keep that"));
    }
  }
}

// It begins before the files are checked, so that the collections that it replaces take no writes meanwhile.
class PartRestorer {
 public:
  PartRestorer(client::Client* client, const RestoreSettings* settings, RestoreSteering* steering)
      : client_(*client), settings_(*settings), steering_(steering) {}

  // `saved` is a catalog of the backup. If the moment lacks one of its collections, that one opens at the end.
  absl::Status Hold(const v1::Catalog& saved) {
    const RestoredPart& part = settings_.part;
    if (!step_) {
      v1::Catalog present;
      TERRANE_RETURN_IF_ERROR(client_.Administer(v1::GetCatalogRequest(), &present, settings_.call));
      step_.emplace(&client_, present, settings_.call, steering_);
      names_.emplace(&client_, &*step_, present, settings_.replace, settings_.call);
      TERRANE_RETURN_IF_ERROR(
          step_->Begin(v1::CatalogStep::REPLACEMENT, StrCat("the restore of ", part.NewNameOf(part.only))));
    }
    for (const v1::Collection& collection : saved.collections()) {
      if (settings_.replace && part.Has(collection.name()) && !collection.temporary())
        TERRANE_RETURN_IF_ERROR(names_->Take(part.NewNameOf(collection.name())));
    }
    return absl::OkStatus();
  }

  // Call it after Hold.
  absl::Status Run(const BackupStore& store, ShardJobs& jobs, v1::Catalog present,
                   const RestoreLayout::TagsOfShards& shards, const Tell& tell, RestorePlan* plan) {
    FitZonesToShards(shards, plan);
    if (!settings_.hold_expiry) WarnOfExpiry(plan);
    WarnOfNeighbours(settings_.part, present, plan->catalog.catalog(), &plan->warnings);
    TERRANE_RETURN_IF_ERROR(names_->Begin(present, plan->catalog.mutable_catalog()));
    present.clear_collections();
    const Tell tell_names = [&](const std::string& line) { return tell(names_->InText(line)); };
    absl::Status status =
        Restorer(&client_, &store, &jobs, &*step_, plan, std::move(present), shards, &settings_, &tell_names).Run();
    if (absl::IsNotFound(status) && absl::IsAborted(step_->CheckOpen())) {
      status = Aborted("the cluster has ended this restore, because it has not heard of the command for too long, or ",
                       "another client took its collection. Nothing was replaced; repeat the command");
    }
    if (status.ok()) status = names_->Finish(plan->catalog.mutable_catalog());
    if (!status.ok()) names_->GiveUp();
    for (std::string& warning : plan->warnings) warning = names_->InText(warning);
    return {status.code(), names_->InText(std::string(status.message()))};
  }

 private:
  client::Client& client_;
  const RestoreSettings& settings_;
  RestoreSteering* const steering_;
  std::optional<RestoreStep> step_;
  std::optional<RestoreNames> names_;
};

}  // namespace

absl::StatusOr<RestorePlan> Restore(client::Client& client, BackupStore& store, const RestoreSettings& settings,
                                    const Tell& show) {
  RestoreSteering steering;
  const Tell tell = [&](const std::string& line) { return steering.Tell(line, show); };
  const RestoredPart& part = settings.part;
  TERRANE_RETURN_IF_ERROR(part.Check());
  if (part.only.empty() ? settings.replace : settings.resume)
    return InvalidArgument(settings.replace && part.only.empty()
                               ? "--replace needs --only"
                               : "--resume is for a whole backup; with --only, repeat the command");
  v1::Catalog present;
  // A place without a backup is reported before a cluster that does not answer.
  TERRANE_ASSIGN_OR_RETURN(const v1::BackupArchive archive, ReadArchive(store));
  if (!settings.moment_ms) TERRANE_RETURN_IF_ERROR(client.Administer(v1::GetCatalogRequest(), &present, settings.call));
  ShardJobs jobs(&client, &store, archive.writer(), settings.jobs, settings.call);
  const CheckFiles check = std::bind_front(&CheckByShards, std::ref(client), std::ref(jobs), std::cref(settings.call));
  const std::string mark = present.collections().empty() || !part.only.empty() ? "" : UnfinishedRestoreOf(present);
  PartRestorer of_part(&client, &settings, &steering);
  const Announce hold = [&](const v1::Catalog& saved) {
    return part.only.empty() ? absl::OkStatus() : of_part.Hold(saved);
  };
  TERRANE_ASSIGN_OR_RETURN(RestorePlan plan, PlanRestore(store, settings.moment_ms, mark, part, check, hold, tell));
  if (settings.jobs.bytes_per_second > 0 && !plan.IsWrittenByShards())
    return InvalidArgument(
        "--max-rate: an older version has made this backup, and the command inserts its documents itself");
  LeaveOutHalfMade(&plan);
  WarnOfLosses(&plan);
  for (v1::Collection& collection : *plan.catalog.mutable_catalog()->mutable_collections())
    collection.set_name(part.NewNameOf(collection.name()));
  if (settings.hold_expiry) HoldExpiry(plan.catalog.mutable_catalog(), &plan.warnings);
  // Checking the files may have taken hours.
  TERRANE_RETURN_IF_ERROR(client.Administer(v1::GetCatalogRequest(), &present, settings.call));
  v1::ListShardsResponse list;
  TERRANE_RETURN_IF_ERROR(client.Administer(v1::ListShardsRequest(), &list, settings.call));
  RestoreLayout::TagsOfShards shards;
  for (const v1::Shard& shard : list.shards()) {
    if (list.take_chunks().empty() || std::ranges::count(list.take_chunks(), shard.name()) > 0)
      shards[shard.name()].insert(shard.tags().begin(), shard.tags().end());
  }
  if (part.only.empty()) {
    RestoreStep step(&client, present, settings.call, &steering);
    TERRANE_RETURN_IF_ERROR(
        Restorer(&client, &store, &jobs, &step, &plan, std::move(present), shards, &settings, &tell).Run());
  } else {
    TERRANE_RETURN_IF_ERROR(of_part.Run(store, jobs, std::move(present), shards, tell, &plan));
  }
  for (std::string& warning : jobs.TakeWarnings()) plan.warnings.push_back(std::move(warning));
  plan.relayed_bytes = jobs.relayed_bytes();
  return plan;
}

}  // namespace terrane::tools
