#include "client/client.h"

#include "client/bulk.h"
#include "client/caller.h"
#include "client/collection_options.h"
#include "client/conversions.h"
#include "client/cursor.h"
#include "client/session.h"
#include "client/steps.h"
#include "client/transaction_calls.h"
#include "common/base/endpoint.h"
#include "net/rpc/any_method.h"
#include "terrane/v1/cluster.stubs.h"
#include "terrane/v1/documents.stubs.h"

namespace terrane::client {
namespace {

namespace v1 = terrane::v1;
using ClusterStub = v1::Cluster;
using CollectionsStub = v1::Collections;
using DocumentsStub = v1::Documents;

constexpr std::chrono::hours kCheckDeadline{1};

class GrpcClient : public Client {
 public:
  explicit GrpcClient(const Options& options) : caller_(options) {}

  absl::StatusOr<InsertResult> Insert(std::string_view collection, const std::vector<std::string>& documents,
                                      CallOptions options) override {
    v1::InsertRequest request;
    request.set_collection(std::string(collection));
    for (const std::string& document : documents) request.add_documents(document);
    *request.mutable_retry() = RetryOf(options, std::max<int64_t>(1, request.documents_size()));
    request.set_durable(options.durable);
    request.set_without_retry_records(options.without_retry_records);
    request.set_without_ids(options.without_ids);
    request.set_writer(options.writer);
    request.set_allow_missing_key(options.allow_missing_key);
    request.set_bypass_validator(options.bypass_validator);
    bool received = false;
    TERRANE_ASSIGN_OR_RETURN(v1::InsertResponse response,
                             Write(&DocumentsStub::Stub::Insert, request, options, Repeat::kWhenSilent, &received));
    InsertResult result;
    result.sent_again = options.without_retry_records && (received || response.sent_again());
    result.inserted = response.inserted();
    result.errors.assign(response.errors().begin(), response.errors().end());
    result.ids.assign(response.ids().begin(), response.ids().end());
    return result;
  }

  std::unique_ptr<Cursor> Find(std::string_view collection, FindOptions options) override {
    return OpenCursor(&caller_, collection, std::move(options));
  }

  absl::StatusOr<std::optional<std::string>> FindOne(std::string_view collection, std::string_view filter,
                                                     CallOptions options) override {
    const MonotonicTime deadline = Clock::System()->Now() + caller_.DeadlineOf(options);
    v1::FindOneRequest request;
    request.set_collection(std::string(collection));
    request.set_filter(std::string(filter));
    request.set_in_steps(true);
    while (true) {
      TERRANE_ASSIGN_OR_RETURN(
          v1::FindOneResponse response,
          (caller_.Call<DocumentsStub>(&DocumentsStub::Stub::FindOne, request, options, Repeat::kWhenSilent)));
      if (response.found()) return std::move(*response.mutable_document());
      if (response.resume_token().empty()) return std::nullopt;
      // The proxy is still searching. The rest of the search gets the rest of the time.
      request.set_resume_token(std::move(*response.mutable_resume_token()));
      options.deadline = std::chrono::ceil<std::chrono::milliseconds>(deadline - Clock::System()->Now());
    }
  }

  absl::StatusOr<UpdateResult> Update(std::string_view collection, std::string_view filter, std::string_view update,
                                      UpdateOptions options) override {
    v1::UpdateRequest request;
    request.set_collection(std::string(collection));
    request.set_filter(std::string(filter));
    request.set_update(std::string(update));
    request.set_multi(options.multi);
    request.set_upsert(options.upsert);
    *request.mutable_retry() = RetryOf(options.call);
    request.set_durable(options.call.durable);
    return ToResult(Write(&DocumentsStub::Stub::Update, request, options.call, RepeatOf(options.multi)));
  }

  absl::StatusOr<UpdateResult> Replace(std::string_view collection, std::string_view filter,
                                       std::string_view replacement, bool upsert, CallOptions options) override {
    v1::ReplaceRequest request;
    request.set_collection(std::string(collection));
    request.set_filter(std::string(filter));
    request.set_replacement(std::string(replacement));
    request.set_upsert(upsert);
    *request.mutable_retry() = RetryOf(options);
    request.set_durable(options.durable);
    return ToResult(Write(&DocumentsStub::Stub::Replace, request, options, Repeat::kWhenSilent));
  }

