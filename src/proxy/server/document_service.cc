#include "proxy/server/document_service.h"

#include <memory>
#include <optional>
#include <utility>

#include "common/base/status.h"
#include "net/rpc/stream.h"
#include "net/rpc/unary.h"
#include "proxy/read/read_statements.h"
#include "terrane/v1/documents.stubs.h"

namespace terrane::proxy {
namespace {

v1::FindResponse Unpacked(FoundPage page) {
  v1::FindResponse response;
  for (const std::string_view document : page.documents) response.add_documents(document.data(), document.size());
  response.set_resume_token(std::move(page.resume_token));
  return response;
}

// The statement reads its next page while one is being sent. The last page goes with the end of the stream.
class GrpcFindStream final : public FindStream {
 public:
  explicit GrpcFindStream(rpc::ServerStream<v1::FindResponse>* stream) : stream_(*stream) {}
  void Write(FoundPage page) override { unsent_ = std::move(page); }
  Task<> AwaitRoom() override {
    Task<bool> next = Send();
    bool is_wanted = true;
    if (sending_) is_wanted = co_await *sending_;
    sending_.emplace(std::move(next));
    co_return is_wanted ? absl::OkStatus() : absl::CancelledError("the client has gone");
  }
  // Keeps `stream` until its last page is sent.
  template <typename Handle>
  static Detached Serve(std::shared_ptr<rpc::ServerStream<v1::FindResponse>> stream, Handle handle) {
    GrpcFindStream pages(stream.get());
    const absl::Status status = co_await Callback([&](auto then) { handle(stream->call(), &pages, then); });
    pages.unsent_ ? stream->WriteAndFinish(Unpacked(*std::move(pages.unsent_)), status) : stream->Finish(status);
    if (pages.sending_) co_await *pages.sending_;
  }

 private:
  Task<bool> Send() {
    co_return co_await Callback<bool>(
        [&](auto then) { stream_.WriteThen(Unpacked(*std::exchange(unsent_, std::nullopt)), then); });
  }

  rpc::ServerStream<v1::FindResponse>& stream_;
  std::optional<FoundPage> unsent_;
  std::optional<Task<bool>> sending_;
};

class DocumentService final : public v1::Documents::CallbackService {
 public:
  explicit DocumentService(const DocumentHandlers* handlers) : handlers_(*handlers) {}

  grpc::ServerWriteReactor<v1::FindResponse>* Find(grpc::CallbackServerContext* context,
                                                   const v1::FindRequest* request) override {
    return Stream<&DocumentHandlers::Find>(context, request);
  }

  grpc::ServerWriteReactor<v1::FindResponse>* FindSorted(grpc::CallbackServerContext* context,
                                                         const v1::FindRequest* request) override {
    return Find(context, request);
  }
  grpc::ServerWriteReactor<v1::FindResponse>* Aggregate(grpc::CallbackServerContext* context,
                                                        const v1::AggregateRequest* request) override {
    return Stream<&DocumentHandlers::Aggregate>(context, request);
  }
  grpc::ServerUnaryReactor* Explain(grpc::CallbackServerContext* context, const v1::ExplainRequest* request,
                                    v1::ExplainResponse* response) override {
    return Run<&DocumentHandlers::Explain>(context, request, response);
  }
  grpc::ServerUnaryReactor* Distinct(grpc::CallbackServerContext* context, const v1::DistinctRequest* request,
                                     v1::DistinctResponse* response) override {
    return Run<&DocumentHandlers::Distinct>(context, request, response);
  }

  grpc::ServerUnaryReactor* Insert(grpc::CallbackServerContext* context, const v1::InsertRequest* request,
                                   v1::InsertResponse* response) override {
    return Run<&DocumentHandlers::Insert>(context, request, response);
  }
  grpc::ServerUnaryReactor* FindOne(grpc::CallbackServerContext* context, const v1::FindOneRequest* request,
                                    v1::FindOneResponse* response) override {
    return Run<&DocumentHandlers::FindOne>(context, request, response);
  }
  grpc::ServerUnaryReactor* Update(grpc::CallbackServerContext* context, const v1::UpdateRequest* request,
                                   v1::UpdateResponse* response) override {
    return Run<&DocumentHandlers::Update>(context, request, response);
  }
  grpc::ServerUnaryReactor* Replace(grpc::CallbackServerContext* context, const v1::ReplaceRequest* request,
                                    v1::UpdateResponse* response) override {
    return Run<&DocumentHandlers::Replace>(context, request, response);
  }
  grpc::ServerUnaryReactor* Delete(grpc::CallbackServerContext* context, const v1::DeleteRequest* request,
                                   v1::DeleteResponse* response) override {
    return Run<&DocumentHandlers::Delete>(context, request, response);
  }
  grpc::ServerUnaryReactor* UpdateMany(grpc::CallbackServerContext* context, const v1::UpdateManyRequest* request,
                                       v1::UpdateManyResponse* response) override {
    return Run<&DocumentHandlers::UpdateMany>(context, request, response);
  }
  grpc::ServerUnaryReactor* DeleteMany(grpc::CallbackServerContext* context, const v1::DeleteManyRequest* request,
                                       v1::DeleteManyResponse* response) override {
    return Run<&DocumentHandlers::DeleteMany>(context, request, response);
  }
  grpc::ServerUnaryReactor* FindAndModify(grpc::CallbackServerContext* context, const v1::FindAndModifyRequest* request,
                                          v1::FindAndModifyResponse* response) override {
    return Run<&DocumentHandlers::FindAndModify>(context, request, response);
  }
  grpc::ServerUnaryReactor* BulkWrite(grpc::CallbackServerContext* context, const v1::BulkWriteRequest* request,
                                      v1::BulkWriteResponse* response) override {
    return Run<&DocumentHandlers::BulkWrite>(context, request, response);
  }
  grpc::ServerUnaryReactor* Count(grpc::CallbackServerContext* context, const v1::CountRequest* request,
                                  v1::CountResponse* response) override {
    return Run<&DocumentHandlers::Count>(context, request, response);
  }

 private:
  template <auto kHandler, typename Request>
  grpc::ServerWriteReactor<v1::FindResponse>* Stream(grpc::CallbackServerContext* context, const Request* request) {
    return rpc::RunStream<v1::FindResponse>(context, nullptr, [this, request](auto stream) {
      GrpcFindStream::Serve(std::move(stream), [this, request](const rpc::Call& call, FindStream* to, rpc::Done done) {
        (handlers_.*kHandler)(call, request, to, std::move(done));
      });
    });
  }
  template <auto kHandler, typename Request, typename Response>
  grpc::ServerUnaryReactor* Run(grpc::CallbackServerContext* context, const Request* request, Response* response) {
    return rpc::RunUnary(context, nullptr, [=, this](const rpc::Call& call, rpc::Done done) {
      (handlers_.*kHandler)(call, request, response, std::move(done));
    });
  }

  const DocumentHandlers& handlers_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeDocumentService(const DocumentHandlers* handlers) {
  return std::make_unique<DocumentService>(handlers);
}

}  // namespace terrane::proxy
