#include "metadata/state/state.h"

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "cluster/access/login_mode.h"
#include "common/base/hex.h"
#include "common/base/hybrid_clock.h"
#include "common/base/strings.h"
#include "common/limits/certificate_setting.h"
#include "common/limits/compatibility.h"
#include "common/limits/request_settings.h"
#include "common/limits/transaction_limits.h"
#include "document/builder.h"
#include "metadata/state/invariants.h"
#include "metadata/state/transition.h"

namespace terrane::metadata {

// ---- applying -------------------------------------------------------------------------------------------------------

Applied State::Apply(const v1::MetadataCommand& command) {
  Applied out;
  if (!command.request_id().empty()) {
    if (auto known = requests_.find(command.request_id()); known != requests_.end()) {
      if (out.result.ParseFromString(known->second)) return out;
      out.result.Clear();
    }
  }
  Transition transition(this, command.now_ms(), command.request_id(), &out);
  absl::Status status = transition.RunAmongSteps(command);
  transition.FitIndexes();
  for (const uint32_t id : out.collections) SortOut(id);
  if (transition.changed() && feature_level() >= kVersion02Level && CatalogHistory::Concerns(command)) {
    std::set<uint32_t> touched(out.collections.begin(), out.collections.end());
    for (const v1::Collection& collection : out.delta.collections()) touched.insert(collection.id());
    touched.insert(out.result.collection().id());
    for (const uint32_t id : touched) {
      if (const CollectionEntry* const entry = FindCollection(CollectionId(id)))
        catalog_history_.Note(entry->record, command.hybrid_time());
    }
  }
  for (const auto& [note, history] :
       {std::pair(&command.note(), &history_), std::pair(&command.node_note(), &node_history_)}) {
    if (!transition.changed() || note->empty()) continue;
    v1::PlacementEvent& event = history->emplace_back();
    event.set_wall_ms(command.now_ms());
    event.set_text(*note);
    event.set_migration_id(out.result.migration().id());
    if (history->size() > kKeptHistory) history->pop_front();
  }
  out.result.set_code(static_cast<int>(status.code()));
  out.result.set_message(std::string(MessageOf(status)));
  out.result.set_revision(revision_);
  out.delta.set_revision(revision_);
  if (status.ok() && !command.request_id().empty()) {
    requests_[command.request_id()] = out.result.SerializeAsString();
    request_order_.push_back(command.request_id());
    while (request_order_.size() > kRememberedRequests) {
      requests_.erase(request_order_.front());
      request_order_.pop_front();
    }
  }
  return out;
}

absl::Status Transition::Run(const v1::MetadataCommand& command) {
  // A command may have been proposed just before the level was raised.
  hybrid_time_ = command.hybrid_time() != 0 ? command.hybrid_time() : HybridSpan(WallTime(now_ms_));
  switch (command.command_case()) {
    case v1::MetadataCommand::kInitializeCluster:
      return Apply(command.initialize_cluster());
    case v1::MetadataCommand::kRegisterShard:
      return Apply(command.register_shard());
    case v1::MetadataCommand::kCreateCollection:
      return Apply(command.create_collection());
    case v1::MetadataCommand::kCollectionReady:
      return Apply(command.collection_ready());
    case v1::MetadataCommand::kDropCollection:
      return Apply(command.drop_collection());
    case v1::MetadataCommand::kCollectionGone:
      return Apply(command.collection_gone());
    case v1::MetadataCommand::kSplitChunk:
      return Apply(command.split_chunk());
    case v1::MetadataCommand::kStartMigration:
      return Apply(command.start_migration());
    case v1::MetadataCommand::kAdvanceMigration:
      return Apply(command.advance_migration());
    case v1::MetadataCommand::kEndAttempt:
      return Apply(command.end_attempt());
    case v1::MetadataCommand::kCommitMigration:
      return Apply(command.commit_migration());
    case v1::MetadataCommand::kRequestAbort:
      return Apply(command.request_abort());
    case v1::MetadataCommand::kPauseMigration:
      return Apply(command.pause_migration());
    case v1::MetadataCommand::kWishWayBack:
      return Apply(command.wish_way_back());
    case v1::MetadataCommand::kFreeChunk:
      return Apply(command.free_chunk());
    case v1::MetadataCommand::kForgetMigrations:
      return Apply(command.forget_migrations());
    case v1::MetadataCommand::kSetSetting:
      return Apply(command.set_setting());
    case v1::MetadataCommand::kRaiseLevel:
      return Apply(command.raise_level());
    case v1::MetadataCommand::kCreateUnsharded:
      return Apply(command.create_unsharded());
    case v1::MetadataCommand::kRenameCollection:
      return Apply(command.rename_collection());
    case v1::MetadataCommand::kShardCollection:
      return Apply(command.shard_collection());
    case v1::MetadataCommand::kGiveUpSharding:
      return Apply(command.give_up_sharding());
    case v1::MetadataCommand::kCreateIndex:
      return Apply(command.create_index());
    case v1::MetadataCommand::kDropIndex:
      return Apply(command.drop_index());
    case v1::MetadataCommand::kEndIndexBuild:
      return Apply(command.end_index_build());
    case v1::MetadataCommand::kAdvanceGlobalIndex:
      return Apply(command.advance_global_index());
    case v1::MetadataCommand::kConfigureBalancing:
      return Apply(command.configure_balancing());
    case v1::MetadataCommand::kCreateUser:
      return Apply(command.create_user());
    case v1::MetadataCommand::kUpdateUser:
      return Apply(command.update_user());
    case v1::MetadataCommand::kDropUser:
      return Apply(command.drop_user());
    case v1::MetadataCommand::kChangeRole:
      return Apply(command.change_role());
    case v1::MetadataCommand::kBlockQuery:
      return Apply(command.block_query());
    case v1::MetadataCommand::kUnblockQuery:
      return Apply(command.unblock_query());
    case v1::MetadataCommand::kFoldChunks:
      return Apply(command.fold_chunks());
    case v1::MetadataCommand::kStartBatch:
      return Apply(command.start_batch());
    case v1::MetadataCommand::kMergeChunks:
      return Apply(command.merge_chunks());
    case v1::MetadataCommand::kPinChunk:
      return Apply(command.pin_chunk());
    case v1::MetadataCommand::kSetZone:
      return Apply(command.set_zone());
    case v1::MetadataCommand::kTagShard:
      return Apply(command.tag_shard());
    case v1::MetadataCommand::kDrainShards:
      return Apply(command.drain_shards());
    case v1::MetadataCommand::kRemoveShard:
      return Apply(command.remove_shard());
    case v1::MetadataCommand::kReplaceLostChunk:
      return Apply(command.replace_lost_chunk());
    case v1::MetadataCommand::kNoteFailureDomain:
      return Apply(command.note_failure_domain());
    case v1::MetadataCommand::kNoteRegions:
      return Apply(command.note_regions());
    case v1::MetadataCommand::kChangeVariants:
      return Apply(command.change_variants());
    case v1::MetadataCommand::kSwitchLibraries:
      return Apply(command.switch_libraries());
    case v1::MetadataCommand::kStartResharding:
      return Apply(command.start_resharding());
    case v1::MetadataCommand::kSteerResharding:
      return Apply(command.steer_resharding());
    case v1::MetadataCommand::kAdvanceResharding:
      return Apply(command.advance_resharding());
    case v1::MetadataCommand::kConfigureCollection:
      return Apply(command.configure_collection());
    case v1::MetadataCommand::kSetWriteGate:
      return Apply(command.set_write_gate());
    case v1::MetadataCommand::kChangeStep:
      return Apply(command.change_step());
    case v1::MetadataCommand::kChangeJob:
      return Apply(command.change_job());
    case v1::MetadataCommand::kChangeArchive:
      return Apply(command.change_archive());
    case v1::MetadataCommand::kChangeLoss:
      return Apply(command.change_loss());
    case v1::MetadataCommand::kRebuild:
      return Apply(command.rebuild());
    case v1::MetadataCommand::kAnnounceNode:
      return Apply(command.announce_node());
    case v1::MetadataCommand::kChangeNodes:
      return Apply(command.change_nodes());
    case v1::MetadataCommand::COMMAND_NOT_SET:
      return Refuse(absl::StatusCode::kUnimplemented, v1::ErrorDetail::NOT_SUPPORTED,
                    "a command that this version does not know");
  }
  return Refuse(absl::StatusCode::kUnimplemented, v1::ErrorDetail::NOT_SUPPORTED,
                "a command that this version does not know");
}

uint64_t Transition::Change() {
  if (!changed_) ++state_.revision_;
  changed_ = true;
  return state_.revision_;
}

absl::Status Transition::Refuse(absl::StatusCode code, v1::ErrorDetail::Reason reason, std::string message) {
  out_.result.mutable_detail()->set_reason(reason);
  return absl::Status(code, message);
}

absl::Status Transition::RefuseMigration(absl::StatusCode code, v1::ErrorDetail::Reason reason,
                                         const v1::Migration& record, std::string message) {
  out_.result.mutable_detail()->set_migration_id(record.id());
  out_.result.mutable_detail()->set_attempt(record.attempt());
  Answer(record);
  return Refuse(code, reason, std::move(message));
}

v1::Chunk* Transition::FindExact(uint32_t collection, const v1::KeyRange& range) {
  auto entry = state_.collections_.find(collection);
  if (entry == state_.collections_.end()) return nullptr;
  auto chunk = entry->second.chunks.find(range.min());
  if (chunk == entry->second.chunks.end() || !migration::SameRange(chunk->second.range(), range)) return nullptr;
  return &chunk->second;
}

void Transition::CountChunks(const std::string& shard, int64_t more) {
  if ((state_.chunks_of_shards_[shard] += more) != 0) return;
  state_.chunks_of_shards_.erase(shard);
  const auto emptied = state_.shards_.find(shard);
  if (emptied != state_.shards_.end() && ServesStreams()) emptied->second.set_emptied_time(hybrid_time_);
}

void Transition::GiveChunk(v1::Chunk* chunk, const std::string& shard, uint32_t copy) {
  CountChunks(chunk->shard(), -1);
  CountChunks(shard, 1);
  chunk->set_shard(shard);
  chunk->set_copy_id(copy);
  chunk->set_token(chunk->token() + 1);
}

void Transition::Tell(const v1::Chunk& chunk) {
  auto entry = state_.collections_.find(chunk.collection_id());
  if (entry != state_.collections_.end() && entry->second.record.state() == v1::Collection::READY) {
    *out_.delta.add_chunks() = chunk;
  }
}

void Transition::Tell(const v1::Migration& record) {
  out_.migrations.push_back(record.id());
}

// ---- reading --------------------------------------------------------------------------------------------------------

const State::CollectionEntry* State::FindCollection(std::string_view name) const {
  auto id = names_.find(name);
  return id == names_.end() ? nullptr : FindCollection(CollectionId(id->second));
}

const State::CollectionEntry* State::FindCollection(CollectionId id) const {
  auto entry = collections_.find(id.value());
  return entry == collections_.end() ? nullptr : &entry->second;
}

std::vector<const State::CollectionEntry*> State::CollectionsIn(std::string_view database) const {
  const std::string prefix = database.empty() ? "" : StrCat(database, ".");
  std::vector<const CollectionEntry*> entries;
  for (auto name = names_.lower_bound(prefix); name != names_.end() && name->first.starts_with(prefix); ++name)
    entries.push_back(&collections_.at(name->second));
  std::erase_if(entries, [](const CollectionEntry* entry) { return entry->record.entries_of() != 0; });
  return entries;
}

std::vector<const State::CollectionEntry*> State::UnsettledCollections() const {
  std::vector<const CollectionEntry*> entries;
  entries.reserve(unsettled_.size());
  for (const uint32_t id : unsettled_) entries.push_back(&collections_.at(id));
  return entries;
}

std::vector<const State::CollectionEntry*> State::CollectionsOfGlobalIndexes() const {
  std::vector<const CollectionEntry*> entries;
  entries.reserve(of_global_indexes_.size());
  for (const uint32_t id : of_global_indexes_) entries.push_back(&collections_.at(id));
  return entries;
}

std::set<uint32_t> State::UsedEntries() const {
  std::set<uint32_t> used;
  for (const uint32_t id : of_global_indexes_) {
    for (const v1::Index& index : collections_.at(id).record.indexes()) used.insert(index.global().entries());
  }
  return used;
}

void State::SortOut(uint32_t collection) {
  const CollectionEntry* const entry = FindCollection(CollectionId(collection));
  of_global_indexes_.erase(collection);
  if (entry != nullptr && entry->record.state() != v1::Collection::DROPPING &&
      (entry->record.entries_of() != 0 || std::ranges::any_of(entry->record.indexes(), &v1::Index::has_global)))
    of_global_indexes_.insert(collection);
  if (entry != nullptr && (entry->record.state() != v1::Collection::READY || entry->record.has_resharding())) {
    unsettled_.insert(collection);
  } else {
    unsettled_.erase(collection);
  }
}

void State::WriteUsers(v1::UserList* list) const {
  for (const auto& [name, user] : users_) *list->add_users() = user;
  for (const auto& [name, role] : roles_) *list->add_roles() = role;
  list->set_allows_sha1(Setting(access::kSha1Setting) == "on");
}

void State::WriteQueryBlocks(v1::QueryBlockList* list) const {
  for (const auto& [id, block] : query_blocks_) *list->add_blocks() = block;
}

const v1::Chunk* State::FindChunk(CollectionId collection, std::string_view key) const {
  const CollectionEntry* entry = FindCollection(collection);
  return entry == nullptr ? nullptr : entry->chunks.Containing(key);
}

bool State::IsLost(const v1::Chunk& chunk) const {
  return IsRemoved(chunk.shard()) || std::ranges::any_of(lost_chunks_, [&chunk](const auto& lost) {
           return lost.second.collection_id() == chunk.collection_id() && lost.second.min() == chunk.range().min();
         });
}

const v1::Shard* State::FindShard(std::string_view name) const {
  auto shard = shards_.find(name);
  return shard == shards_.end() ? nullptr : &shard->second;
}

const v1::Migration* State::FindMigration(uint64_t id) const {
  auto record = migrations_.find(id);
  return record == migrations_.end() ? nullptr : &record->second;
}

std::string State::Setting(std::string_view name) const {
  auto setting = settings_.find(name);
  return setting == settings_.end() ? "" : setting->second;
}

std::optional<v1::CommandResult> State::ResultOf(const std::string& request_id) const {
  const auto known = requests_.find(request_id);
  v1::CommandResult result;
  if (known == requests_.end() || !result.ParseFromString(known->second)) return std::nullopt;
  return result;
}

v1::RequestSettings State::SettingsForRequests() const {
  v1::RequestSettings settings;
  settings.set_read_concern(Setting(kReadConcernSetting));
  settings.set_write_concern(Setting(kWriteConcernSetting));
  if (int32_t ms = 0; absl::SimpleAtoi(Setting(kWriteTimeoutSetting), &ms)) settings.set_write_timeout_ms(ms);
  settings.set_write_locks(Setting(kWriteLocksSetting));
  settings.set_icu(libraries_.icu());
  settings.set_has_backup_schedule(
      std::ranges::any_of(archives_, [](const auto& entry) { return IsRunByProxies(entry.second); }));
  return settings;
}

namespace {

// As far back as a snapshot can reach from the last change.
v1::RecentNameChanges RecentOf(const std::deque<v1::NameChange>& changes, uint64_t known_after) {
  v1::RecentNameChanges recent;
  recent.set_known_after(known_after);
  for (const v1::NameChange& change : changes) {
    if (change.hybrid_time() + HybridSpan(kLongestSnapshotLifetime) < changes.back().hybrid_time()) {
      recent.set_known_after(change.hybrid_time());
      continue;
    }
    AddNameChange(change, &recent);
  }
  return recent;
}

}  // namespace

void AddNameChange(const v1::NameChange& change, v1::RecentNameChanges* recent) {
  (*recent->mutable_last_change())[change.name()] = change.hybrid_time();
  if (!change.renamed_to().empty()) (*recent->mutable_last_change())[change.renamed_to()] = change.hybrid_time();
}

v1::WatchEvent State::Routes() const {
  v1::WatchEvent event;
  event.set_revision(revision_);
  event.set_snapshot(true);
  if (feature_level_ >= kOptionsLevel) event.set_feature_level(feature_level_);
  event.set_certificates(Setting(kCertificatesSetting));
  event.set_compatibility(Setting(kCompatibilitySetting));
  if (const v1::RequestSettings settings = SettingsForRequests(); settings.ByteSizeLong() > 0)
    *event.mutable_request_settings() = settings;
  const auto add = [&event](const CollectionEntry& entry) {
    *event.add_collections() = entry.record;
    for (const auto& [min, chunk] : entry.chunks) *event.add_chunks() = chunk;
  };
  for (const auto& [id, entry] : collections_) {
    if (entry.record.state() != v1::Collection::READY) continue;
    add(entry);
    const CollectionEntry* const frozen = FindCollection(CollectionId(entry.record.replaces()));
    if (frozen != nullptr && KeepsOldDocuments(entry.record)) add(*frozen);
  }
  for (const auto& [name, shard] : shards_) *event.add_shards() = shard;
  if (!users_.empty() || !roles_.empty() || settings_.contains(access::kSha1Setting)) WriteUsers(event.mutable_users());
  if (!query_blocks_.empty()) WriteQueryBlocks(event.mutable_query_blocks());
  former_collections_.Save(&event);
  if (feature_level_ >= kChangeStreamsLevel)
    *event.mutable_name_changes() = RecentOf(name_changes_, names_known_after_);
  return event;
}

std::string_view DatabaseOf(std::string_view collection) {
  return collection.substr(0, collection.find('.'));
}

std::string UnshardedKey() {
  return document::Builder().Append("_id", 1).Finish();
}

std::string WasRemoved(std::string_view shard) {
  return StrCat("shard ", shard, " was removed from the cluster for good. A new shard needs another name and an empty ",
                "directory");
}

bool State::IsListed(const v1::Collection& collection) {
  return collection.state() != v1::Collection::DROPPING &&
         !(collection.state() == v1::Collection::CREATING && collection.replaces() != 0);
}

std::string State::HomeOfDatabase(std::string_view database) const {
  const std::string prefix = StrCat(database, ".");
  const CollectionEntry* oldest = nullptr;
  for (auto name = names_.lower_bound(prefix); name != names_.end() && name->first.starts_with(prefix); ++name) {
    if (oldest != nullptr && oldest->record.id() < name->second) continue;
    if (const CollectionEntry& entry = collections_.at(name->second); entry.record.unsharded()) oldest = &entry;
  }
  if (oldest == nullptr) return "";
  for (const auto& [lost_id, lost] : lost_chunks_) {
    if (lost.collection_id() == oldest->record.id()) return lost.heir();
  }
  return oldest->chunks.begin()->second.shard();
}

size_t State::chunk_count() const {
  size_t count = 0;
  for (const auto& [shard, chunks] : chunks_of_shards_) count += static_cast<size_t>(chunks);
  return count;
}

// ---- whole ----------------------------------------------------------------------------------------------------------

v1::MetadataState State::WithoutChunksAndHistories() const {
  v1::MetadataState proto;
  proto.set_revision(revision_);
  proto.set_next_collection_id(next_collection_id_);
  proto.set_next_copy_id(next_copy_id_);
  proto.set_next_migration_id(next_migration_id_);
  proto.set_dead_below(dead_below_);
  if (feature_level_ != kFirstFeatureLevel) proto.set_feature_level(feature_level_);
  proto.set_cluster(cluster_);
  for (const auto& [id, entry] : collections_) *proto.add_collections() = entry.record;
  for (const auto& [name, shard] : shards_) *proto.add_shards() = shard;
  for (const auto& [name, shard] : removed_shards_) *proto.add_removed_shards() = shard;
  for (const auto& [id, lost] : lost_chunks_) *proto.add_lost_chunks() = lost;
  for (const auto& [shard, loss] : losses_) *proto.add_losses() = loss;
  for (const auto& [number, node] : nodes_) *proto.add_nodes() = node;
  former_collections_.Save(&proto);
  if (libraries_.icu() != 0) *proto.mutable_libraries() = libraries_;
  proto.set_libraries_since_ms(libraries_since_ms_);
  for (const auto& [id, job] : jobs_) *proto.add_jobs() = job;
  for (const auto& [place, archive] : archives_) *proto.add_archives() = archive;
  for (const auto& [name, value] : settings_) (*proto.mutable_settings())[name] = value;
  for (const auto& [name, user] : users_) *proto.add_users() = user;
  for (const auto& [name, role] : roles_) *proto.add_roles() = role;
  for (const auto& [id, block] : query_blocks_) *proto.add_query_blocks() = block;
  return proto;
}

v1::MetadataState State::CopyForShards() const {
  v1::MetadataState proto = WithoutChunksAndHistories();
  for (const auto& [id, entry] : collections_) {
    for (const auto& [min, chunk] : entry.chunks) {
      if (!chunk.pinned()) continue;
      v1::Chunk& pinned = *proto.add_chunks();
      pinned.set_collection_id(id);
      *pinned.mutable_range() = chunk.range();
      pinned.set_shard(chunk.shard());
    }
  }
  for (v1::Collection& collection : *proto.mutable_collections()) {
    if (collection.has_resharding()) collection.mutable_resharding()->clear_progress();
  }
  for (v1::Job& job : *proto.mutable_jobs()) job.clear_plan();
  if (const v1::CatalogStep* const restore = steps_.OfRestore()) *proto.add_steps() = *restore;
  return proto;
}

v1::MetadataState State::ToProto() const {
  v1::MetadataState proto = WithoutChunksAndHistories();
  for (const auto& [id, entry] : collections_) {
    for (const auto& [min, chunk] : entry.chunks) *proto.add_chunks() = chunk;
  }
  proto.mutable_history()->Add(history_.begin(), history_.end());
  proto.mutable_node_history()->Add(node_history_.begin(), node_history_.end());
  proto.mutable_name_changes()->Add(name_changes_.begin(), name_changes_.end());
  proto.mutable_schema_changes()->Add(schema_changes_.begin(), schema_changes_.end());
  proto.set_schemas_known_after(schemas_known_after_);
  proto.set_names_known_after(names_known_after_);
  catalog_history_.Save(&proto);
  steps_.Save(&proto);
  for (const auto& [id, record] : migrations_) *proto.add_migrations() = record;
  // Request ids may contain any bytes, so they are written in hex. Protobuf would write a string that is not UTF-8, but
  // refuse to read it again.
  for (const auto& id : request_order_) {
    std::string text = absl::BytesToHexString(ToAbsl(id));
    proto.add_recent_order(text);
    (*proto.mutable_recent_requests())[std::move(text)] = requests_.at(id);
  }
  return proto;
}

absl::StatusOr<State> State::FromProto(const v1::MetadataState& proto) {
  if (auto broken = CheckInvariants(proto); !broken.empty()) {
    return DataLoss("the metadata state contradicts itself: ", broken.front(),
                    broken.size() > 1 ? StrCat(" (and ", broken.size() - 1, " more)") : "");
  }
  State state;
  state.revision_ = proto.revision();
  state.next_collection_id_ = std::max(1u, proto.next_collection_id());
  state.next_copy_id_ = std::max(1u, proto.next_copy_id());
  state.next_migration_id_ = std::max<uint64_t>(1, proto.next_migration_id());
  state.dead_below_ = std::max<uint64_t>(1, proto.dead_below());
  state.feature_level_ = LevelFrom(proto.feature_level());
  state.cluster_ = proto.cluster();
  for (const auto& record : proto.collections()) {
    state.collections_[record.id()].record = record;
    if (IsListed(record)) state.names_[record.name()] = record.id();
    state.SortOut(record.id());
  }
  for (const auto& chunk : proto.chunks()) {
    state.collections_[chunk.collection_id()].chunks.Add(chunk);
    ++state.chunks_of_shards_[chunk.shard()];
  }
  for (const auto& shard : proto.shards()) state.shards_[shard.name()] = shard;
  for (const auto& shard : proto.removed_shards()) state.removed_shards_[shard.name()] = shard;
  for (const auto& lost : proto.lost_chunks()) state.lost_chunks_[lost.id()] = lost;
  for (const auto& loss : proto.losses()) state.losses_[loss.shard()] = loss;
  state.history_.assign(proto.history().begin(), proto.history().end());
  for (const auto& node : proto.nodes()) state.nodes_.emplace(node.number(), node);
  state.node_history_.assign(proto.node_history().begin(), proto.node_history().end());
  state.name_changes_.assign(proto.name_changes().begin(), proto.name_changes().end());
  state.schema_changes_.assign(proto.schema_changes().begin(), proto.schema_changes().end());
  state.schemas_known_after_ = proto.schemas_known_after();
  state.names_known_after_ = proto.names_known_after();
  state.catalog_history_.Load(proto);
  state.former_collections_.Load(proto);
  state.steps_.Load(proto);
  state.libraries_ = proto.libraries();
  state.libraries_since_ms_ = proto.libraries_since_ms();
  for (const auto& record : proto.migrations()) state.migrations_[record.id()] = record;
  for (const auto& job : proto.jobs()) state.jobs_[job.id()] = job;
  for (const auto& archive : proto.archives()) state.archives_[archive.place()] = archive;
  for (const auto& [name, value] : proto.settings()) state.settings_[name] = value;
  for (const auto& user : proto.users()) state.users_[user.name()] = user;
  for (const auto& role : proto.roles()) state.roles_[{role.database(), role.name()}] = role;
  for (const auto& block : proto.query_blocks()) state.query_blocks_[block.id()] = block;
  for (const auto& text : proto.recent_order()) {
    auto known = proto.recent_requests().find(text);
    if (known == proto.recent_requests().end()) continue;
    const std::string id = BytesOfHex(text);
    state.requests_[id] = known->second;
    state.request_order_.push_back(id);
  }
  return state;
}

}  // namespace terrane::metadata
