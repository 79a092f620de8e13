// The options of collections and views, and the history of schemas for change streams.
#include <algorithm>
#include <set>

#include "document/collection_kind.h"
#include "document/shard_key.h"
#include "metadata/state/transition.h"

namespace terrane::metadata {
namespace {

void MergeOptions(const v1::CollectionOptions& changed, v1::CollectionOptions* options) {
  if (changed.has_view_on()) options->clear_reads();
  if (changed.has_time_series()) options->clear_time_series();
  options->MergeFrom(changed);
  if (options->expire_after_seconds() == document::kNoExpiry) options->clear_expire_after_seconds();
}

// False if the command was made for a collection of another kind.
bool KeepsKind(const v1::MetadataCommand::ConfigureCollection& command, const v1::CollectionOptions& old,
               const v1::CollectionOptions& next) {
  if (next.has_view_on() != old.has_view_on() || next.has_capped_bytes() != old.has_capped_bytes()) return false;
  if (!document::HasKind(next)) return !next.has_expire_after_seconds() && command.time_indexes().empty();
  if (next.has_view_on() || next.has_capped_bytes() || (next.has_time_series() && next.has_clustered_index()))
    return false;
  return old.has_time_series() ? document::HaveSameFields(old.time_series(), next.time_series())
                               : next.has_time_series() != command.time_indexes().empty();
}

// Whether a proxy that still has the old options would read or write other documents.
bool ProxiesMustKnow(const v1::CollectionOptions& old, const v1::CollectionOptions& next) {
  return next.collation() != old.collation() || next.has_time_series() != old.has_time_series() ||
         next.view_on() != old.view_on() || next.pipeline() != old.pipeline();
}

}  // namespace

absl::Status Transition::RefuseView(const v1::Collection& collection, std::string_view refused) {
  if (!collection.options().has_view_on()) return absl::OkStatus();
  return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::IS_A_VIEW,
                StrCat(collection.name(), " is a view, so it cannot ", refused));
}

absl::Status Transition::CheckMayShard(const v1::Collection& collection) {
  if (!collection.options().has_capped_bytes()) return RefuseView(collection, "be sharded");
  return Refuse(absl::StatusCode::kInvalidArgument, v1::ErrorDetail::UNKNOWN,
                StrCat(collection.name(), " is capped, so it cannot be sharded"));
}

// With a shard key, equal ids can lie on different shards.
bool Transition::RelaxIdIndex(v1::Collection* collection) {
  bool has_changed = false;
  for (v1::Index& index : *collection->mutable_indexes()) {  // it may have a variant
    if (index.name() != "_id_" || !index.unique() || (index.collation().empty() && !index.ends_with_id())) continue;
    index.clear_unique();
    has_changed = true;
  }
  return has_changed;
}

v1::Index& Transition::AddIndex(const v1::Index& index, v1::Collection* collection) {
  v1::Index& added = *collection->add_indexes() = index;
  added.set_id(std::max(1U, collection->next_index_id()));
  added.set_state(v1::Index::BUILDING);
  added.clear_problem();
  collection->set_next_index_id(added.id() + 1);
  return added;
}

absl::Status Transition::CheckView(const std::string& name, const v1::CollectionOptions& options) {
  if (!options.has_view_on()) return absl::OkStatus();
  constexpr int kMostDepth = 20;
  const auto refuse = [&](const std::string& why) {
    return Refuse(absl::StatusCode::kInvalidArgument, v1::ErrorDetail::BAD_VIEW, why);
  };
  const std::string prefix = StrCat(DatabaseOf(name), ".");
  std::map<std::string, const v1::CollectionOptions*> views = {{name, &options}};
  for (auto next = state_.names_.lower_bound(prefix); next != state_.names_.end() && next->first.starts_with(prefix);
       ++next) {
    const v1::CollectionOptions& other = state_.collections_.at(next->second).record.options();
    if (other.has_view_on()) views.try_emplace(next->first, &other);
  }
  const auto read_by = [&](const std::set<std::string>& readers) {
    std::set<std::string> read;
    for (const std::string& reader : readers) {
      for (const std::string& source : views.at(reader)->reads()) {
        if (views.contains(prefix + source)) read.insert(prefix + source);
      }
    }
    return read;
  };
  // Older views may read this name, so their chains count too.
  std::set<std::string> own = {name}, all;
  for (const auto& view : views) all.insert(view.first);
  for (int depth = 1; !all.empty(); ++depth) {
    if (depth == kMostDepth)
      return refuse(
          StrCat("with the view ", name, ", a query would read through ", kMostDepth, " views, which is too deep"));
    own = read_by(own);
    all = read_by(all);
    if (own.contains(name)) return refuse(StrCat("the view ", name, " would read itself, in a cycle"));
  }
  return absl::OkStatus();
}

