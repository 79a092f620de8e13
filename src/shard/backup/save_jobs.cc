#include "shard/backup/save_jobs.h"

#include <algorithm>
#include <map>
#include <set>

#include "absl/functional/function_ref.h"
#include "common/base/hybrid_clock.h"
#include "common/base/packed_records.h"
#include "common/base/status.h"
#include "common/base/time_text.h"
#include "migration/ownership/convert.h"
#include "shard/backup/chunk_snapshot.h"
#include "shard/oplog_times.h"
#include "storage/archive/run_jobs.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

// With one more document, a file must still fit into a message to the command.
constexpr size_t kShardFileBytes = size_t{32} << 20;

// A change of a document in the oplog.
struct LoggedChange {
  // kOutOfRange: the oplog does not tell what it has replaced.
  absl::StatusOr<storage::Digest> Difference() const {
    if (note == nullptr || (note->kind() != v1::ChangeNote::INSERT && !note->has_replaced())) {
      return MakeStatus(absl::StatusCode::kOutOfRange, "an older version of Terrane has stored its changes of ",
                        UtcText(WallOfHybrid(time)));
    }
    storage::ChunkDigest added;
    if (!change.deleted()) added.AddDocument(change.shard_key(), change.id(), change.document());
    return added.documents - storage::FromProto(note->replaced());
  }

  uint32_t collection;
  uint64_t time;
  const v1::Change& change;
  const v1::ChangeNote* note;  // null: a move or an older program has written it
};

absl::Status VisitLoggedChanges(const v1::OplogEntry& entry,
                                absl::FunctionRef<absl::Status(const LoggedChange&)> visit) {
  int index = 0;
  const auto visit_all = [&](const auto& write) -> absl::Status {
    for (const v1::Change& change : write.changes()) {
      const v1::ChangeNote* const note = index < entry.notes_size() ? &entry.notes(index) : nullptr;
      const uint64_t time = TimesOf(entry).OfChange(static_cast<size_t>(index++), change);
      if (note != nullptr ? note->kind() != v1::ChangeNote::NOTHING : change.deleted() || !change.document().empty())
        TERRANE_RETURN_IF_ERROR(visit({write.collection_id(), time, change, note}));
    }
    return absl::OkStatus();
  };
  TERRANE_RETURN_IF_ERROR(visit_all(entry));
  for (const v1::WriteEntry& part : entry.parts()) TERRANE_RETURN_IF_ERROR(visit_all(part));
  return absl::OkStatus();
}

// Visits at least those up to `last` that have changes after the time.
absl::Status VisitEntriesAfter(const storage::ReadView& view, uint64_t time, Position last, const JobFiles& files,
                               absl::FunctionRef<absl::Status(const v1::OplogEntry&)> visit) {
  TERRANE_ASSIGN_OR_RETURN(const auto cursor, OplogFromTime(view, time + 1));
  for (v1::OplogEntry entry; cursor->Valid() && cursor->position() <= last; cursor->Next()) {
    TERRANE_RETURN_IF_ERROR(files.CheckWanted());
    TERRANE_RETURN_IF_ERROR(ParseOplogEntry(cursor->entry(), cursor->position(), &entry));
    if (TimesOf(entry).last() > time) TERRANE_RETURN_IF_ERROR(visit(entry));
  }
  return cursor->status();
}

