// Commands that merge and pin chunks, and that give ranges to zones.
#include <algorithm>

#include "cluster/routing/expected_zones.h"
#include "metadata/state/transition.h"
#include "metadata/state/zone_checks.h"
#include "migration/batches.h"

namespace terrane::metadata {

using migration::Stage;

namespace {

constexpr int kMostZonesOfACollection = 1000;

// `zones` without the keys of `range`.
std::vector<v1::Zone> Without(const google::protobuf::RepeatedPtrField<v1::Zone>& zones, const KeyRange& range) {
  std::vector<v1::Zone> rest;
  for (const v1::Zone& zone : zones) {
    const KeyRange old = migration::FromProto(zone.range());
    std::vector<KeyRange> parts = {old.Intersect({"", range.min})};
    if (range.max) parts.push_back(old.Intersect({*range.max, std::nullopt}));
    for (const KeyRange& part : parts) {
      if (!part.Empty()) *rest.emplace_back(zone).mutable_range() = migration::ToProto(part);
    }
  }
  return rest;
}

}  // namespace

void Transition::Join(v1::Chunk* left) {
  ChunkTable& chunks = state_.collections_[left->collection_id()].chunks;
  const auto next = chunks.find(left->range().max());
  const v1::Chunk& right = next->second;
  // The shard keeps its two records. A request with the greater token raises the token of the other one.
  left->set_token(std::max(left->token(), right.token()));
  left->set_pinned(left->pinned() || right.pinned());
  left->set_moved_ms(std::max(left->moved_ms(), right.moved_ms()));
  *left->mutable_range() = migration::ToProto(KeyRange{left->range().min(), migration::FromProto(right.range()).max});
  chunks.Erase(next);
  CountChunks(left->shard(), -1);
  Tell(*left);
}

void Transition::FollowPartner(const v1::Migration& record) {
  if (migration::BatchOf(record) != 0) return FollowBatch(record);
  v1::Migration* const partner = FindMigration(record.partner());
  if (partner == nullptr) return;
  Tell(*partner);
  const Stage stage = migration::StageOf(record);
  if (stage == Stage::kAborting && migration::BeforeCommit(migration::StageOf(*partner)))
    return Abort(partner, StrCat("move ", record.id(), ", the other half of the merge, was aborted"));
  if (stage != Stage::kCleaning) return;
  const bool is_left = record.id() < partner->id();
  v1::Chunk* const left = FindExact(record.collection_id(), (is_left ? record : *partner).range());
  const v1::Chunk* const right = FindExact(record.collection_id(), (is_left ? *partner : record).range());
  if (left != nullptr && right != nullptr && left->copy_id() == right->copy_id() && left->migration_id() == 0 &&
      right->migration_id() == 0 && !state_.IsLost(*left) && !state_.IsLost(*right) &&
      state_.collections_[record.collection_id()].record.state() == v1::Collection::READY)
    Join(left);
}

absl::Status Transition::Apply(const v1::MetadataCommand::MergeChunks& command) {
  const State::CollectionEntry* const entry = state_.FindCollection(CollectionId(command.collection_id()));
  v1::Chunk* const left = FindExact(command.collection_id(), command.left());
  v1::Chunk* const right = FindExact(command.collection_id(), command.right());
  if (left == nullptr || right == nullptr || entry->record.state() != v1::Collection::READY ||
      command.left().unbounded() || command.left().max() != command.right().min()) {
    return Refuse(absl::StatusCode::kAborted, v1::ErrorDetail::NO_SUCH_CHUNK,
                  "the chunks were split, merged or dropped meanwhile");
  }
  TERRANE_RETURN_IF_ERROR(RefuseWhileResharded(entry->record, "merge its chunks"));
  for (const v1::Chunk* const chunk : {left, right}) {
    TERRANE_RETURN_IF_ERROR(CheckHasOwner(*chunk));
    if (chunk->pinned() && !command.cause().empty())
      return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN, "a chunk is pinned");
    if (chunk->migration_id() == 0) continue;
    return RefuseMigration(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::MIGRATION_CONFLICT,
                           *FindMigration(chunk->migration_id()),
                           StrCat("a chunk is in move ", chunk->migration_id(), "; merge when that has ended"));
  }
  if (left->copy_id() == right->copy_id()) {
    Change();
    Join(left);
    *out_.result.add_chunks() = *left;
    return absl::OkStatus();
  }
  TERRANE_RETURN_IF_ERROR(CheckTarget(*left, command.target()));
  TERRANE_RETURN_IF_ERROR(CheckTarget(*right, command.target()));
  Change();
  // A new copy, because one that has held a range before may still have its index entries (trap T62).
  const uint32_t copy = state_.next_copy_id_++;
  v1::Migration& first = AddMigration(left, command.target(), copy);
  v1::Migration& second = AddMigration(right, command.target(), copy);
  first.set_partner(second.id());
  second.set_partner(first.id());
  first.set_cause(command.cause());
  second.set_cause(command.cause());
  Answer(first);
  return absl::OkStatus();
}

