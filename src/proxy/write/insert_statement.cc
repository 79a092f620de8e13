#include "proxy/write/insert_statement.h"

#include <algorithm>
#include <atomic>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "common/status.h"
#include "document/extended_json.h"
#include "proxy/route/replaced.h"
#include "proxy/route/router.h"
#include "proxy/write/new_document.h"
#include "rpc/status.h"

namespace terrane::proxy {
namespace {

using InsertCall = ShardCall<v1::ShardInsertRequest, v1::ShardInsertResponse>;

// A group is one log entry at the shard.
constexpr size_t kGroupBytes = 4 << 20;
constexpr size_t kGroupDocuments = 1000;

struct Document {
  int index = 0;       // in the request
  uint64_t begin = 0;  // the first 8 bytes of the shard key; most comparisons need no more
  std::unique_ptr<v1::Change> change;

  friend bool operator<(const Document& a, const Document& b) {
    if (a.begin != b.begin) return a.begin < b.begin;
    if (const int order = a.change->shard_key().compare(b.change->shard_key()); order != 0) return order < 0;
    if (const int order = a.change->id().compare(b.change->id()); order != 0) return order < 0;
    return a.index < b.index;
  }
};

// The first 8 bytes as a number that is ordered like the text. A shorter text is filled up with zeros.
uint64_t FirstBytes(std::string_view text) {
  uint64_t number = 0;
  for (size_t i = 0; i < sizeof number; ++i)
    number = number << 8 | (i < text.size() ? static_cast<uint8_t>(text[i]) : 0);
  return number;
}

class InsertStatement : public std::enable_shared_from_this<InsertStatement> {
 public:
  InsertStatement(StatementContext context, const v1::InsertRequest& request, v1::InsertResponse* response,
                  std::function<void(absl::Status)> done)
      : context_(std::move(context)), request_(request), response_(response), done_(std::move(done)) {}

  void Run() {
    if (request_.documents().empty()) return done_(InvalidArgument("no documents to insert"));
    if (absl::Status bad = CheckDurable(request_.durable()); !bad.ok()) return done_(bad);
    if (request_.has_retry()) {
      if (absl::Status bad = CheckRetryId(request_.retry()); !bad.ok()) return done_(bad);
      retry_ = request_.retry();
    } else {
      retry_ = context_.environment->session->Take(request_.documents_size());
    }
    results_.resize(request_.documents_size());
    if (!request_.without_ids()) ids_.resize(request_.documents_size());
    std::vector<Document> documents;
    documents.reserve(request_.documents_size());
    for (int i = 0; i < request_.documents_size(); ++i) {
      Document document{.index = i};
      results_[i] = Prepare(&document);
      if (results_[i].ok()) documents.push_back(std::move(document));
    }
    // The shard inserts sorted documents much faster.
    if (!KeepsOrder()) std::sort(documents.begin(), documents.end());
    outstanding_ = 1;  // this function
    Send(context_, std::move(documents));
    GroupEnded();
  }

 private:
  absl::Status Prepare(Document* document) {
    std::optional<v1::RetryId> retry;
    if (request_.has_retry()) {
      retry = retry_;
      retry->set_statement(retry_.statement() + document->index);
    }
    TERRANE_ASSIGN_OR_RETURN(NewDocument made, MakeNewDocument(*context_.collection, request_.format(),
                                                               request_.documents(document->index), retry));
    if (!request_.without_ids()) ids_[document->index] = IdOf(made.document);
    document->begin = FirstBytes(made.shard_key);
    document->change = std::make_unique<v1::Change>();
    *document->change->mutable_shard_key() = std::move(made.shard_key);
    *document->change->mutable_id() = std::move(made.id);
    *document->change->mutable_document() = std::move(made.document);
    return absl::OkStatus();
  }

  // Groups the sorted documents by the chunks of the current map. A document whose chunk has no known owner is sent
  // alone; its call finds the owner.
  void Send(const StatementContext& context, std::vector<Document> documents) {
    const auto map = context_.environment->calls->table->Get();
    for (size_t begin = 0; begin < documents.size();) {
      const v1::Change& first = *documents[begin].change;
      const routing::ChunkRoute* route = map->Find(context.collection->id, first.shard_key());
      size_t bytes = first.document().size();
      size_t end = begin + 1;
      for (; route != nullptr && end < documents.size() && (end - begin < kGroupDocuments || KeepsOrder()); ++end) {
        const v1::Change& next = *documents[end].change;
        bytes += next.document().size();
        if ((bytes > kGroupBytes && !KeepsOrder()) || !route->range.Contains(next.shard_key())) break;
      }
      SendGroup(context, std::span(documents).subspan(begin, end - begin));
      begin = end;
    }
  }

  // Takes the changes of the documents.
  void SendGroup(const StatementContext& context, std::span<Document> group) {
    {
      std::lock_guard lock(mutex_);
      ++outstanding_;
    }
    auto call = std::make_shared<InsertCall>(context.environment->calls, context.Scope(), group[0].change->shard_key(),
                                             /*write=*/true, kInsert);
    const bool records = !request_.without_retry_records();
    if (records) {
      *call->request.mutable_retry() = retry_;
      call->request.mutable_retry()->set_statement(retry_.statement() + group[0].index);
    }
    call->request.set_durable(request_.durable());
    call->request.mutable_documents()->Reserve(static_cast<int>(group.size()));
    std::vector<int> indexes;
    indexes.reserve(group.size());
    for (Document& document : group) {
      indexes.push_back(document.index);
      if (records) call->request.add_statements(retry_.statement() + document.index);
      call->request.mutable_documents()->AddAllocated(document.change.release());
    }
    call->fits = [request = &call->request](const routing::ChunkRoute& route) {
      const auto& sorted = request->documents();
      return route.range.Contains(sorted.begin()->shard_key()) && route.range.Contains(sorted.rbegin()->shard_key());
    };
    call->then = [self = shared_from_this(), context, indexes = std::move(indexes)](
                     CallEnd end, const absl::Status& status, InsertCall& call) {
      if (call.maybe_applied()) self->sent_again_ = true;
      if (IsCollectionReplaced(status)) return self->SendToSuccessor(context, TakeBack(call.request, indexes));
      if (end == CallEnd::kReplan) {
        self->Send(context, TakeBack(call.request, indexes));
      } else {
        self->Record(indexes, status, call.response);
      }
      self->GroupEnded();
    };
    call->Start();
  }

