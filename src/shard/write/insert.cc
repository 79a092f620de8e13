// Inserts documents of one chunk.
#include "absl/container/flat_hash_map.h"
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

class InsertOperation : public WriteOperation {
 public:
  InsertOperation(const Core* core, CallState call, const v1::ShardInsertRequest* request,
                  v1::ShardInsertResponse* response, DoneCallback done)
      : WriteOperation(core, std::move(call), &request->route(), std::move(done)),
        request_(*request),
        response_(*response) {}

  void Start() {
    if (absl::Status status = Prepare(); !status.ok()) return Finish(status);
    std::vector<LatchName> latches;
    latches.reserve(static_cast<size_t>(request_.documents_size()));
    for (const v1::Change& document : request_.documents()) {
      latches.push_back(DocumentLatch(copy(), document.shard_key(), document.id()));
    }
    Acquire(std::move(latches), [self = Self()](Latches::Hold hold) {
      self->hold_ = std::move(hold);
      self->Latched();
    });
  }

 private:
  std::shared_ptr<InsertOperation> Self() { return std::static_pointer_cast<InsertOperation>(shared_from_this()); }

  absl::Status Prepare() {
    if (request_.documents().empty()) return InvalidArgument("there are no documents to insert");
    if (request_.has_retry() && request_.statements_size() != request_.documents_size()) {
      return InvalidArgument("each document needs the number of its statement");
    }
    size_t bytes = 0;
    for (const v1::Change& document : request_.documents()) {
      if (document.document().empty() || document.id().empty()) return InvalidArgument("a document or its id is empty");
      if (document.document().size() > document::kMaxDocumentBytes) {
        return rpc::WithReason(InvalidArgument("a document of ", document.document().size(), " bytes is over 16 MiB"),
                               v1::ErrorDetail::DOCUMENT_TOO_LARGE);
      }
      if (keys_.empty() || keys_.back() != document.shard_key()) keys_.push_back(document.shard_key());
      bytes += document.document().size();
    }
    return Admit(bytes);
  }

  absl::Status CheckOwned() const override { return CheckKeys(core_, route_, keys_, true); }

  void Latched() {
    const auto ground = Stand();
    if (!ground.ok()) return Finish(ground.status());
    std::vector<v1::ShardEntry> entries;
    if (absl::Status status = Decide(*ground->view, &entries); !status.ok()) return Finish(status);
    if (entries.empty()) return Finish(any_repeated_ ? absl::OkStatus() : CheckOpen());
    if (absl::Status status = PrefetchUniqueValues(*ground->view, entries); !status.ok()) return Finish(status);
    term_ = ground->term;
    Send(std::move(entries));
  }

  void Send(std::vector<v1::ShardEntry> entries) {
    Propose(
        term_, std::move(entries), [self = Self()](std::vector<ProposeResult> results) { self->Applied(results); },
        request_.durable());
  }

  // Sets the outcomes that are known without a log entry: repeated and duplicate documents. Adds entries for the
  // others.
  absl::Status Decide(const storage::ReadView& view, std::vector<v1::ShardEntry>* entries) {
    absl::flat_hash_map<std::pair<std::string_view, std::string_view>, int> seen;  // the last document with each key
    seen.reserve(static_cast<size_t>(request_.documents_size()));
    std::vector<storage::ReadView::DocumentName> names;
    names.reserve(static_cast<size_t>(request_.documents_size()));
    for (const v1::Change& document : request_.documents()) names.push_back({document.shard_key(), document.id()});
    TERRANE_ASSIGN_OR_RETURN(const std::vector<bool> there, view.HaveDocuments(copy(), names));
    std::vector<bool> recorded(names.size());
    if (request_.has_retry()) {
      const std::span statements(request_.statements().data(), names.size());
      TERRANE_ASSIGN_OR_RETURN(recorded, view.HaveRetries(copy(), names, request_.retry().session(), statements));
    }
    const DocumentCheck check = NewCheck();
    const bool each_alone = EachAlone();
    size_t entry_bytes = 0;
    for (int i = 0; i < request_.documents_size(); ++i) {
      const v1::Change& document = request_.documents(i);
      v1::WriteOutcome* outcome = response_.add_outcomes();
      if (recorded[static_cast<size_t>(i)]) {
        v1::RetryId retry = request_.retry();
        retry.set_statement(request_.statements(i));
        TERRANE_ASSIGN_OR_RETURN(const auto record,
                                 FindRecord(view, copy(), document.shard_key(), document.id(), retry));
        if (record) {
          const absl::Status same = CheckKind(*record, WriteKind::kInsert);
          outcome->set_repeated(same.ok());
          any_repeated_ = true;
          outcome->set_code(static_cast<int32_t>(same.code()));
          outcome->set_message(std::string(MessageOf(same)));
          continue;
        }
      }
      if (there[static_cast<size_t>(i)]) {
        SetDuplicateId(outcome);
        continue;
      }
      TERRANE_RETURN_IF_ERROR(FillTimestamps(i));
      if (const absl::Status bad = check.Check(BsonOf(i)); !bad.ok()) {
        if (ErrorKindOf(bad) == ErrorKind::kNeedsWorker) return bad;
        outcome->set_code(static_cast<int32_t>(bad.code()));
        outcome->set_message(std::string(MessageOf(bad)));
        *outcome->mutable_detail() = rpc::DetailOf(bad).value_or(v1::ErrorDetail());
        continue;
      }
      if (const auto [last, is_new] = seen.try_emplace({document.shard_key(), document.id()}, i); !is_new) {
        SetDuplicateId(outcome);
        if (call_.statement == nullptr) next_with_key_[std::exchange(last->second, i)] = i;
        continue;
      }
      if (entries->empty() || each_alone || entry_bytes + document.document().size() > kMaxEntryBytes) {
        entries->push_back(NewEntry());
        entry_of_.emplace_back();
        entry_bytes = 0;
      }
      AddTo(&entries->back(), i);
      entry_bytes += document.document().size();
      entry_of_.back().push_back(i);
    }
    return absl::OkStatus();
  }

