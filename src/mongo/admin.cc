#include "mongo/admin.h"

#include <grpcpp/impl/client_unary_call.h>
#include <grpcpp/impl/codegen/proto_utils.h>
#include <grpcpp/impl/rpc_method.h>

#include <string>

#include "rpc/leader_client.h"

namespace terrane::mongo {
namespace {

using google::protobuf::Message;

// Such as "/terrane.v1.Cluster/MoveChunk".
std::string MethodFor(const Message& request) {
  const google::protobuf::FileDescriptor& file = *request.GetDescriptor()->file();
  for (int s = 0; s < file.service_count(); ++s) {
    const google::protobuf::ServiceDescriptor& service = *file.service(s);
    for (int m = 0; m < service.method_count(); ++m) {
      if (service.method(m)->input_type() == request.GetDescriptor())
        return StrCat("/", service.full_name(), "/", service.method(m)->name());
    }
  }
  return "";
}

}  // namespace

Task CallAdmin(Command& command, Message& request, Message* response) {
  if (const auto* id = request.GetDescriptor()->FindFieldByName("request_id")) {
    request.GetReflection()->SetString(&request, id, NewUniqueBytes());
  }
  // A split reads its whole chunk, and a second one would split a half.
  const bool splits = request.GetDescriptor() == v1::SplitChunkRequest::descriptor();
  const MonotonicTime deadline = command.DeadlineOr(std::chrono::seconds(splits ? 3600 : 30));
  const std::string path = MethodFor(request);
  const auto attempt = [&](const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context) {
    context->AddMetadata(proxy::kPassedOnKey, "1");
    const grpc::internal::RpcMethod method(path.c_str(), grpc::internal::RpcMethod::NORMAL_RPC);
    return grpc::internal::BlockingUnaryCall(channel.get(), method, context, request, response);
  };
  const std::function<absl::Status()> call = [&] {
    return command.shared.proxy.metadata->Call(deadline, attempt, std::chrono::seconds(splits ? 3600 : 7), !splits);
  };
  co_return co_await command.OnWorker(call);
}

Task RefreshRoutes(Command& command) {
  const proxy::Entrance& proxy = command.shared.proxy;
  co_return co_await UntilDone([&](frames::Done done) {
    proxy.refresher->Refresh(command.DeadlineOr(proxy.default_deadline), std::move(done));
  });
}

Task ChangeCollections(Command& command, Message& request, Message* response) {
  TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, request, response));
  // The change is made. If the refresh fails, the routes arrive later.
  const absl::Status refreshed = co_await RefreshRoutes(command);
  refreshed.IgnoreError();
  co_return absl::OkStatus();
}

absl::Status CheckNewName(std::string_view name) {
  if (!name.starts_with("config.")) return CheckNamespace(name);
  return Error(Code::kInvalidNamespace, "the database config shows the cluster, and cannot be changed");
}

Task CreateUnsharded(Command& command) {
  TERRANE_CO_RETURN_IF_ERROR(CheckNewName(command.collection));
  v1::CreateUnshardedRequest request;
  v1::CreateCollectionResponse response;
  request.set_name(command.collection);
  const absl::Status status = co_await CallAdmin(command, request, &response);
  co_return absl::IsInvalidArgument(status) ? WithCode(status, Code::kInvalidNamespace) : status;
}

Task Open(Command& command, IfMissing if_missing, std::shared_ptr<const proxy::OpenCollection>* collection) {
  constexpr int kMostCreations = 10;
  const proxy::Entrance& proxy = command.shared.proxy;
  for (int creations = 0;; ++creations) {
    absl::Status status = co_await UntilDone([&](frames::Done done) {
      proxy.catalog->Open(command.collection, command.DeadlineOr(proxy.default_deadline),
                          [&, done = std::move(done)](auto opened) {
                            *collection = opened.value_or(nullptr);
                            // A statement that creates its collection has not read that it is missing.
                            const bool reads = command.transaction != nullptr && if_missing == IfMissing::kFail;
                            done(reads ? command.transaction->NoteOpened(command.collection, opened) : opened.status());
                          });
    });
    if (if_missing == IfMissing::kFail || !IsMissingCollection(status) || creations == kMostCreations) co_return status;
    status = co_await CreateUnsharded(command);
    // Another client may create or drop the collection at the same time.
    if (!status.ok() && !absl::IsAlreadyExists(status) && !absl::IsAborted(status)) co_return status;
  }
}

bool WasReplaced(Command& command, const absl::Status& error) {
  return IsMissingCollection(error) &&
         command.shared.proxy.routes->Get()->FindCollection(command.collection) != nullptr &&
         Clock::System()->Now() < command.began + command.shared.proxy.default_deadline;
}

bool HasGone(const Command& command, const proxy::OpenCollection& collection, const absl::Status& error) {
  return IsMissingCollection(error) ||
         (absl::IsUnavailable(error) && command.shared.proxy.routes->Get()->IsReplaced(collection.id));
}

}  // namespace terrane::mongo
