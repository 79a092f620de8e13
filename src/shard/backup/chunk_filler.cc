#include "shard/backup/chunk_filler.h"

#include <algorithm>
#include <future>

#include "common/base/status.h"
#include "migration/ownership/convert.h"
#include "migration/transfer/segment_files.h"
#include "shard/request_gate.h"
#include "shard/state/write_gate.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

constexpr size_t kRestoredBytesInAnEntry = size_t{1} << 20;
constexpr int kRestoredDocumentsInAnEntry = 4000;
constexpr int64_t kRestoredSegmentBytes = int64_t{64} << 20;
constexpr std::chrono::milliseconds kBetweenLooksAtAnEntry(100);

}  // namespace

absl::Status ChunkFiller::Begin(bool as_writes, uint64_t writer) {
  writer_ = writer;
  TERRANE_ASSIGN_OR_RETURN(term_, core_.proposer->ServingTerm());
  const absl::StatusOr<std::shared_ptr<const storage::ReadView>> view = core_.store->View(copy_);
  if (!view.ok()) return Aborted("a chunk has just moved: ", MessageOf(view.status()));
  const KeyRange range = FromProto(chunk_.range());
  existing_ = (*view)->Documents(copy_, range, /*for_scan=*/true);
  const std::shared_ptr<const Ownership> ownership = core_.applier->View();
  const OwnedChunk* const owned = ownership->Find(copy_, range);
  const std::shared_ptr<const IndexesOfCopy> schema = core_.applier->IndexesOf(copy_);
  is_capped_ = schema != nullptr && schema->options.has_capped_bytes();
  may_use_segments_ = !as_writes && owned != nullptr && owned->state == ChunkState::kOwned &&
                      owned->move.id.value() == 0 && !owned->side && (schema == nullptr || schema->indexes.empty());
  return CheckGate();
}

// Replicas check the gate for writes, but not for segments. These overwrite nothing, since they name the chunk's digest.
absl::Status ChunkFiller::CheckGate() const {
  return CheckWriteGate(core_.applier->IndexesOf(copy_).get(), writer_);
}

absl::StatusOr<bool> ChunkFiller::Exists(const PackedRecord& document) {
  const DocumentPlace place(document.shard_key, document.id);
  bool exists = false;
  for (; existing_->Valid() && DocumentPlace(existing_->shard_key(), existing_->id()) <= place; existing_->Next()) {
    digest_.AddDocument(existing_->shard_key(), existing_->id(), existing_->document());
    exists = DocumentPlace(existing_->shard_key(), existing_->id()) == place;
  }
  TERRANE_RETURN_IF_ERROR(existing_->status());
  return exists;
}

absl::Status ChunkFiller::Add(const PackedRecord& document) {
  TERRANE_ASSIGN_OR_RETURN(const bool exists, Exists(document));
  if (exists) return absl::OkStatus();
  if (segment_ != nullptr) {
    TERRANE_RETURN_IF_ERROR(segment_->AddDocument(document.shard_key, document.id, document.value));
    return segment_->AddedBytes() < kRestoredSegmentBytes ? absl::OkStatus() : ProposeSegment();
  }
  if (!AddWrite(document)) return absl::OkStatus();
  return may_use_segments_ && !existing_->Valid() ? BeginSegment() : ProposeWrites();
}

absl::Status ChunkFiller::Overwrite(const PackedRecord& document) {
  return AddWrite(document) ? ProposeWrites() : absl::OkStatus();
}

bool ChunkFiller::AddWrite(const PackedRecord& document) {
  v1::Change& change = *writes_.add_changes();
  change.set_shard_key(std::string(document.shard_key));
  change.set_id(std::string(document.id));
  change.set_document(std::string(document.value));
  change.set_deleted(document.value.empty());
  change.set_added(is_capped_);  // there, each replica checks that
  write_bytes_ += document.shard_key.size() + document.id.size() + document.value.size();
  return write_bytes_ >= kRestoredBytesInAnEntry || writes_.changes_size() >= kRestoredDocumentsInAnEntry;
}

absl::Status ChunkFiller::Finish() {
  if (segment_ != nullptr) return ProposeSegment();
  return writes_.changes().empty() ? absl::OkStatus() : ProposeWrites();
}

absl::Status ChunkFiller::BeginSegment() {
  TERRANE_RETURN_IF_ERROR(core_.store->CheckSpace(kRestoredSegmentBytes));
  TERRANE_ASSIGN_OR_RETURN(segment_, core_.store->NewSegment(copy_, LabelOfRestoredSegment(term_)));
  for (const v1::Change& change : writes_.changes())
    TERRANE_RETURN_IF_ERROR(segment_->AddDocument(change.shard_key(), change.id(), change.document()));
  writes_.Clear();
  write_bytes_ = 0;
  return absl::OkStatus();
}

absl::Status ChunkFiller::ProposeSegment() {
  TERRANE_RETURN_IF_ERROR(CheckGate());
  TERRANE_ASSIGN_OR_RETURN(const storage::BuiltSegment built, std::exchange(segment_, nullptr)->Finish());
  absl::Status held = hold_(copy_, built.files, [this] { return !files_.CheckWanted().ok(); });
  if (!held.ok()) {
    core_.store->RemoveSegmentFiles([&built](std::string_view name) {
      return std::ranges::count(built.files, name, &storage::SegmentFile::name) > 0;
    });
    return held;
  }
  v1::ShardEntry entry;
  v1::IngestSegment& ingest = *entry.mutable_ingest_segment();
  ingest.set_copy_id(chunk_.copy_id());
  *ingest.mutable_range() = chunk_.range();
  for (const storage::SegmentFile& file : built.files) storage::ToProto(file, ingest.add_files());
  storage::ToProto(built.digest, ingest.mutable_digest());
  storage::ToProto(digest_.documents, ingest.mutable_restored_after());
  digest_ += built.digest;
  return Propose(std::move(entry));
}

absl::Status ChunkFiller::ProposeWrites() {
  TERRANE_RETURN_IF_ERROR(core_.store->CheckSpace(std::exchange(write_bytes_, 0)));
  for (const v1::Change& change : writes_.changes())
    digest_.AddDocument(change.shard_key(), change.id(), change.document());
  v1::ShardEntry entry;
  v1::WriteEntry& write = *entry.mutable_write();
  write.Swap(&writes_);
  write.set_collection_id(chunk_.collection_id());
  write.set_copy_id(chunk_.copy_id());
  write.set_token(chunk_.token());
  write.set_writer(writer_);
  write.set_name_revision(PresentNameRevision(core_, copy_));
  return Propose(std::move(entry));
}

absl::Status ChunkFiller::Propose(v1::ShardEntry entry) const {
  const auto ended = std::make_shared<std::promise<absl::Status>>();
  std::future<absl::Status> outcome = ended->get_future();
  // In no later term, because replicas then remove the files of this one.
  core_.proposer->Propose(
      term_, std::move(entry), [ended, proposer = core_.proposer](replication::ProposeResult result) {
        const auto* const step = std::any_cast<EntryResult>(&result.value);
        ended->set_value(step != nullptr && !step->ok() ? Aborted(step->why) : proposer->StatusOf(result));
      });
  while (outcome.wait_for(kBetweenLooksAtAnEntry) != std::future_status::ready)
    TERRANE_RETURN_IF_ERROR(files_.CheckWanted());
  return outcome.get();
}

}  // namespace terrane::shard
