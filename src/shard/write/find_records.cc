// Searches a collection for the retry records of statements (docs/internals/retries.md).
//
// "There is none" lets the proxy run the statement in another collection. So the shard answers only when no write under the
// former name can reach this one any more.
#include <algorithm>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "cluster/routing/retry_records.h"
#include "common/base/status.h"
#include "migration/ownership/convert.h"
#include "migration/ownership/session_marks.h"
#include "net/rpc/status.h"
#include "shard/write/write_path.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

absl::Status RecordsMayStillCome(std::string_view why) {
  return rpc::WithReason(Unavailable("an earlier attempt of the write cannot be ruled out yet: ", why),
                         v1::ErrorDetail::CHUNK_MOVING);
}

class RecordSearch {
 public:
  RecordSearch(const Core* core, const CallState* call, const v1::FindRecordsRequest* request)
      : core_(*core), call_(*call), request_(*request) {}

  // The chunks that have all their records, and then the dropped copies.
  absl::Status ListPlaces() {
    const auto ownership = core_.applier->View();
    for (const OwnedChunk* const chunk : ownership->All()) {
      if (chunk->collection != collection()) continue;
      if (chunk->state == ChunkState::kImporting || chunk->state == ChunkState::kReleased) continue;
      if (chunk->state == ChunkState::kComplete) return RecordsMayStillCome("a chunk is being switched");
      if (!IsClosed(*chunk))
        return RecordsMayStillCome("the shard has not heard that the collection has lost its name");
      places_.push_back({chunk->copy, chunk->range});
      chunks_[chunk->range.min] = places_.back();
    }
    dropped_ = core_.applier->dropped_records().CopiesOf(collection());
    for (const CopyId copy : dropped_) places_.push_back({copy, KeyRange()});
    return absl::OkStatus();
  }

  absl::Status Run(SessionLists* lists, v1::FindRecordsResponse* response) {
    TERRANE_RETURN_IF_ERROR(ListPlaces());
    // Before the view, so that it has the records of all other commits.
    const std::vector<v1::RetryId> prepared = PreparedRecords();
    const auto view = core_.store->View(storage::CopyReferences::ForRetries());
    std::set<int64_t> undecided;
    for (const v1::RetryId& id : prepared) {
      if (id.session() == request_.session()) undecided.insert(id.statement());
    }
    std::set<CopyId> copies;
    for (const RecordPlace& place : places_) copies.insert(place.copy);
    for (const v1::FindRecordsRequest::Statement& statement : request_.statements()) {
      TERRANE_RETURN_IF_ERROR(call_.Check(*core_.clock));
      if (undecided.contains(statement.number())) return RecordsMayStillCome("it is committing");
      TERRANE_RETURN_IF_ERROR(CheckNotEnded(*view, request_.session(), statement.number()));
      best_.Clear();
      worth_ = routing::RecordWorth::kNone;
      TERRANE_RETURN_IF_ERROR(statement.has_named() ? SearchByKey(*view, statement)
                                                    : SearchByNumber(*view, copies, statement.number()));
      if (request_.resharded() && !statement.has_named() && best_.deleted() > 0 && !best_.of_one())
        TERRANE_RETURN_IF_ERROR(SumDeletions(*view, statement.number()));
      if (worth_ != routing::RecordWorth::kNone) response->add_records()->Swap(&best_);
    }
    TERRANE_RETURN_IF_ERROR(CheckStillHere());
    for (const auto& [min, chunk] : chunks_) *response->add_searched() = ToProto(chunk.range);
    if (!request_.wants_sessions()) return absl::OkStatus();
    TERRANE_ASSIGN_OR_RETURN(auto sessions, lists->Continue(request_, places_, prepared, *view, core_.clock->Now()));
    if (sessions) response->mutable_sessions()->Swap(&*sessions);
    return CheckStillHere();
  }

 private:
  CollectionId collection() const { return CollectionId(request_.collection_id()); }

  bool IsClosed(const OwnedChunk& chunk) const {
    if (request_.resharded() && chunk.state == ChunkState::kReadFenced && !chunk.next_shard_key.empty()) return true;
    const std::shared_ptr<const IndexesOfCopy> schema = core_.applier->IndexesOf(chunk.copy);
    return (schema != nullptr ? schema->name_revision : 0) >= request_.lost_name_at();
  }

  std::vector<v1::RetryId> PreparedRecords() const {
    std::vector<v1::RetryId> ids;
    const std::shared_ptr<const PreparedList> all = core_.applier->locks().All();
    v1::RetryRecord record;
    for (const SharedPrepared& prepared : *all) {
      for (const v1::WriteEntry& part : prepared->entry().parts()) {
        if (part.collection_id() != request_.collection_id()) continue;
        for (const v1::Change& change : part.changes()) {
          if (!change.retry().empty() && record.ParseFromString(change.retry())) ids.push_back(record.id());
        }
      }
    }
    return ids;
  }