// The snapshot is of a position of the log, and a moment is of a time. So the later changes are taken out.
absl::StatusOr<std::vector<storage::Digest>> DigestsAtTime(const ChunkSnapshot& snapshot,
                                                           const v1::SaveChunksRequest& request,
                                                           const JobFiles& files) {
  std::vector<storage::Digest> digests = snapshot.digests;
  std::map<std::pair<uint32_t, std::string_view>, int> places;  // by collection and first key
  for (int i = 0; i < request.chunks_size(); ++i)
    places[{request.chunks(i).collection_id(), request.chunks(i).range().min()}] = i;
  const auto take_out = [&](const v1::OplogEntry& entry) -> absl::Status {
    const auto has_got_segment = [&entry](const v1::Chunk& chunk) {
      return chunk.copy_id() == entry.copy_id() && FromProto(chunk.range()).Overlaps(FromProto(entry.ingest().range()));
    };
    if (entry.has_ingest() && std::ranges::any_of(request.chunks(), has_got_segment))
      return Aborted("a move or a restore has just filled a chunk");
    return VisitLoggedChanges(entry, [&](const LoggedChange& logged) -> absl::Status {
      const auto next = places.upper_bound({logged.collection, logged.change.shard_key()});
      if (logged.time <= request.time() || next == places.begin()) return absl::OkStatus();
      const int place = std::prev(next)->second;
      const v1::Chunk& chunk = request.chunks(place);
      if (chunk.collection_id() != logged.collection || !FromProto(chunk.range()).Contains(logged.change.shard_key()))
        return absl::OkStatus();
      // A fold fills another copy with the same keys.
      if (entry.origin() != 0)
        return entry.copy_id() == chunk.copy_id() ? Aborted("a chunk has just moved") : absl::OkStatus();
      TERRANE_ASSIGN_OR_RETURN(const storage::Digest difference, logged.Difference());
      digests[static_cast<size_t>(place)] -= difference;
      return absl::OkStatus();
    });
  };
  const absl::Status status =
      VisitEntriesAfter(*snapshot.view, request.time(), snapshot.view->AppliedPosition(), files, take_out);
  // A later time will do.
  if (absl::IsOutOfRange(status)) return Aborted(MessageOf(status));
  TERRANE_RETURN_IF_ERROR(status);
  return digests;
}

absl::Status SaveDocuments(const storage::ReadView& view, const v1::Chunk& chunk, const storage::Digest& running,
                           JobFiles& files, v1::BackupManifest* piece) {
  storage::ChunkDigest read;
  std::string records;
  records.reserve(std::min(kShardFileBytes, static_cast<size_t>(std::max<int64_t>(running.bytes, 0))) * 5 / 4);
  const auto cursor = view.Documents(CopyId(chunk.copy_id()), FromProto(chunk.range()), /*for_scan=*/true);
  while (cursor->Valid()) {
    v1::ShardFile& file = *piece->add_shard_files();
    file.add_collections(chunk.collection_id());
    file.set_first_key(std::string(cursor->shard_key()));
    for (records.clear(); cursor->Valid() && records.size() < kShardFileBytes; cursor->Next()) {
      read.AddDocument(cursor->shard_key(), cursor->id(), cursor->document());
      PackedRecord{.shard_key = cursor->shard_key(), .id = cursor->id(), .value = cursor->document()}.AppendTo(
          &records);
      file.mutable_last_key()->assign(cursor->shard_key());
      file.set_records(file.records() + 1);
    }
    TERRANE_RETURN_IF_ERROR(files.Write(archive::kStemOfDocuments, records, &file));
  }
  TERRANE_RETURN_IF_ERROR(cursor->status());
  return CheckReadDocuments(read.documents, running);
}

// Not the statements of a bulk, and not a write that is a transaction only because of its entries in global indexes.
bool IsSeenAsOneCommit(const v1::WriteEntry& part) {
  return std::ranges::any_of(part.changes(), [&part](const v1::Change& change) {
    return change.half_of_move() != v1::ChangeNote::NOTHING ||
           (part.has_author() ? !part.author().lsid().empty() : change.batch() == 0);
  });
}

class ChangeFileWriter {
 public:
  ChangeFileWriter(JobFiles* files, bool tells_commits) : files_(*files), tells_commits_(tells_commits) {}

  // Call it before the entry's changes. Those of a commit over several shards then name its time.
  void BeginEntry(const v1::OplogEntry& entry) {
    if (!tells_commits_) return;
    commit_time_ = 0;
    if (std::ranges::none_of(entry.parts(), IsSeenAsOneCommit)) return;
    commit_time_ = entry.commit_time();
    for (const v1::WriteEntry& part : entry.parts()) {
      for (const v1::Change& change : part.changes()) {
        v1::RetryRecord record;
        if (!record.ParseFromString(change.retry()) || record.prepared().commit_time() != entry.hybrid_time()) continue;
        v1::ShardChangeFile told;
        told.add_outcomes()->set_time(commit_time_ = entry.hybrid_time());
        *told.mutable_outcomes(0)->mutable_other_shards() = record.prepared().shards();
        told.AppendToString(&content_);
      }
    }
  }

  bool is_in_commit() const { return commit_time_ != 0; }