  // Ends the group of these documents. They keep the ids that the proxy has given them.
  void SendToSuccessor(const StatementContext& context, std::vector<Document> group) {
    const auto documents = std::make_shared<std::vector<Document>>(std::move(group));
    Reopen(context, request_.collection(), [self = shared_from_this(), documents](const auto& successor) {
      std::erase_if(*documents, [&](Document& document) {
        const absl::Status status = successor.ok() ? Rekey(*successor->collection, &document) : successor.status();
        std::lock_guard lock(self->mutex_);
        self->results_[document.index] = status;
        if (!successor.ok()) self->call_error_.Update(status);
        return !status.ok();
      });
      std::sort(documents->begin(), documents->end());
      if (successor.ok()) self->Send(*successor, std::move(*documents));
      self->GroupEnded();
    });
  }

  // A capped collection gets all documents in one request, as they have come.
  bool KeepsOrder() const { return context_.collection->pattern.by_insertion(); }

  static absl::Status Rekey(const OpenCollection& collection, Document* document) {
    absl::StatusOr<std::string> key = collection.KeyOf(document->change->document());
    if (!key.ok()) return rpc::WithReason(key.status(), v1::ErrorDetail::SHARD_KEY_MISSING);
    document->begin = FirstBytes(*key);
    document->change->set_shard_key(*std::move(key));
    return absl::OkStatus();
  }

  // In the same order.
  static std::vector<Document> TakeBack(v1::ShardInsertRequest& request, const std::vector<int>& indexes) {
    std::vector<v1::Change*> changes(indexes.size());
    request.mutable_documents()->ExtractSubrange(0, static_cast<int>(changes.size()), changes.data());
    std::vector<Document> documents;
    for (size_t i = 0; i < indexes.size(); ++i) {
      documents.push_back({.index = indexes[i], .change = std::unique_ptr<v1::Change>(changes[i])});
    }
    return documents;
  }

  void Record(const std::vector<int>& indexes, const absl::Status& status, const v1::ShardInsertResponse& response) {
    std::lock_guard lock(mutex_);
    if (!status.ok()) {
      if (call_error_.ok() || (Again(status) && !Again(call_error_))) call_error_ = status;
      for (int index : indexes) results_[index] = status;
      return;
    }
    for (size_t i = 0; i < indexes.size(); ++i) {
      if (static_cast<int>(i) >= response.outcomes_size()) {
        results_[indexes[i]] = Internal("the shard did not return an outcome for this document");
        continue;
      }
      const v1::WriteOutcome& outcome = response.outcomes(static_cast<int>(i));
      if (outcome.code() == 0) continue;
      absl::Status error(static_cast<absl::StatusCode>(outcome.code()), ToAbsl(outcome.message()));
      results_[indexes[i]] = outcome.has_detail() ? rpc::WithDetail(error, outcome.detail()) : error;
    }
  }

  // Whether the client should send the whole statement again.
  bool Again(const absl::Status& status) const {
    return request_.has_retry() && (absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status));
  }

  void GroupEnded() {
    {
      std::lock_guard lock(mutex_);
      if (--outstanding_ > 0) return;
    }
    int failed = 0;
    for (int i = 0; i < request_.documents_size(); ++i) {
      if (results_[i].ok()) {
        if (request_.without_ids()) continue;
        *response_->add_ids() =
            request_.format() == v1::EXTENDED_JSON ? document::ToRelaxedJson(ids_[i]) : std::move(ids_[i]);
        continue;
      }
      ++failed;
      v1::WriteError* error = response_->add_errors();
      error->set_index(i);
      error->set_code(static_cast<int>(results_[i].code()));
      error->set_message(std::string(MessageOf(results_[i])));
      if (auto detail = rpc::DetailOf(results_[i])) *error->mutable_detail() = *detail;
    }
    response_->set_inserted(request_.documents_size() - failed);
    response_->set_sent_again(request_.without_retry_records() && sent_again_);
    if (!call_error_.ok() && (Again(call_error_) || failed == request_.documents_size())) return done_(call_error_);
    done_(absl::OkStatus());
  }

  const StatementContext context_;
  const v1::InsertRequest& request_;
  v1::InsertResponse* const response_;
  const std::function<void(absl::Status)> done_;
  v1::RetryId retry_;             // of the first document
  std::vector<std::string> ids_;  // BSON {_id: ..}

  std::atomic<bool> sent_again_ = false;  // documents that a shard may have inserted before
  std::mutex mutex_;
  std::vector<absl::Status> results_;  // by index
  absl::Status call_error_;            // error of a whole call; preferably one with Again()
  int outstanding_ = 0;
};

}  // namespace

void RunInsert(StatementContext context, const v1::InsertRequest& request, v1::InsertResponse* response,
               std::function<void(absl::Status)> done) {
  context.writer = request.writer();
  std::make_shared<InsertStatement>(std::move(context), request, response, std::move(done))->Run();
}

}  // namespace terrane::proxy