  absl::Status SearchByKey(const storage::ReadView& view, const v1::FindRecordsRequest::Statement& statement) {
    const v1::DocumentId& key = statement.named();
    const auto look_into = [&](CopyId copy) -> absl::Status {
      TERRANE_ASSIGN_OR_RETURN(const auto bytes,
                               view.GetRetry(copy, key.shard_key(), key.id(), request_.session(), statement.number()));
      return bytes ? Consider(*bytes) : absl::OkStatus();
    };
    if (const auto next = chunks_.upper_bound(key.shard_key()); next != chunks_.begin())
      TERRANE_RETURN_IF_ERROR(look_into(std::prev(next)->second.copy));
    for (const CopyId copy : dropped_) TERRANE_RETURN_IF_ERROR(look_into(copy));
    return absl::OkStatus();
  }

  absl::Status SearchByNumber(const storage::ReadView& view, const std::set<CopyId>& copies, int64_t number) {
    for (const CopyId copy : copies) {
      const auto cursor = view.RetriesOf(copy, request_.session(), number, KeyRange());
      for (; cursor->Valid(); cursor->Next()) {
        TERRANE_RETURN_IF_ERROR(Consider(cursor->record()));
        if (worth_ == routing::RecordWorth::kWhole) return absl::OkStatus();
      }
      TERRANE_RETURN_IF_ERROR(cursor->status());
    }
    return absl::OkStatus();
  }

  // A resharding cannot copy the records of deleted documents. So one record stands for all that a statement has left here.
  absl::Status SumDeletions(const storage::ReadView& view, int64_t number) {
    if (worth_ != routing::RecordWorth::kWhole) return absl::OkStatus();
    int64_t deleted = 0;
    int visited = 0;
    v1::RetryRecord record;
    for (const RecordPlace& place : places_) {
      const auto cursor = view.RetriesOf(place.copy, request_.session(), number, place.range);
      for (; cursor->Valid(); cursor->Next()) {
        if (++visited % kCheckEvery == 0) TERRANE_RETURN_IF_ERROR(call_.Check(*core_.clock));
        if (!record.ParseFromArray(cursor->record().data(), static_cast<int>(cursor->record().size())))
          return DataLoss("a stored retry record is damaged");
        if (record.decision() == v1::RetryRecord::NO_TRANSACTION && !record.left_behind()) deleted += record.deleted();
      }
      TERRANE_RETURN_IF_ERROR(cursor->status());
    }
    best_.set_deleted(deleted);
    return absl::OkStatus();
  }

  absl::Status Consider(std::string_view bytes) {
    v1::RetryRecord record;
    if (!record.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())))
      return DataLoss("a stored retry record is damaged");
    if (routing::WorthOf(record) <= worth_) return absl::OkStatus();
    worth_ = routing::WorthOf(record);
    best_.Swap(&record);
    return absl::OkStatus();
  }

  // The view holds no copy. So the records of a chunk that has left meanwhile may have seemed to be missing.
  absl::Status CheckStillHere() const {
    const auto ownership = core_.applier->View();
    for (const auto& [min, chunk] : chunks_) {
      const OwnedChunk* const now = ownership->At(chunk.copy, min);
      if (now == nullptr || now->range != chunk.range) return RecordsMayStillCome("a chunk has changed");
    }
    return absl::OkStatus();
  }

  const Core& core_;
  const CallState& call_;
  const v1::FindRecordsRequest& request_;
  std::vector<RecordPlace> places_;
  std::map<std::string, RecordPlace> chunks_;  // by their first keys
  std::vector<CopyId> dropped_;
  v1::RetryRecord best_;  // this field and the next: of the present statement
  routing::RecordWorth worth_ = routing::RecordWorth::kNone;
};

}  // namespace

// The batch that has closed the chunks may also have prepared a commit. ReadIndex waits for the end of that batch.
void WritePath::FindRecords(CallState call, const v1::FindRecordsRequest* request, v1::FindRecordsResponse* response,
                            DoneCallback done) {
  absl::Status status = core_->proposer->ServingTerm().status();
  if (status.ok()) status = RecordSearch(core_, &call, request).ListPlaces();
  if (!status.ok()) return done(status);
  core_->proposer->log()->ReadIndex([=, this](const absl::Status& leads) {
    if (!leads.ok()) return done(leads);
    if (!core_->executor->Post([=, this] { done(RecordSearch(core_, &call, request).Run(&session_lists_, response)); }))
      done(Unavailable("the server is overloaded or stopping"));
  });
}

}  // namespace terrane::shard
