// Updates or deletes all matching documents of a range, one page at a time. Each document is a separate change.
//
// A page finds the matching documents in a snapshot and latches all of them. Then it reads each one again and proposes
// the changes in a few log entries. The next page continues at `resume`, never from the start (trap T21). Documents
// that have a retry record of this statement are not changed again; their counts come from the record. A page ends
// early when its changes are large, because all of them are in memory until they are proposed. Small documents can
// become large ones.
//
// Without a limit, a page is answered when it is committed. So the next page searches while this one is applied.
#include <algorithm>
#include <map>
#include <optional>

#include "common/status.h"
#include "shard/read/shard_search.h"
#include "shard/retry_records.h"
#include "shard/write/write_operation.h"
#include "shard/write/write_path.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
using replication::ProposeResult;

namespace {

constexpr int64_t kPageDocuments = 512;
constexpr int64_t kPageBytes = 4 << 20;
constexpr size_t kChangedBytes = 16 << 20;  // a page ends when its changes reach this size

using Key = std::pair<std::string, std::string>;  // encoded shard key, encoded id

class ModifyManyOperation : public WriteOperation {
 public:
  ModifyManyOperation(const Core* core, CallState call, const v1::ShardModifyManyRequest* request,
                      v1::ShardModifyManyResponse* response, DoneCallback done)
      : WriteOperation(core, std::move(call), &request->route(), std::move(done)),
        request_(*request),
        response_(*response) {}

  void Start() {
    if (absl::Status status = Prepare(); !status.ok()) return Finish(status);
    if (request_.limit() == 0 || !request_.has_retry()) return LookAfterEarlyWrites();
    // With a limit, the first attempt chooses the documents. A repeated attempt must find that choice (trap T67).
    Acquire({StatementLatch(copy(), request_.retry().session(), request_.retry().statement())},
            [self = Self()](Latches::Hold hold) {
              self->statement_ = std::move(hold);
              self->LookAfterEarlyWrites();
            });
  }

 private:
  // The changes of one log entry, in key order.
  struct Part {
    v1::ShardEntry entry;
    Key last;
  };

  std::shared_ptr<ModifyManyOperation> Self() {
    return std::static_pointer_cast<ModifyManyOperation>(shared_from_this());
  }

  absl::Status CheckOwned() const override { return CheckRange(core_, route_, range_, true); }

  absl::Status Prepare() {
    if (request_.limit() < 0) return InvalidArgument("limit must not be negative");
    TERRANE_ASSIGN_OR_RETURN(
        range_,
        RequestedRange(request_.route(), request_.has_range() ? &request_.range() : nullptr, request_.resume()));
    const size_t bytes = request_.kind() == v1::ShardModifyRequest::DELETE ? 0 : request_.update().size() + 1;
    TERRANE_RETURN_IF_ERROR(Admit(bytes));
    TERRANE_ASSIGN_OR_RETURN(
        modification_, Modification::Parse(core_, call_, route_, request_.kind(), request_.filter(), request_.update(),
                                           request_.now_ms()));
    if (request_.limit() == 1) modification_.AllowKeyChange(core_, call_, copy());
    return request_.has_returned() ? modification_.Return(request_.returned()) : absl::OkStatus();
  }

  void LookAfterEarlyWrites() {
    AfterEarlyWrites(
        range_, [self = Self()] { self->Look(); }, NameOfPageBefore(request_.resume()));
  }

  // Such a page has changed no document after `resume`.
  std::string NameOfPageBefore(std::string_view resume) const {
    return resume.empty() || request_.limit() > 0 ? "" : StrCat(route_.copy_id(), " ", resume);
  }

  void Look() {
    if (absl::Status status = FindCandidates(); !status.ok()) return End(status);
    std::vector<LatchName> latches;
    for (const Key& key : candidates_) latches.push_back(DocumentLatch(copy(), key.first, key.second));
    Acquire(std::move(latches), [self = Self()](Latches::Hold hold) {
      self->hold_ = std::move(hold);
      self->Latched();
    });
  }