  absl::StatusOr<int64_t> Delete(std::string_view collection, std::string_view filter, bool multi,
                                 CallOptions options) override {
    v1::DeleteRequest request;
    request.set_collection(std::string(collection));
    request.set_filter(std::string(filter));
    request.set_multi(multi);
    *request.mutable_retry() = RetryOf(options);
    request.set_durable(options.durable);
    TERRANE_ASSIGN_OR_RETURN(v1::DeleteResponse response,
                             Write(&DocumentsStub::Stub::Delete, request, options, RepeatOf(multi)));
    return response.deleted();
  }

  absl::StatusOr<UpdateResult> UpdateMany(std::string_view collection, std::string_view filter, std::string_view update,
                                          ManyOptions options) override {
    v1::UpdateManyRequest request;
    request.set_collection(std::string(collection));
    request.set_filter(std::string(filter));
    request.set_update(std::string(update));
    request.set_upsert(options.upsert);
    *request.mutable_retry() = options.retry ? *options.retry : session_.Take();
    absl::StatusOr<v1::UpdateManyResponse> done = Steps(&DocumentsStub::Stub::UpdateMany, request, options);
    if (IsTooOldForSteps(done.status())) {
      return Update(collection, filter, update,
                    {.multi = true, .upsert = options.upsert, .call = AtOnce(request, options)});
    }
    TERRANE_RETURN_IF_ERROR(done.status());
    return UpdateResult{done->matched(), done->modified(), std::move(*done->mutable_upserted_id())};
  }

  absl::StatusOr<int64_t> DeleteMany(std::string_view collection, std::string_view filter,
                                     ManyOptions options) override {
    v1::DeleteManyRequest request;
    request.set_collection(std::string(collection));
    request.set_filter(std::string(filter));
    *request.mutable_retry() = options.retry ? *options.retry : session_.Take();
    absl::StatusOr<v1::DeleteManyResponse> done = Steps(&DocumentsStub::Stub::DeleteMany, request, options);
    if (IsTooOldForSteps(done.status())) {
      return Delete(collection, filter, true, AtOnce(request, options));
    }
    TERRANE_RETURN_IF_ERROR(done.status());
    return done->deleted();
  }

  absl::Status RunTransaction(const std::function<absl::Status(Transaction&)>& body,
                              TransactionOptions options) override {
    return transactions_.Run(body, options);
  }
  absl::StatusOr<std::unique_ptr<Transaction>> BeginTransaction(CallOptions options) override {
    return transactions_.Begin(std::move(options));
  }
  absl::StatusOr<v1::ApplyResponse> Apply(const std::vector<v1::ApplyOperation>& operations,
                                          CallOptions options) override {
    v1::ApplyRequest request;
    request.mutable_operations()->Add(operations.begin(), operations.end());
    *request.mutable_retry() = RetryOf(options, std::max(1, request.operations_size()));
    return transactions_.Apply(request, options);
  }

  absl::StatusOr<int64_t> Count(std::string_view collection, std::string_view filter, CallOptions options) override {
    v1::CountRequest request;
    request.set_collection(std::string(collection));
    request.set_filter(std::string(filter));
    TERRANE_ASSIGN_OR_RETURN(v1::CountResponse response,
                             (caller_.Call<DocumentsStub>(&DocumentsStub::Stub::Count, request, options)));
    return response.count();
  }