  absl::Status FillTimestamps(int index) {
    if (request_.made_by_update()) return absl::OkStatus();
    TERRANE_ASSIGN_OR_RETURN(std::optional<std::string> filled, WithTimestamps(request_.documents(index).document()));
    if (filled) filled_[index] = *std::move(filled);
    return absl::OkStatus();
  }

  const std::string& BsonOf(int index) const {
    const auto filled = filled_.find(index);
    return filled != filled_.end() ? filled->second : request_.documents(index).document();
  }

  static void SetDuplicateId(v1::WriteOutcome* outcome) {
    outcome->set_code(static_cast<int32_t>(absl::StatusCode::kAlreadyExists));
    outcome->set_message("a document with this _id under this shard key is there already");
    outcome->mutable_detail()->set_reason(v1::ErrorDetail::DUPLICATE_KEY);
  }

  // Adds the document with this index to an entry.
  void AddTo(v1::ShardEntry* entry, int index) {
    const v1::Change& document = request_.documents(index);
    v1::Change* change = entry->mutable_write()->add_changes();
    change->set_shard_key(document.shard_key());
    change->set_id(document.id());
    change->set_document(BsonOf(index));
    change->set_added(true);
    change->set_named(true);
    if (!request_.has_retry()) return;
    if (!record_.has_id()) {
      record_.set_inserted(1);
      *record_.mutable_id() = request_.retry();
      record_.set_expires_ms(ExpiryOfRetries());
    }
    record_.mutable_id()->set_statement(request_.statements(index));
    record_.SerializeToString(change->mutable_retry());
  }

  void Applied(const std::vector<ProposeResult>& results) {
    std::vector<int> to_send;
    for (size_t i = 0; i < results.size(); ++i) {
      const absl::Status status = core_.proposer->StatusOf(results[i]);
      if (!status.ok() && rpc::ReasonOf(status) == v1::ErrorDetail::DOCUMENT_LOCKED) return Finish(status);
      const bool duplicate = absl::IsAlreadyExists(status);  // a unique index has refused the entry
      if (duplicate && entry_of_[i].size() > 1) {
        to_send.insert(to_send.end(), entry_of_[i].begin(), entry_of_[i].end());
        continue;
      }
      const bool closed = rpc::ReasonOf(status) == v1::ErrorDetail::WRITES_CLOSED;
      any_applied_ = any_applied_ || status.ok() || duplicate || (closed && any_repeated_);
      if (status.ok()) continue;
      if (first_error_.ok()) first_error_ = status;
      for (int document : entry_of_[i]) {
        v1::WriteOutcome* outcome = response_.mutable_outcomes(document);
        outcome->set_code(static_cast<int32_t>(status.code()));
        outcome->set_message(std::string(MessageOf(status)));
        if (auto detail = rpc::DetailOf(status)) *outcome->mutable_detail() = *std::move(detail);
        if (const auto next = next_with_key_.find(document); duplicate && next != next_with_key_.end()) {
          response_.mutable_outcomes(next->second)->Clear();
          to_send.push_back(next->second);
        }
      }
    }
    if (!to_send.empty()) return SendEachAlone(to_send);
    // The call fails only if no entry is known to be applied. Otherwise it succeeds, and each document has its own
    // outcome.
    Finish(any_applied_ ? absl::OkStatus() : first_error_);
  }

  // A unique index was built after Decide, and has refused these documents because of one of them. Or it has
  // refused the earlier documents with their keys. The documents are still latched, so what Decide has found out holds.
  void SendEachAlone(const std::vector<int>& documents) {
    std::vector<v1::ShardEntry> entries;
    entry_of_.clear();
    for (const int document : documents) {
      entries.push_back(NewEntry());
      AddTo(&entries.back(), document);
      entry_of_.push_back({document});
    }
    Send(std::move(entries));
  }

  const v1::ShardInsertRequest& request_;
  v1::ShardInsertResponse& response_;
  Term term_;
  v1::RetryRecord record_;                  // of the last document; they differ only in the statement
  std::vector<std::string_view> keys_;      // of the documents
  std::vector<std::vector<int>> entry_of_;  // for each entry, the indexes of its documents
  // For a document, the next one with its key. That is a duplicate only if the earlier one is stored.
  absl::flat_hash_map<int, int> next_with_key_;
  absl::flat_hash_map<int, std::string> filled_;  // the documents that have got timestamps
  bool any_applied_ = false;
  bool any_repeated_ = false;
  absl::Status first_error_;
};

}  // namespace

void WritePath::Insert(CallState call, const v1::ShardInsertRequest* request, v1::ShardInsertResponse* response,
                       DoneCallback done) {
  std::make_shared<InsertOperation>(core_, std::move(call), request, response, std::move(done))->Start();
}

}  // namespace terrane::shard