  absl::Status FindCandidates() {
    TERRANE_ASSIGN_OR_RETURN(const Ground ground, Stand());
    if (!request_.resume().empty()) {
      TERRANE_ASSIGN_OR_RETURN(const routing::ResumeKey from, DecodeResume(request_.resume()));
      from_ = Key(from.shard_key, from.id);
    }
    if (request_.limit() > 0) {
      left_ = request_.limit();
      if (request_.has_retry()) TERRANE_RETURN_IF_ERROR(CountChosenBefore(*ground.view));
      if (left_ <= 0) {
        page_done_ = true;
        return absl::OkStatus();
      }
    }
    return SearchPage(ground);
  }

  absl::Status SearchPage(const Ground& ground) {
    const int64_t most = left_ > 0 ? std::min(left_, kPageDocuments) : kPageDocuments;
    SearchRequest wanted;
    wanted.query.filter = modification_.filter();
    wanted.query.limit = most;
    wanted.query.page_bytes = kPageBytes;
    wanted.ranges.push_back({copy(), range_, ground.view});
    wanted.options = &request_.search();
    TERRANE_RETURN_IF_ERROR(wanted.Resume(request_.resume()));
    TERRANE_ASSIGN_OR_RETURN(const auto matches, ShardSearch::Open(core_, call_, std::move(wanted)));
    TERRANE_RETURN_IF_ERROR(TakeCandidates(matches.get(), most));
    matches->ReportWork(response_.mutable_work());
    return absl::OkStatus();
  }

  absl::Status TakeCandidates(ShardSearch* matches, int64_t most) {
    for (int64_t bytes = 0; std::ssize(candidates_) < most && bytes < kPageBytes;) {
      TERRANE_ASSIGN_OR_RETURN(const bool found, matches->Next());
      if (!found) {
        page_done_ = matches->done();
        if (const auto& reached = matches->reached()) last_ = Key(reached->shard_key, reached->id);
        return page_done_ || last_ ? absl::OkStatus() : Internal("a page of a search has ended without a place");
      }
      TERRANE_ASSIGN_OR_RETURN(const std::string_view document, matches->Document());
      if (document.empty()) continue;  // the index is damaged
      bytes += std::ssize(document);
      candidates_.emplace_back(matches->match().place.shard_key, matches->match().place.id);
    }
    last_ = candidates_.back();
    return absl::OkStatus();
  }

  // For statements with a limit. Subtracts the documents that an earlier attempt has changed after the beginning of
  // this page. Their counts are reported by the pages in which they lie (CountRecords). If the chunk was split since,
  // those pages may belong to another request, so the end of this range does not matter. Attempts with `only_one` may
  // begin at different keys, so a record before the page counts here.
  absl::Status CountChosenBefore(const storage::ReadView& view) {
    const CopyId copies[] = {copy()};
    TERRANE_ASSIGN_OR_RETURN(const auto records,
                             view.FindRetry(copies, request_.retry().session(), request_.retry().statement()));
    for (const storage::FoundRetry& found : records) {
      Key key(found.shard_key, found.id);
      const bool is_before = found.shard_key < range_.min || (from_ && key <= *from_);
      if ((is_before && !request_.only_one()) || IsBareOutcome(found.record)) continue;
      --left_;
      if (is_before) return TakeRecord(std::move(key), found.record);
    }
    return absl::OkStatus();
  }

  void Latched() {
    const auto ground = Stand();
    if (!ground.ok()) return End(ground.status());
    if (absl::Status status = Decide(*ground->view); !status.ok()) return End(status);
    if (parts_.empty()) return Answer(0);
    std::vector<v1::ShardEntry> entries;
    for (Part& part : parts_) entries.push_back(std::move(part.entry));
    Shorten(*ground->view, &entries);
    std::optional<v1::Durability> durable;
    if (request_.limit() == 0) {
      durable = v1::MAJORITY;
      SetResponse(parts_.size());
      early_name_ = NameOfPageBefore(response_.resume());
    }
    const auto then = [self = Self()](const std::vector<ProposeResult>& results) { self->Applied(results); };
    Propose(ground->term, std::move(entries), then, durable);
  }