  absl::StatusOr<v1::CreateCollectionResponse> CreateCollection(v1::CreateCollectionRequest request,
                                                                CallOptions options) override {
    if (request.request_id().empty()) request.set_request_id(RandomId());
    return caller_.Call<CollectionsStub>(&CollectionsStub::Stub::Create, request, options);
  }
  absl::Status DropCollection(std::string_view name, CallOptions options) override {
    v1::DropCollectionRequest request;
    request.set_name(std::string(name));
    request.set_request_id(RandomId());
    request.set_writer(options.writer);
    return caller_.Call<CollectionsStub>(&CollectionsStub::Stub::Drop, request, options).status();
  }
  absl::StatusOr<v1::ListCollectionsResponse> ListCollections(CallOptions options) override {
    return caller_.Call<CollectionsStub>(&CollectionsStub::Stub::List, v1::ListCollectionsRequest(), options);
  }
  std::unique_ptr<Cursor> Aggregate(std::string_view collection, std::string_view pipeline,
                                    FindOptions options) override {
    return OpenPipeline(&caller_, collection, pipeline, std::move(options));
  }
  absl::StatusOr<v1::ExplainResponse> Explain(std::string_view collection, std::string_view filter,
                                              CallOptions options) override {
    return ExplainFind(collection, {.filter = std::string(filter)}, std::move(options));
  }
  absl::StatusOr<v1::ExplainResponse> ExplainFind(std::string_view collection, const FindOptions& find,
                                                  CallOptions options) override {
    v1::ExplainRequest request;
    request.set_collection(std::string(collection));
    request.set_filter(find.filter);
    request.set_sort(find.sort);
    request.set_hint(find.hint);
    *request.mutable_read() = find.read;
    return caller_.Call<DocumentsStub>(&DocumentsStub::Stub::Explain, request, options);
  }
  absl::StatusOr<std::vector<std::string>> Distinct(std::string_view collection, std::string_view field,
                                                    std::string_view filter, CallOptions options) override {
    v1::DistinctRequest request;
    request.set_collection(std::string(collection));
    request.set_field(std::string(field));
    request.set_filter(std::string(filter));
    TERRANE_ASSIGN_OR_RETURN(v1::DistinctResponse response,
                             (caller_.Call<DocumentsStub>(&DocumentsStub::Stub::Distinct, request, options)));
    return std::vector<std::string>(response.values().begin(), response.values().end());
  }
  absl::StatusOr<v1::CreateCollectionResponse> CreateUnsharded(v1::CreateUnshardedRequest request,
                                                               CallOptions options) override {
    return CallOnce(&CollectionsStub::Stub::CreateUnsharded, std::move(request), options);
  }
  absl::StatusOr<v1::RenameCollectionResponse> RenameCollection(v1::RenameCollectionRequest request,
                                                                CallOptions options) override {
    return CallOnce(&CollectionsStub::Stub::Rename, std::move(request), options);
  }
  absl::StatusOr<v1::CreateCollectionResponse> ShardCollection(v1::ShardCollectionRequest request,
                                                               CallOptions options) override {
    return CallOnce(&CollectionsStub::Stub::Shard, std::move(request), options);
  }
  absl::StatusOr<v1::CreateIndexResponse> CreateIndex(v1::CreateIndexRequest request, CallOptions options) override {
    if (request.index().prepare_unique()) TERRANE_RETURN_IF_ERROR(CheckKnowsNewOptions(*this, options));
    return CallOnce(&CollectionsStub::Stub::CreateIndex, std::move(request), options);
  }
  absl::Status DropIndex(v1::DropIndexRequest request, CallOptions options) override {
    return CallOnce(&CollectionsStub::Stub::DropIndex, std::move(request), options).status();
  }
  absl::StatusOr<v1::ListIndexesResponse> ListIndexes(std::string_view collection, CallOptions options) override {
    v1::ListIndexesRequest request;
    request.set_collection(std::string(collection));
    return caller_.Call<CollectionsStub>(&CollectionsStub::Stub::ListIndexes, request, options);
  }
  int64_t Retries() const override { return caller_.retries(); }
  absl::StatusOr<v1::StatusResponse> Status(CallOptions options) override {
    return caller_.Call<ClusterStub>(&ClusterStub::Stub::Status, v1::StatusRequest(), options);
  }
  absl::StatusOr<v1::ListChunksResponse> ListChunks(std::string_view collection, CallOptions options) override {
    v1::ListChunksRequest request;
    request.set_collection(std::string(collection));
    return caller_.Call<ClusterStub>(&ClusterStub::Stub::ListChunks, request, options);
  }
  absl::StatusOr<v1::SplitChunkResponse> SplitChunk(v1::SplitChunkRequest request, CallOptions options) override {
    // There is no idempotency id. If a split at this key is running, a second one joins it. If it is done, the second
    // one gets an error that says so.
    return caller_.Call<ClusterStub>(&ClusterStub::Stub::SplitChunk, request, options, Repeat::kNever);
  }
  absl::StatusOr<v1::MoveChunkResponse> MoveChunk(v1::MoveChunkRequest request, CallOptions options) override {
    if (request.request_id().empty()) request.set_request_id(RandomId());
    return caller_.Call<ClusterStub>(&ClusterStub::Stub::MoveChunk, request, options);
  }
  absl::StatusOr<v1::ListMigrationsResponse> ListMigrations(bool active_only, CallOptions options) override {
    v1::ListMigrationsRequest request;
    request.set_active_only(active_only);
    return caller_.Call<ClusterStub>(&ClusterStub::Stub::ListMigrations, request, options);
  }
  absl::StatusOr<v1::ShowMigrationResponse> ShowMigration(uint64_t id, CallOptions options) override {
    v1::ShowMigrationRequest request;
    request.set_id(id);
    return caller_.Call<ClusterStub>(&ClusterStub::Stub::ShowMigration, request, options);
  }
  absl::StatusOr<v1::AbortMigrationResponse> AbortMigration(uint64_t id, CallOptions options) override {
    v1::AbortMigrationRequest request;
    request.set_id(id);
    return caller_.Call<ClusterStub>(&ClusterStub::Stub::AbortMigration, request, options);
  }
  absl::StatusOr<v1::ListShardsResponse> ListShards(CallOptions options) override {
    return caller_.Call<ClusterStub>(&ClusterStub::Stub::ListShards, v1::ListShardsRequest(), options);
  }
  absl::StatusOr<v1::ChangeReplicaResponse> ChangeReplica(const v1::ChangeReplicaRequest& request,
                                                          CallOptions options) override {
    return caller_.Call<ClusterStub>(&ClusterStub::Stub::ChangeReplica, request, options);
  }
  absl::StatusOr<v1::StepDownResponse> StepDown(const v1::StepDownRequest& request, CallOptions options) override {
    // A repeated call would take the leadership away from the new leader.
    return caller_.Call<ClusterStub>(&ClusterStub::Stub::StepDown, request, options, Repeat::kNever);
  }
  absl::StatusOr<v1::ListSettingsResponse> ListSettings(CallOptions options) override {
    return caller_.Call<ClusterStub>(&ClusterStub::Stub::ListSettings, v1::ListSettingsRequest(), options);
  }
  absl::Status SetSetting(const std::string& name, const std::string& value, CallOptions options) override {
    v1::SetSettingRequest request;
    request.set_name(name);
    request.set_value(value);
    return caller_.Call<ClusterStub>(&ClusterStub::Stub::SetSetting, request, options).status();
  }
  absl::StatusOr<v1::ChangeMetadataNodeResponse> ChangeMetadataNode(const v1::ChangeMetadataNodeRequest& request,
                                                                    CallOptions options) override {
    return caller_.Call<ClusterStub>(&ClusterStub::Stub::ChangeMetadataNode, request, options);
  }
  absl::StatusOr<v1::FinishUpgradeResponse> FinishUpgrade(const v1::FinishUpgradeRequest& request,
                                                          CallOptions options) override {
    return caller_.Call<ClusterStub>(&ClusterStub::Stub::FinishUpgrade, request, options);
  }
  absl::StatusOr<v1::UpgradeLibrariesResponse> UpgradeLibraries(const v1::UpgradeLibrariesRequest& request,
                                                                CallOptions options) override {
    return caller_.Call<ClusterStub>(&ClusterStub::Stub::UpgradeLibraries, request, options);
  }

