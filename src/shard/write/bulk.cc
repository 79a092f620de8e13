// Runs several operations on documents of one chunk, in their order and as one log entry. A unique index can refuse a
// change when it is applied. Then each change has an entry of its own, and the call ends before an operation that would
// build on one. The proxy sends the rest again. Ordered inserts would then need a call each, so they are tried together.
// So are all ordered operations of a transaction, whose statement checks the changes one after the other.
//
// An operation sees what the operations before it have changed. A repeated call must not let an operation find what a
// later one has changed. So operations that find nothing leave a retry record too.
#include <algorithm>
#include <map>
#include <optional>

#include "common/error_kind.h"
#include "common/status.h"
#include "document/limits.h"
#include "rpc/status.h"
#include "shard/write/write_operation.h"
#include "shard/write/write_path.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
using replication::ProposeResult;

namespace {

using BulkPart = v1::ShardBulkRequest::Operation;

v1::ShardModifyRequest::Kind ModifyKindOf(const BulkPart& part) {
  switch (part.kind()) {
    case BulkPart::REPLACE:
      return v1::ShardModifyRequest::REPLACE;
    case BulkPart::DELETE:
      return v1::ShardModifyRequest::DELETE;
    default:
      return v1::ShardModifyRequest::UPDATE;
  }
}

WriteKind WriteKindOf(const BulkPart& part) {
  return part.kind() == BulkPart::INSERT   ? WriteKind::kInsert
         : part.kind() == BulkPart::DELETE ? WriteKind::kDelete
                                           : WriteKind::kUpdate;
}

class BulkOperation : public WriteOperation {
 public:
  BulkOperation(const Core* core, CallState call, const v1::ShardBulkRequest* request, v1::ShardBulkResponse* response,
                DoneCallback done)
      : WriteOperation(core, std::move(call), &request->route(), std::move(done)),
        request_(*request),
        response_(*response) {}

  void Start() {
    if (absl::Status status = Prepare(); !status.ok()) return Finish(status);
    std::vector<LatchName> latches;
    latches.reserve(static_cast<size_t>(request_.operations_size()));
    for (const BulkPart& part : request_.operations()) {
      latches.push_back(DocumentLatch(copy(), part.key().shard_key(), part.key().id()));
    }
    Acquire(std::move(latches), [self = Self()](Latches::Hold hold) {
      self->hold_ = std::move(hold);
      self->Latched();
    });
  }

 private:
  // A document as the operations so far have left it.
  struct Document {
    std::optional<std::string> now;
    bool touched = false;  // an operation of this call has written to it
  };

  std::shared_ptr<BulkOperation> Self() { return std::static_pointer_cast<BulkOperation>(shared_from_this()); }

  absl::Status Prepare() {
    if (request_.operations().empty()) return InvalidArgument("there are no operations");
    if (request_.session().empty()) return InvalidArgument("the operations need a session");
    size_t bytes = 0;
    for (const BulkPart& part : request_.operations()) {
      if (!BulkPart::Kind_IsValid(part.kind()))
        return absl::UnimplementedError("this shard is too old for an operation");
      if (part.key().id().empty()) return InvalidArgument("an operation does not name its document");
      if (part.kind() == BulkPart::INSERT && part.update().empty()) return InvalidArgument("a document is empty");
      if (part.update().size() > document::kMaxDocumentBytes) {
        return rpc::WithReason(InvalidArgument("a document of ", part.update().size(), " bytes is over 16 MiB"),
                               v1::ErrorDetail::DOCUMENT_TOO_LARGE);
      }
      if (keys_.empty() || keys_.back() != part.key().shard_key()) keys_.push_back(part.key().shard_key());
      if (part.kind() != BulkPart::DELETE) bytes += part.update().size() + 1;
    }
    return Admit(bytes);
  }

  absl::Status CheckOwned() const override { return CheckKeys(core_, route_, keys_, true); }