absl::Status Transition::Apply(const v1::MetadataCommand::ConfigureCollection& command) {
  TERRANE_ASSIGN_OR_RETURN(State::CollectionEntry* const entry, ReadyCollection(command.name()));
  if (command.lists()) {  // shards and change streams need not know that
    Change();
    entry->record.clear_unlisted_until_ms();
    *out_.delta.add_collections() = *out_.result.mutable_collection() = entry->record;
    return absl::OkStatus();
  }
  if (command.spread_arrays() != v1::CollectionOptions::NO_ARRAYS) {  // change streams need not know that
    // One stage at a time, because another collection may have taken the name.
    if (command.spread_arrays() == entry->record.options().spread_arrays() + 1 &&
        document::IsKeyOfSpread(entry->record.shard_key())) {
      entry->record.mutable_options()->set_spread_arrays(command.spread_arrays());
      TellSchema(&entry->record);
    }
    *out_.result.mutable_collection() = entry->record;
    return absl::OkStatus();
  }
  if (command.writer() != 0) TERRANE_RETURN_IF_ERROR(CheckWriter(entry->record, command.writer()));
  v1::Collection next = *out_.result.mutable_collection() = entry->record;
  if (command.has_options()) MergeOptions(command.options(), next.mutable_options());
  if (!KeepsKind(command, entry->record.options(), next.options())) {
    return Refuse(absl::StatusCode::kAborted, v1::ErrorDetail::UNKNOWN,
                  StrCat("another collection has taken the name ", next.name(), " meanwhile"));
  }
  TERRANE_RETURN_IF_ERROR(CheckView(next.name(), next.options()));
  auto& indexes = *next.mutable_indexes();
  if (command.has_id_index() && entry->record.options().collation().empty()) {
    if (const auto old = std::ranges::find(indexes, command.id_index().name(), &v1::Index::name); old != indexes.end())
      indexes.erase(old);
    AddIndex(command.id_index(), &next).set_unique(next.unsharded() || next.spread());
  }
  for (const v1::Index& index : command.time_indexes()) {
    const auto old = std::ranges::find(indexes, index.name(), &v1::Index::name);
    if (index.name() == document::kTimeIndexName) {
      if (old != indexes.end()) indexes.erase(old);
    } else if (old != indexes.end() || std::ranges::count(indexes, index.key(), &v1::Index::key) > 0) {
      continue;
    }
    AddIndex(index, &next);
  }
  if (command.has_index()) TERRANE_RETURN_IF_ERROR(ChangeIndex(command, &next));
  if (next.SerializeAsString() == entry->record.SerializeAsString()) {
    if (!command.always_announced()) return absl::OkStatus();
    Change();
  } else {
    TERRANE_RETURN_IF_ERROR(CheckMayChangeSchema(next, "change its options"));
    if (ReplacementOf(next.id()) != 0 && !IsBeingResharded(next))
      return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
                    StrCat(next.name(), " is being sharded; change its options afterwards"));
    next.set_schema_revision(Change());
    if (state_.feature_level() >= kVersion03Level && ProxiesMustKnow(entry->record.options(), next.options()))
      next.set_name_revision(next.schema_revision());
  }
  v1::SchemaChange change;
  *change.mutable_options() = command.options();
  if (command.has_index()) *change.mutable_index_change() = command.index();
  NoteSchemaChange(next, v1::SchemaChange::MODIFY, std::move(change));
  out_.collections.push_back(next.id());
  *out_.delta.add_collections() = *out_.result.mutable_collection() = entry->record = std::move(next);
  return absl::OkStatus();
}

void Transition::NoteSchemaChange(const v1::Collection& collection, v1::SchemaChange::Kind kind,
                                  v1::SchemaChange change) {
  if (state_.feature_level() < kOptionsLevel || collection.entries_of() != 0 || change.index().name() == "_id_" ||
      document::IsTimeIndex(collection.options(), change.index().name()))
    return;
  std::deque<v1::SchemaChange>& changes = state_.schema_changes_;
  const bool follows = !changes.empty() && changes.back().hybrid_time() >= hybrid_time_;
  change.set_hybrid_time(follows ? changes.back().hybrid_time() : hybrid_time_);
  change.set_number(follows ? changes.back().number() + 1 : 0);
  change.set_kind(kind);
  change.set_collection_id(collection.id());
  change.set_name(collection.name());
  if (kind == v1::SchemaChange::CREATE) *change.mutable_options() = collection.options();
  if (kind == v1::SchemaChange::SHARD || kind == v1::SchemaChange::RESHARD)
    change.set_shard_key(collection.shard_key());
  changes.push_back(std::move(change));
  if (changes.size() <= kKeptSchemaChanges) return;
  state_.schemas_known_after_ = changes.front().hybrid_time();
  changes.pop_front();
}

}  // namespace terrane::metadata