  absl::StatusOr<int64_t> Check(v1::CheckRequest request, const std::function<void(const v1::CheckEvent&)>& event,
                                CallOptions options) override {
    const MonotonicTime deadline = Clock::System()->Now() + rpc::BoundedWait(options.deadline.value_or(kCheckDeadline));
    Attempts attempts(&caller_);
    int64_t findings = 0;
    while (true) {
      const size_t proxy = caller_.ChooseProxy(deadline);
      const auto stub = ClusterStub::NewStub(caller_.Channel(proxy));
      grpc::ClientContext context;
      context.set_deadline(rpc::SystemDeadline(deadline));
      const auto reader = stub->Check(&context, request);
      for (v1::CheckEvent message; reader->Read(&message);) {
        findings = std::max<int64_t>(findings, message.findings());
        event(message);
      }
      const absl::Status status = ErrorOfProxy(rpc::FromGrpc(reader->Finish()));
      if (status.ok()) return findings;
      if (!attempts.Again(status, proxy, deadline, /*repeatable=*/false, /*timed_out=*/false)) return attempts.error();
    }
  }

  absl::StatusOr<FindAndModifyResult> FindAndModify(std::string_view collection, std::string_view filter,
                                                    const DocumentChange& change,
                                                    FindAndModifyOptions options) override {
    v1::FindAndModifyRequest request = FindAndModifyRequestOf(collection, filter, change, options);
    *request.mutable_retry() = RetryOf(options.call);
    TERRANE_ASSIGN_OR_RETURN(v1::FindAndModifyResponse response,
                             AskNewest(&DocumentsStub::Stub::FindAndModify, request, options.call));
    return FindAndModifyResultOf(std::move(response));
  }