  void Latched() {
    const auto ground = Stand();
    if (!ground.ok()) return Finish(ground.status());
    if (core_.store->IsDiskSlow()) {
      storage::PrefetchList list;
      for (const BulkPart& part : request_.operations())
        list.AddDocument(copy(), part.key().shard_key(), part.key().id());
      if (absl::Status status = ground->view->Prefetch(list); !status.ok()) return Finish(status);
    }
    std::vector<v1::ShardEntry> entries;
    if (absl::Status status = Decide(*ground->view, &entries); !status.ok()) return Finish(status);
    if (entries.empty()) return Finish(any_repeated_ ? absl::OkStatus() : CheckOpen());
    if (absl::Status status = PrefetchUniqueValues(*ground->view, entries); !status.ok()) return Finish(status);
    auto then = [self = Self()](const std::vector<ProposeResult>& results) { self->Applied(results); };
    Shorten(*ground->view, &entries);
    Propose(ground->term, std::move(entries), std::move(then), request_.durable());
  }

  void Applied(const std::vector<ProposeResult>& results) {
    for (size_t i = 0; i < results.size(); ++i) {
      absl::Status status = core_.proposer->StatusOf(results[i]);
      if (status.ok()) continue;
      if (!each_alone_ && absl::IsAlreadyExists(status)) return DecideAgain();
      const bool is_closed = rpc::ReasonOf(status) == v1::ErrorDetail::WRITES_CLOSED;
      if (is_closed && (i > 0 || any_repeated_)) return RefuseFrom(outcome_of_[i], status);
      if (!absl::IsAlreadyExists(status)) {
        response_.Clear();
        return Finish(std::move(status));
      }
      // A unique index has refused this change.
      SetOutcome(status, {}, response_.mutable_outcomes(outcome_of_[i]));
    }
    Finish(absl::OkStatus());
  }

  // The write gate has refused the entry of this operation. Those before it have taken effect, now or in an earlier call.
  void RefuseFrom(int operation, const absl::Status& refusal) {
    response_.mutable_outcomes()->DeleteSubrange(operation + 1, response_.outcomes_size() - operation - 1);
    SetOutcome(refusal, {}, response_.mutable_outcomes(operation));
    Finish(absl::OkStatus());
  }

  // A unique index has refused the only entry because of one of its changes, so nothing is changed yet. Those that were
  // tried together try their first half next. Other changes get an entry each: their index was built after Decide. This reads the store, so
  // it needs a worker.
  void DecideAgain() {
    most_together_ = response_.outcomes_size() / 2;
    response_.Clear();
    documents_.clear();
    outcome_of_.clear();
    if (core_.executor->Post([self = Self()] { self->Latched(); })) return;
    Finish(Unavailable("the server is overloaded or stopping"));
  }

  // Sets the outcomes and makes entries of the changes. An error is one of the whole call.
  absl::Status Decide(const storage::ReadView& view, std::vector<v1::ShardEntry>* entries) {
    const auto inserts = [](const BulkPart& part) { return part.kind() == BulkPart::INSERT; };
    const bool together = request_.ordered() && most_together_ > 1 &&
                          (call_.statement != nullptr || std::ranges::all_of(request_.operations(), inserts));
    each_alone_ = !together && EachAlone();
    v1::RetryId retry;
    retry.set_session(request_.session());
    size_t bytes = 0;
    for (const BulkPart& part : request_.operations()) {
      if (bytes >= kMaxEntryBytes || (together && response_.outcomes_size() == most_together_)) return absl::OkStatus();
      if (each_alone_ && request_.ordered() && !entries->empty()) return absl::OkStatus();
      TERRANE_RETURN_IF_ERROR(call_.Check(*core_.clock));
      retry.set_statement(part.statement());
      TERRANE_ASSIGN_OR_RETURN(auto record, FindRecord(view, copy(), part.key().shard_key(), part.key().id(), retry));
      absl::Status status;
      bool changes_key = false;
      if (record) {
        status = CheckKind(*record, WriteKindOf(part));
        any_repeated_ = true;
      } else {
        TERRANE_ASSIGN_OR_RETURN(Document * document, DocumentOf(view, part.key()));
        if (each_alone_ && document->touched) return absl::OkStatus();
        v1::Change change;
        record.emplace();
        status = Run(part, *document, &change, &*record);
        if (absl::IsUnavailable(status)) return status;  // the copy is being removed
        if (ErrorKindOf(status) == ErrorKind::kNeedsWorker) return status;
        // A document that stays as it is takes memory too.
        if (document->now && !document->touched && change.document().empty() && !change.deleted())
          bytes += document->now->size();
        if (status.ok()) {
          document->touched = true;
          change.set_shard_key(part.key().shard_key());
          change.set_id(part.key().id());
          change.set_named(true);
          change.set_retry(NewRetry(retry, *record));
          bytes += change.ByteSizeLong();
          changes_key = change.deleted() && !change.document().empty();
          if (change.deleted()) document->now.reset();
          if (!change.document().empty()) document->now = change.document();
          if (entries->empty() || each_alone_) {
            entries->push_back(NewEntry());
            outcome_of_.push_back(response_.outcomes_size());
          }
          *entries->back().mutable_write()->add_changes() = std::move(change);
        }
      }
      SetOutcome(status, *record, response_.add_outcomes());
      if (!status.ok() && request_.ordered()) return absl::OkStatus();
      if (changes_key) return absl::OkStatus();  // the next operation must see the document under its new key
    }
    return absl::OkStatus();
  }