  absl::Status Decide(const storage::ReadView& view) {
    if (request_.has_retry() && counted_.empty()) TERRANE_RETURN_IF_ERROR(CountRecords(view));
    if (core_.store->IsDiskSlow()) {
      storage::PrefetchList list;
      for (const Key& key : candidates_) list.AddDocument(copy(), key.first, key.second);
      TERRANE_RETURN_IF_ERROR(view.Prefetch(list));
    }
    const bool each_alone = EachAlone();
    size_t bytes = 0;
    size_t changed_bytes = 0;
    const Key* previous = nullptr;
    for (const Key& key : candidates_) {
      if (changed_bytes >= kChangedBytes) {
        cut_ = *previous;
        return absl::OkStatus();
      }
      previous = &key;
      TERRANE_RETURN_IF_ERROR(call_.Check(*core_.clock));
      if (counted_.contains(key)) continue;
      TERRANE_ASSIGN_OR_RETURN(const auto old, view.GetDocument(copy(), key.first, key.second));
      TERRANE_ASSIGN_OR_RETURN(const bool matches, modification_.Matches(old));
      if (!matches) {
        response_.set_vanished(true);
        continue;
      }
      v1::Change change;
      v1::RetryRecord counts;
      TERRANE_RETURN_IF_ERROR(modification_.Change(*old, key.first, core_.clock->Wall().count(), &change, &counts));
      counted_[key] = counts;
      const bool nothing = change.document().empty() && !change.deleted();
      if (nothing && !request_.has_retry()) continue;
      if (parts_.empty() || each_alone || bytes + change.document().size() > kMaxEntryBytes) {
        parts_.push_back({.entry = NewEntry(), .last = {}});
        bytes = 0;
      }
      parts_.back().last = key;
      bytes += change.document().size();
      changed_bytes += change.document().size();
      change.set_shard_key(key.first);
      change.set_id(key.second);
      if (request_.has_retry()) change.set_retry(NewRetry(request_.retry(), std::move(counts)));
      *parts_.back().entry.mutable_write()->add_changes() = std::move(change);
    }
    return absl::OkStatus();
  }

  // Counts this statement's retry records in the page, including those of deleted documents.
  absl::Status CountRecords(const storage::ReadView& view) {
    KeyRange page = range_;
    if (from_) page.min = std::max(page.min, from_->first);
    if (!page_done_ && last_) page.max = RangeOfKey(last_->first).max;
    const v1::RetryId& retry = request_.retry();
    const auto cursor = view.RetriesOf(copy(), retry.session(), retry.statement(), page);
    for (int visited = 1; cursor->Valid(); cursor->Next(), ++visited) {
      if (visited % kCheckEvery == 0) TERRANE_RETURN_IF_ERROR(call_.Check(*core_.clock));
      Key key(cursor->shard_key(), cursor->id());
      if ((from_ && key <= *from_) || (!page_done_ && last_ && key > *last_)) continue;
      if (request_.only_one() && IsBareOutcome(cursor->record())) continue;
      TERRANE_RETURN_IF_ERROR(TakeRecord(std::move(key), cursor->record()));
      // A document that has changed its shard key has the record under both keys.
      if (request_.limit() == 1) break;
    }
    TERRANE_RETURN_IF_ERROR(cursor->status());
    // If the filter names one document, the statement may have upserted it. That record is found only by the key.
    if (request_.limit() > 0 || candidates_.size() != 1) return absl::OkStatus();
    const Key& only = candidates_[0];
    TERRANE_ASSIGN_OR_RETURN(const auto record,
                             view.GetRetry(copy(), only.first, only.second, retry.session(), retry.statement()));
    return record ? TakeRecord(only, *record) : absl::OkStatus();
  }