  absl::StatusOr<BulkWriteResult> BulkWrite(std::string_view collection,
                                            const std::vector<v1::BulkOperation>& operations,
                                            BulkWriteOptions options) override {
    if (operations.empty()) return InvalidArgument("there are no operations");
    const v1::RetryId retry = options.retry ? *options.retry : session_.Take(static_cast<int64_t>(operations.size()));
    const CallOptions call{.deadline = options.idle_deadline, .cancelled = options.cancelled};
    return RunBulk(collection, operations, options, retry, [&](const v1::BulkWriteRequest& request) {
      return AskNewest(&DocumentsStub::Stub::BulkWrite, request, call);
    });
  }

  absl::Status Administer(const google::protobuf::Message& request, google::protobuf::Message* response,
                          CallOptions options, bool once) override {
    const std::unique_ptr<google::protobuf::Message> with_id(request.New());
    with_id->CopyFrom(request);
    rpc::FillRequestId(with_id.get());
    const auto by_grpc = [&](const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context) {
      return rpc::CallMethod(channel.get(), context, *with_id, response);
    };
    return caller_.Send(nullptr, by_grpc, options, once ? Repeat::kNever : Repeat::kWhenUnavailable);
  }

  absl::Status ReadStream(const google::protobuf::Message& request, google::protobuf::Message* part,
                          const std::function<absl::Status()>& take, CallOptions options) override {
    absl::Status taken;
    const auto by_grpc = [&](const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context) {
      const grpc::Status status =
          rpc::ReadMethod(channel.get(), context, request, part, [&] { return (taken = take()).ok(); });
      return taken.ok() ? status : grpc::Status::OK;
    };
    TERRANE_RETURN_IF_ERROR(caller_.Send(nullptr, by_grpc, options, Repeat::kNever));
    return taken;
  }

 private:
  // A change of collections, which takes effect once however often it is sent.
  template <typename Request, typename Response>
  absl::StatusOr<Response> CallOnce(grpc::Status (CollectionsStub::Stub::*method)(grpc::ClientContext*, const Request&,
                                                                                  Response*),
                                    Request request, const CallOptions& options) {
    if (request.request_id().empty()) request.set_request_id(RandomId());
    return caller_.Call<CollectionsStub>(method, request, options);
  }
  v1::RetryId RetryOf(const CallOptions& options, int64_t statements = 1) {
    return options.retry ? *options.retry : session_.Take(statements);
  }
  // A call that writes documents. If an error does not tell whether the write has happened, its detail has a reason.
  // `*received` is set if an earlier attempt of the call may have reached a proxy.
  template <typename Request, typename Response>
  absl::StatusOr<Response> Write(grpc::Status (DocumentsStub::Stub::*method)(grpc::ClientContext*, const Request&,
                                                                             Response*),
                                 const Request& request, const CallOptions& options, Repeat repeat, bool* received) {
    absl::StatusOr<Response> response = caller_.Call<DocumentsStub>(method, request, options, repeat, received);
    const absl::Status& status = response.status();
    const bool unknown = absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status) || absl::IsCancelled(status);
    if (!unknown || !*received || rpc::ReasonOf(status) != v1::ErrorDetail::UNKNOWN) return response;
    return rpc::WithReason(status, v1::ErrorDetail::OUTCOME_UNKNOWN);
  }
  template <typename Request, typename Response>
  absl::StatusOr<Response> Write(grpc::Status (DocumentsStub::Stub::*method)(grpc::ClientContext*, const Request&,
                                                                             Response*),
                                 const Request& request, const CallOptions& options, Repeat repeat) {
    bool received = false;
    return Write(method, request, options, repeat, &received);
  }

