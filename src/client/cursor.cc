#include "client/cursor.h"

#include <algorithm>
#include <atomic>
#include <deque>
#include <optional>

#include "document/builder.h"
#include "document/pipeline_target.h"
#include "net/rpc/unary.h"
#include "terrane/v1/documents.stubs.h"

namespace terrane::client {
namespace {

class StreamCursor : public Cursor {
  // One stream. Shared with the timer function that ends the stream when it is silent for too long.
  struct Call {
    grpc::ClientContext context;
    std::atomic<bool> timed_out{false};
  };

 public:
  StreamCursor(Caller* caller, std::string_view collection, FindOptions options)
      : caller_(caller), idle_deadline_(rpc::BoundedWait(options.idle_deadline)) {
    if (options.deadline) end_ = Clock::System()->Now() + rpc::BoundedWait(*options.deadline);
    request_.set_collection(std::string(collection));
    request_.set_filter(std::move(options.filter));
    request_.set_projection(std::move(options.projection));
    request_.set_limit(options.limit);
    request_.set_skip(options.skip);
    *request_.mutable_read() = options.read;
    request_.set_ordered(options.ordered);
    request_.set_sort(std::move(options.sort));
    request_.set_hint(std::move(options.hint));
  }
  void SetPipeline(std::string_view stages) {
    pipeline_.emplace();
    pipeline_->set_collection(request_.collection());
    pipeline_->set_pipeline(std::string(stages));
    *pipeline_->mutable_read() = request_.read();
    writes_ = document::WritingStage(stages).has_value();
    request_.set_limit(0);  // the pipeline has its own
  }
  ~StreamCursor() override { Close(); }

  absl::StatusOr<std::optional<std::string>> Next() override {
    MonotonicTime deadline = DeadlineOfStep();
    Attempts attempts(caller_);
    while (ready_.empty()) {
      if (done_) return std::nullopt;
      if (!failure_.ok()) return failure_;
      if (reader_ == nullptr) Open(deadline);
      terrane::v1::FindResponse response;
      if (Read(&response, deadline)) {
        Take(std::move(response));
        deadline = DeadlineOfStep();  // even a message without documents shows that the proxy works
        continue;
      }
      const absl::Status status = End();
      const bool timed_out = absl::IsDeadlineExceeded(status) && end_ && attempt_end_ < *end_;
      if (timed_out) ++late_;
      if (status.ok()) {
        done_ = true;
      } else if (absl::IsUnimplemented(status) && !pipeline_ && !request_.sort().empty() && received_ == 0) {
        // An older proxy sorts with a pipeline only.
        SetPipeline(SortedFind(request_));
        pipeline_->set_projection(request_.projection());
      } else if (!attempts.Again(status, proxy_, deadline, MayResume(), timed_out)) {
        failure_ = attempts.error();
      }
    }
    std::string document = std::move(ready_.front());
    ready_.pop_front();
    return document;
  }

 private:
  // A pipeline that does what `request` asks for, in this order.
  static std::string SortedFind(const terrane::v1::FindRequest& request) {
    using document::Builder;
    document::ArrayBuilder stages;
    if (!request.filter().empty()) stages.Add(Builder().AppendDocument("$match", request.filter()));
    stages.Add(Builder().AppendDocument("$sort", request.sort()));
    if (request.skip() > 0) stages.Add(Builder().Append("$skip", request.skip()));
    if (request.limit() > 0) stages.Add(Builder().Append("$limit", request.limit()));
    return stages.Finish();
  }

  MonotonicTime DeadlineOfStep() const {
    const MonotonicTime idle = Clock::System()->Now() + idle_deadline_;
    return end_ ? std::min(idle, *end_) : idle;
  }