  absl::Status Add(const LoggedChange& logged) {
    TERRANE_ASSIGN_OR_RETURN(const storage::Digest difference,
                             tells_commits_ ? storage::Digest() : logged.Difference());
    v1::ShardChangeFile::Change& change = *one_.mutable_changes(0);
    change.set_collection_id(logged.collection);
    change.set_shard_key(logged.change.shard_key());
    change.set_id(logged.change.id());
    change.set_time(logged.time);
    change.set_order(order_++);
    change.set_document(logged.change.deleted() ? "" : logged.change.document());
    storage::ToProto(difference, change.mutable_difference());
    change.set_commit_time(commit_time_);
    change.set_has_new_key(tells_commits_ && logged.change.half_of_move() != v1::ChangeNote::NOTHING);
    one_.AppendToString(&content_);  // protobuf reads a row of messages as one
    collections_.insert(logged.collection);
    ++records_;
    return content_.size() < kShardFileBytes ? absl::OkStatus() : Flush();
  }

  absl::Status Flush() {
    if (content_.empty()) return absl::OkStatus();
    v1::JobNews news;
    v1::ShardFile& file = *news.add_change_files();
    file.mutable_collections()->Add(collections_.begin(), collections_.end());
    file.set_records(std::exchange(records_, 0));
    TERRANE_RETURN_IF_ERROR(files_.Write(archive::kStemOfWrites, content_, &file));
    content_.clear();
    collections_.clear();
    return files_.Tell(std::move(news));
  }

 private:
  static v1::ShardChangeFile WithOneChange() {
    v1::ShardChangeFile file;
    file.add_changes();
    return file;
  }

  JobFiles& files_;
  const bool tells_commits_;
  uint64_t commit_time_ = 0;
  v1::ShardChangeFile one_ = WithOneChange();
  std::string content_;
  std::set<uint32_t> collections_;
  int64_t records_ = 0;
  uint32_t order_ = 0;
};

}  // namespace

absl::Status SaveChunks(storage::Store& store, const v1::SaveChunksRequest& request, size_t threads, JobFiles& files) {
  TERRANE_ASSIGN_OR_RETURN(const ChunkSnapshot snapshot, TakeChunkSnapshot(store, request.chunks()));
  TERRANE_ASSIGN_OR_RETURN(const std::vector<storage::Digest> digests, DigestsAtTime(snapshot, request, files));
  return archive::RunJobs(digests.size(), threads, [&](size_t place) -> absl::Status {
    const v1::Chunk& chunk = request.chunks(static_cast<int>(place));
    v1::JobNews news;
    v1::BackupManifest& piece = *news.mutable_piece();
    TERRANE_RETURN_IF_ERROR(SaveDocuments(*snapshot.view, chunk, snapshot.digests[place], files, &piece));
    *piece.mutable_catalog()->add_chunks() = chunk;
    storage::ToProto(digests[place], piece.add_digests());
    piece.add_times(request.time());
    return files.Tell(std::move(news));
  });
}

absl::Status SaveChanges(const storage::ReadView& view, const v1::SaveChangesRequest& request, Position last,
                         JobFiles& files) {
  const auto is_wanted = [&request](uint32_t collection, uint64_t time) {
    return time > request.after() && time <= request.until() &&
           std::ranges::binary_search(request.collections(), collection);
  };
  ChangeFileWriter writer(&files, request.tells_commits());
  const auto save = [&](const v1::OplogEntry& entry) -> absl::Status {
    // The source of the move has these changes, unless it is lost.
    if (entry.origin() != 0 && !request.tells_commits()) return absl::OkStatus();
    writer.BeginEntry(entry);
    if (entry.has_ingest() && !request.tells_commits() && is_wanted(entry.collection_id(), entry.hybrid_time()))
      return absl::OutOfRangeError("a restore has loaded documents into it");
    return VisitLoggedChanges(entry, [&](const LoggedChange& logged) {
      const bool is_told = writer.is_in_commit() && logged.time > request.after();
      return is_told || is_wanted(logged.collection, logged.time) ? writer.Add(logged) : absl::OkStatus();
    });
  };
  TERRANE_RETURN_IF_ERROR(
      VisitEntriesAfter(view, request.after(), request.tells_commits() ? view.AppliedPosition() : last, files, save));
  return writer.Flush();
}

}  // namespace terrane::shard