  // Sends a request that older proxies do not know. Those do nothing, so another one is asked.
  template <typename Request, typename Response>
  absl::StatusOr<Response> AskNewest(grpc::Status (DocumentsStub::Stub::*method)(grpc::ClientContext*, const Request&,
                                                                                 Response*),
                                     const Request& request, const CallOptions& options) {
    absl::StatusOr<Response> answer = Write(method, request, options, Repeat::kWhenSilent);
    for (size_t asked = 1; asked < caller_.proxies() && absl::IsUnimplemented(answer.status()); ++asked) {
      caller_.NextProxy(caller_.CurrentProxy());
      answer = Write(method, request, options, Repeat::kWhenSilent);
    }
    return answer;
  }

  // Sends a request in steps. UNIMPLEMENTED is returned only if no step was done.
  template <typename Request, typename Response>
  absl::StatusOr<Response> Steps(grpc::Status (DocumentsStub::Stub::*method)(grpc::ClientContext*, const Request&,
                                                                             Response*),
                                 const Request& request, const ManyOptions& options) {
    return RunSteps<Request, Response>(
        request, options, [&](const Request& step, const CallOptions& call) -> absl::StatusOr<Response> {
          absl::StatusOr<Response> answer = AskNewest(method, step, call);
          if (!IsTooOldForSteps(answer.status()) || step.resume_token().empty()) return answer;
          // Update would begin again with the first document.
          return FailedPrecondition("the proxy is too old to resume a statement; ask a newer one");
        });
  }
  static bool IsTooOldForSteps(const absl::Status& status) { return absl::IsUnimplemented(status); }
  // Options for the same statement as a single call, for older proxies. It keeps the RetryId, because a newer proxy may
  // have received a step.
  template <typename Request>
  static CallOptions AtOnce(const Request& request, const ManyOptions& options) {
    return {.deadline = options.idle_deadline, .retry = request.retry(), .cancelled = options.cancelled};
  }

  // An update or delete of many documents may need all of its time.
  static Repeat RepeatOf(bool multi) { return multi ? Repeat::kWhenUnavailable : Repeat::kWhenSilent; }
  static absl::StatusOr<UpdateResult> ToResult(absl::StatusOr<v1::UpdateResponse> response) {
    TERRANE_RETURN_IF_ERROR(response.status());
    return UpdateResult{response->matched(), response->modified(), std::move(*response->mutable_upserted_id())};
  }

  Caller caller_;
  Session session_;
  TransactionCalls transactions_{&caller_};
};

}  // namespace

absl::StatusOr<v1::ChangeMetadataNodeResponse> Client::ChangeMetadataNode(const v1::ChangeMetadataNodeRequest&,
                                                                          CallOptions) {
  return absl::UnimplementedError("this client has no ChangeMetadataNode");
}

absl::StatusOr<v1::FinishUpgradeResponse> Client::FinishUpgrade(const v1::FinishUpgradeRequest&, CallOptions) {
  return absl::UnimplementedError("this client has no FinishUpgrade");
}

absl::StatusOr<v1::UpgradeLibrariesResponse> Client::UpgradeLibraries(const v1::UpgradeLibrariesRequest&, CallOptions) {
  return absl::UnimplementedError("this client has no UpgradeLibraries");
}

namespace {
class NoCursor final : public Cursor {
 public:
  absl::StatusOr<std::optional<std::string>> Next() override {
    return absl::UnimplementedError("this client has no Aggregate");
  }
};
}  // namespace

std::unique_ptr<Cursor> Client::Aggregate(std::string_view, std::string_view, FindOptions) {
  return std::make_unique<NoCursor>();
}

absl::StatusOr<v1::ExplainResponse> Client::Explain(std::string_view, std::string_view, CallOptions) {
  return absl::UnimplementedError("this client has no Explain");
}
absl::StatusOr<v1::ExplainResponse> Client::ExplainFind(std::string_view, const FindOptions&, CallOptions) {
  return absl::UnimplementedError("this client has no ExplainFind");
}

absl::StatusOr<std::vector<std::string>> Client::Distinct(std::string_view, std::string_view, std::string_view,
                                                          CallOptions) {
  return absl::UnimplementedError("this client has no Distinct");
}