absl::Status Transition::Apply(const v1::MetadataCommand::PinChunk& command) {
  const v1::Chunk* const found = state_.FindChunk(CollectionId(command.collection_id()), command.key());
  if (found == nullptr)
    return Refuse(absl::StatusCode::kNotFound, v1::ErrorDetail::NO_SUCH_COLLECTION, "the collection was dropped");
  v1::Chunk& chunk = *FindExact(command.collection_id(), found->range());
  v1::Migration* const move = FindMigration(chunk.migration_id());
  const bool will_move = move != nullptr && migration::BeforeCommit(migration::StageOf(*move));
  if (chunk.pinned() != command.pinned() || (will_move && move->pins() && !command.pinned())) {
    Change();
    chunk.set_pinned(command.pinned());
    if (will_move && !command.pinned()) move->clear_pins();
    if (will_move && command.pinned() && !move->cause().empty() && move->fold() == 0)
      Abort(move, "the chunk was pinned");
  }
  *out_.result.add_chunks() = chunk;
  return absl::OkStatus();
}

absl::Status Transition::Apply(const v1::MetadataCommand::ConfigureBalancing& command) {
  TERRANE_ASSIGN_OR_RETURN(State::CollectionEntry* const entry, ReadyCollection(command.collection()));
  TERRANE_RETURN_IF_ERROR(RefuseView(entry->record, "be balanced"));
  TERRANE_RETURN_IF_ERROR(CheckExpectedZones(entry->record, command));
  if (command.has_expected_zones()) {
    // A sharding that is under way has read the planned zones already. That of an empty collection ends in a moment.
    TERRANE_RETURN_IF_ERROR(RefuseWhileResharded(entry->record, "set its zones"));
    if (ReplacementOf(entry->record.id()) != 0) return routing::ZonesHaveChanged(command.collection());
  }
  Change();
  entry->record.mutable_balancing()->MergeFrom(command.options());
  if (const uint32_t replacement = ReplacementOf(entry->record.id()); replacement != 0)
    state_.collections_[replacement].record.mutable_balancing()->MergeFrom(command.options());
  *out_.result.mutable_collection() = entry->record;
  return absl::OkStatus();
}

absl::Status Transition::Apply(const v1::MetadataCommand::SetZone& command) {
  TERRANE_ASSIGN_OR_RETURN(State::CollectionEntry * entry, ReadyCollection(command.collection()));
  v1::Collection& record = entry->record;
  TERRANE_RETURN_IF_ERROR(CheckExpectedZones(record, command));
  if (command.needs_shard()) TERRANE_RETURN_IF_ERROR(CheckZoneHasShard(state_, command.zone().name()));
  const KeyRange range = migration::FromProto(command.zone().range());
  if (range.Empty()) {
    return Refuse(absl::StatusCode::kInvalidArgument, v1::ErrorDetail::UNKNOWN,
                  "the range of the zone has no keys: its end must be after its beginning");
  }
  if (record.unsharded()) {
    return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
                  StrCat(record.name(), " is not sharded, so it has no zones. Move it by hand, which pins it"));
  }
  TERRANE_RETURN_IF_ERROR(RefuseWhileResharded(record, "set its zones"));
  std::vector<v1::Zone> zones = Without(record.zones(), range);
  if (!command.zone().name().empty()) zones.push_back(command.zone());
  if (zones.size() > kMostZonesOfACollection) {
    return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
                  StrCat("a collection has at most ", kMostZonesOfACollection, " ranges in zones"));
  }
  std::ranges::sort(zones, {}, [](const v1::Zone& zone) { return zone.range().min(); });
  Change();
  record.mutable_zones()->Assign(zones.begin(), zones.end());
  *out_.result.mutable_collection() = record;
  return absl::OkStatus();
}

}  // namespace terrane::metadata