  void Open(MonotonicTime deadline) {
    proxy_ = caller_->ChooseProxy(deadline);
    call_ = std::make_shared<Call>();
    if (!end_) {
      call_->context.AddMetadata(rpc::kStepTimeoutKey, std::to_string(idle_deadline_.count()));
    } else {
      // A single document is found soon, so another proxy can still be asked. On a long stream, keepalive notices a
      // lost proxy.
      attempt_end_ = request_.limit() == 1 ? caller_->AttemptEnd(*end_, late_) : *end_;
      call_->context.set_deadline(rpc::SystemDeadline(attempt_end_));
    }
    stub_ = terrane::v1::Documents::NewStub(caller_->Channel(proxy_));
    reader_ = pipeline_                 ? stub_->Aggregate(&call_->context, *pipeline_)
              : request_.sort().empty() ? stub_->Find(&call_->context, request_)
                                        : stub_->FindSorted(&call_->context, request_);
  }

  // Returns false if the stream has ended or nothing has arrived before the deadline.
  bool Read(terrane::v1::FindResponse* response, MonotonicTime deadline) {
    if (end_) return reader_->Read(response);  // gRPC knows the deadline
    auto cancel = [call = call_] {
      call->timed_out = true;
      call->context.TryCancel();
    };
    const Timer::Id id = caller_->timer()->After(deadline - Clock::System()->Now(), std::move(cancel));
    const bool read = reader_->Read(response);
    caller_->timer()->Cancel(id);
    return read;
  }

  void Take(terrane::v1::FindResponse response) {
    for (std::string& document : *response.mutable_documents()) ready_.push_back(std::move(document));
    received_ += response.documents_size();
    if (request_.limit() > 0) {
      // The proxy counts a resumed stream from 0 again.
      if (request_.limit() <= response.documents_size()) {
        done_ = true;
        // The proxy knows the limit too and is ending the stream. Waiting for that costs it less than a cancellation.
        for (terrane::v1::FindResponse rest; end_ && reader_->Read(&rest);) {
        }
        if (!end_) call_->context.TryCancel();
        End().IgnoreError();  // all requested documents are here
        return;
      }
      request_.set_limit(request_.limit() - response.documents_size());
    }
    resumable_ = !response.resume_token().empty();
    request_.set_resume_token(std::move(*response.mutable_resume_token()));
    if (resumable_) request_.set_skip(0);
  }

  // True if nothing was received yet, or if the place to continue is known. A pipeline that writes could write twice.
  bool MayResume() const { return !writes_ && (received_ == 0 || resumable_); }

  void Close() {
    if (reader_ == nullptr) return;
    call_->context.TryCancel();
    End().IgnoreError();  // no one needs the result
  }
  absl::Status End() {
    grpc::Status ended = reader_->Finish();
    if (!ended.ok() && call_->timed_out) ended = grpc::Status(grpc::StatusCode::DEADLINE_EXCEEDED, "Deadline Exceeded");
    absl::Status status = ErrorOfProxy(rpc::FromGrpc(ended));
    caller_->NoteResent(call_->context);
    reader_.reset();
    return status;
  }

  Caller* const caller_;
  const std::chrono::milliseconds idle_deadline_;
  std::optional<MonotonicTime> end_;
  MonotonicTime attempt_end_{};                            // of the stream, if end_ is set
  size_t late_ = 0;                                        // attempts that ran out of their time
  terrane::v1::FindRequest request_;                       // continues after the last received document
  std::optional<terrane::v1::AggregateRequest> pipeline_;  // set: sent instead of request_
  size_t proxy_ = 0;
  std::shared_ptr<Call> call_;
  std::unique_ptr<terrane::v1::Documents::Stub> stub_;
  std::unique_ptr<grpc::ClientReader<terrane::v1::FindResponse>> reader_;
  std::deque<std::string> ready_;
  int64_t received_ = 0;
  bool writes_ = false;
  bool resumable_ = false;
  bool done_ = false;
  absl::Status failure_;
};

}  // namespace

std::unique_ptr<Cursor> OpenCursor(Caller* caller, std::string_view collection, FindOptions options) {
  return std::make_unique<StreamCursor>(caller, collection, std::move(options));
}

std::unique_ptr<Cursor> OpenPipeline(Caller* caller, std::string_view collection, std::string_view pipeline,
                                     FindOptions options) {
  options.sort.clear();
  auto cursor = std::make_unique<StreamCursor>(caller, collection, std::move(options));
  cursor->SetPipeline(pipeline);
  return cursor;
}

}  // namespace terrane::client