absl::StatusOr<v1::CreateCollectionResponse> Client::CreateUnsharded(v1::CreateUnshardedRequest, CallOptions) {
  return absl::UnimplementedError("this client has no CreateUnsharded");
}

absl::StatusOr<v1::RenameCollectionResponse> Client::RenameCollection(v1::RenameCollectionRequest, CallOptions) {
  return absl::UnimplementedError("this client has no RenameCollection");
}

absl::StatusOr<v1::CreateCollectionResponse> Client::ShardCollection(v1::ShardCollectionRequest, CallOptions) {
  return absl::UnimplementedError("this client has no ShardCollection");
}

absl::StatusOr<v1::CreateIndexResponse> Client::CreateIndex(v1::CreateIndexRequest, CallOptions) {
  return absl::UnimplementedError("this client has no CreateIndex");
}

absl::Status Client::DropIndex(v1::DropIndexRequest, CallOptions) {
  return absl::UnimplementedError("this client has no DropIndex");
}

absl::StatusOr<v1::ListIndexesResponse> Client::ListIndexes(std::string_view, CallOptions) {
  return absl::UnimplementedError("this client has no ListIndexes");
}

absl::StatusOr<v1::ListSettingsResponse> Client::ListSettings(CallOptions) {
  return absl::UnimplementedError("this client has no ListSettings");
}

absl::Status Client::SetSetting(const std::string&, const std::string&, CallOptions) {
  return absl::UnimplementedError("this client has no SetSetting");
}

absl::StatusOr<UpdateResult> Client::UpdateMany(std::string_view, std::string_view, std::string_view, ManyOptions) {
  return absl::UnimplementedError("this client has no UpdateMany");
}
absl::StatusOr<int64_t> Client::DeleteMany(std::string_view, std::string_view, ManyOptions) {
  return absl::UnimplementedError("this client has no DeleteMany");
}

absl::StatusOr<FindAndModifyResult> Client::FindAndModify(std::string_view, std::string_view, const DocumentChange&,
                                                          FindAndModifyOptions) {
  return absl::UnimplementedError("this client has no FindAndModify");
}
absl::StatusOr<BulkWriteResult> Client::BulkWrite(std::string_view, const std::vector<v1::BulkOperation>&,
                                                  BulkWriteOptions) {
  return absl::UnimplementedError("this client has no BulkWrite");
}

absl::Status Client::RunTransaction(const std::function<absl::Status(Transaction&)>&, TransactionOptions) {
  return absl::UnimplementedError("this client has no RunTransaction");
}
absl::StatusOr<std::unique_ptr<Transaction>> Client::BeginTransaction(CallOptions) {
  return absl::UnimplementedError("this client has no BeginTransaction");
}
absl::StatusOr<v1::ApplyResponse> Client::Apply(const std::vector<v1::ApplyOperation>&, CallOptions) {
  return absl::UnimplementedError("this client has no Apply");
}

absl::Status Client::Administer(const google::protobuf::Message&, google::protobuf::Message*, CallOptions, bool) {
  return absl::UnimplementedError("this client has no Administer");
}
absl::Status Client::ReadStream(const google::protobuf::Message&, google::protobuf::Message*,
                                const std::function<absl::Status()>&, CallOptions) {
  return absl::UnimplementedError("this client has no ReadStream");
}

absl::StatusOr<std::unique_ptr<Client>> Client::Connect(Options options) {
  std::vector<std::string> proxies;
  for (const std::string& list : options.proxies) {
    TERRANE_ASSIGN_OR_RETURN(const std::vector<std::string> endpoints, ParseEndpoints(list));
    proxies.insert(proxies.end(), endpoints.begin(), endpoints.end());
  }
  if (proxies.empty()) return InvalidArgument("no proxy is given; expected host:port");
  options.proxies = std::move(proxies);
  TERRANE_RETURN_IF_ERROR(rpc::ReadTls(TlsOf(options)).status());
  if (options.deadline <= std::chrono::milliseconds(0)) return InvalidArgument("the deadline must be positive");
  if (options.user.empty() != options.password.empty())
    return InvalidArgument("a login needs both a user and a password");
  return std::make_unique<GrpcClient>(options);
}

}  // namespace terrane::client