  absl::StatusOr<Document*> DocumentOf(const storage::ReadView& view, const v1::DocumentId& key) {
    const auto [found, is_new] = documents_.try_emplace({key.shard_key(), key.id()});
    if (is_new) {
      TERRANE_ASSIGN_OR_RETURN(found->second.now, view.GetDocument(copy(), key.shard_key(), key.id()));
    }
    return &found->second;
  }

  // If nothing matches, the change stays empty. Then it only stores the retry record.
  absl::Status Run(const BulkPart& part, const Document& document, v1::Change* change, v1::RetryRecord* counts) const {
    if (part.kind() == BulkPart::INSERT) {
      if (document.now) {
        return rpc::WithReason(
            absl::AlreadyExistsError("a document with this _id under this shard key is there already"),
            v1::ErrorDetail::DUPLICATE_KEY);
      }
      TERRANE_ASSIGN_OR_RETURN(const std::optional<std::string> filled, WithTimestamps(part.update()));
      const std::string& bson = filled ? *filled : part.update();
      TERRANE_RETURN_IF_ERROR(NewCheck().Check(bson));
      change->set_document(bson);
      change->set_added(!document.touched);
      counts->set_inserted(1);
      return absl::OkStatus();
    }
    TERRANE_ASSIGN_OR_RETURN(
        Modification modification,
        Modification::Parse(core_, call_, route_, ModifyKindOf(part), part.filter(), part.update(), part.now_ms()));
    modification.AllowKeyChange(core_, call_, copy());
    const std::string& shard_key = part.key().shard_key();
    const int64_t wall_ms = core_.clock->Wall().count();
    TERRANE_ASSIGN_OR_RETURN(const bool matches, modification.Matches(document.now));
    if (matches) {
      return modification.Change(*document.now, shard_key, wall_ms, change, counts);
    }
    if (!part.upsert() || modification.deletes()) return absl::OkStatus();
    TERRANE_ASSIGN_OR_RETURN(std::string upsert, modification.Upsert(shard_key, wall_ms));
    return modification.Insert(std::move(upsert), shard_key, part.key().id(), document.now.has_value(), change, counts);
  }

  static void SetOutcome(const absl::Status& status, const v1::RetryRecord& counts,
                         v1::ShardBulkResponse::Outcome* outcome) {
    if (!status.ok()) {
      outcome->Clear();
      outcome->set_code(static_cast<int32_t>(status.code()));
      outcome->set_message(std::string(MessageOf(status)));
      if (auto detail = rpc::DetailOf(status)) *outcome->mutable_detail() = *std::move(detail);
      return;
    }
    outcome->set_matched(counts.matched());
    outcome->set_modified(counts.modified());
    outcome->set_deleted(counts.deleted());
    outcome->set_inserted(counts.inserted());
    outcome->set_upserted_id(counts.upserted_id());
  }

  const v1::ShardBulkRequest& request_;
  v1::ShardBulkResponse& response_;
  std::vector<std::string_view> keys_;                                           // of the documents
  std::map<std::pair<std::string_view, std::string_view>, Document> documents_;  // by shard key and id
  bool each_alone_ = false;
  bool any_repeated_ = false;
  int most_together_ = request_.operations_size();  // of those that are tried together
  std::vector<int> outcome_of_;                     // for each entry, the index of its first change's outcome
};

}  // namespace

void WritePath::Bulk(CallState call, const v1::ShardBulkRequest* request, v1::ShardBulkResponse* response,
                     DoneCallback done) {
  if (absl::Status status = CheckAnswersLevel(*core_); !status.ok()) return done(std::move(status));
  std::make_shared<BulkOperation>(core_, std::move(call), request, response, std::move(done))->Start();
}

}  // namespace terrane::shard