  absl::Status TakeRecord(Key key, std::string_view bytes) {
    v1::RetryRecord record;
    if (!record.ParseFromString(std::string(bytes))) return DataLoss("a stored retry record is damaged");
    if (record.left_behind() && request_.limit() == 0) return absl::OkStatus();
    TERRANE_RETURN_IF_ERROR(CheckKind(record, modification_.write_kind(), modification_.returns()));
    TERRANE_RETURN_IF_ERROR(CheckAge(record));
    counted_[std::move(key)] = std::move(record);
    return absl::OkStatus();
  }

  // If a statement is repeated from an old token, it meets its retry records in the order in which they were made. If
  // it is slower than the first run, it gets closer and closer to records that have expired, and would change their
  // documents again. So it stops before that. A statement with a limit has few records, all of about the same age.
  absl::Status CheckAge(const v1::RetryRecord& record) const {
    const WallTime left = WallTime(record.expires_ms()) - std::max(core_.clock->Wall(), core_.proposer->LogWall());
    if (request_.limit() > 0 || left > core_.retry_lifetime / 10) return absl::OkStatus();
    return FailedPrecondition(
        "this statement is too old to be repeated: the shard will soon forget which documents it has changed");
  }

  void Applied(const std::vector<ProposeResult>& results) {
    size_t applied = 0;
    while (applied < results.size() && core_.proposer->StatusOf(results[applied]).ok()) ++applied;
    for (const ProposeResult& result : results) {
      if (result.outcome == replication::ProposeOutcome::kUnknown) return End(core_.proposer->StatusOf(result));
    }
    if (applied == 0) return End(core_.proposer->StatusOf(results[0]));
    Answer(applied);
  }

  void Answer(size_t applied) {
    SetResponse(applied);
    End(absl::OkStatus());
  }

  // The first `applied` parts are applied. If others were refused, the next call begins there. If the page was cut, it
  // begins after the cut.
  void SetResponse(size_t applied) {
    const Key* end = applied < parts_.size() ? &parts_[applied - 1].last : cut_ ? &*cut_ : nullptr;
    v1::RetryRecord sum;
    for (const auto& [key, counts] : counted_) {
      if (end != nullptr && key > *end) continue;
      Count(counts, &sum);
      if (counts.has_answer()) *response_.mutable_answer() = counts.answer();
    }
    response_.set_matched(sum.matched());
    response_.set_modified(sum.modified());
    response_.set_deleted(sum.deleted());
    const bool limit_reached = request_.limit() > 0 && sum.matched() >= request_.limit();
    response_.set_done(end == nullptr && (page_done_ || limit_reached));
    if (!response_.done()) {
      if (end == nullptr) end = &*last_;
      response_.set_resume(EncodeResume(end->first, end->second));
    }
  }

  static void Count(const v1::RetryRecord& counts, v1::RetryRecord* sum) {
    sum->set_matched(sum->matched() + counts.matched());
    sum->set_modified(sum->modified() + counts.modified());
    sum->set_deleted(sum->deleted() + counts.deleted());
  }

  void End(absl::Status status) {
    hold_.Release();
    statement_.Release();
    Finish(std::move(status));
  }

  const v1::ShardModifyManyRequest& request_;
  v1::ShardModifyManyResponse& response_;
  KeyRange range_;
  Modification modification_;
  Latches::Hold statement_;
  int64_t left_ = 0;         // what remains of the limit; 0: there is no limit
  std::optional<Key> from_;  // the page begins after this document
  std::optional<Key> last_;  // the last document of the page, unless page_done_
  bool page_done_ = false;   // the page reaches the end of the range
  std::optional<Key> cut_;   // the last document that was handled, if the changes became too large for the others
  std::vector<Key> candidates_;
  std::map<Key, v1::RetryRecord> counted_;  // of this page, by document
  std::vector<Part> parts_;
};

}  // namespace

void WritePath::ModifyMany(CallState call, const v1::ShardModifyManyRequest* request,
                           v1::ShardModifyManyResponse* response, DoneCallback done) {
  std::make_shared<ModifyManyOperation>(core_, std::move(call), request, response, std::move(done))->Start();
}

}  // namespace terrane::shard
