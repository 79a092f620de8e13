#include "proxy/console/api.h"

#include <google/protobuf/util/json_util.h>

#include <algorithm>
#include <future>
#include <memory>

#include "cluster/access/rights.h"
#include "cluster/routing/range_proto.h"
#include "common/base/status.h"
#include "document/extended_json.h"
#include "document/shard_key_text.h"
#include "net/rpc/any_method.h"
#include "proxy/console/first_documents.h"
#include "terrane/v1/access.pb.h"
#include "terrane/v1/cluster.pb.h"
#include "terrane/v1/diagnostics.pb.h"
#include "terrane/v1/jobs.pb.h"
#include "terrane/v1/nodes.pb.h"
#include "terrane/v1/placement.pb.h"
#include "terrane/v1/workload.pb.h"

namespace terrane::console {
namespace {

using google::protobuf::Message;

constexpr std::chrono::seconds kTimeForCall(10);

template <typename... Requests>
std::unique_ptr<Message> NewOneOf(std::string_view name) {
  for (const Message* request : std::initializer_list<const Message*>{&Requests::default_instance()...}) {
    if (access::RuleFor(request->GetDescriptor()).name == name) return std::unique_ptr<Message>(request->New());
  }
  return nullptr;
}

// Null: the page has no such call.
std::unique_ptr<Message> NewRequest(std::string_view name) {
  return NewOneOf<v1::StartLoginRequest, v1::FinishLoginRequest, v1::WhoAmIRequest, v1::StatusRequest,
                  v1::SurveyReplicasRequest, v1::ListCollectionsRequest, v1::ListChunksRequest,
                  v1::ListMigrationsRequest, v1::ShowMigrationRequest, v1::MoveChunkRequest, v1::AbortMigrationRequest,
                  v1::ListOperationsRequest, v1::CancelOperationRequest, v1::FindRequest, v1::ExplainRequest,
                  v1::GetLoadRequest, v1::ListQueriesRequest, v1::GetPlanRequest, v1::ExplainChunkRequest,
                  v1::ListHistoryRequest, v1::ListJobsRequest, v1::SteerJobRequest, v1::PauseMigrationRequest,
                  v1::DecideMigrationRequest, v1::DrainShardsRequest, v1::SteerReshardingRequest, v1::DropIndexRequest,
                  v1::ListNodeHistoryRequest>(name);
}

absl::Status PassGuard(access::Guard& guard, const frames::Arrival& arrival, frames::Call* call) {
  if (!guard.Ready(arrival)) {
    const auto ready = std::make_shared<std::promise<absl::Status>>();
    guard.AwaitReady(*call, [ready](const absl::Status& status) { ready->set_value(status); });
    TERRANE_RETURN_IF_ERROR(ready->get_future().get());
  }
  return guard.Enter(arrival, call);
}

// The page cannot read BSON or encoded keys, so it gets text in their place. Only the lower bounds of chunks stay, because
// a move names its chunk by that. A move gets the name of its collection in the place of its request id.
void MakeReadable(const routing::ChunkMap& routes, Message* response) {
  const auto to_json = [](std::string* bson) { *bson = bson->empty() ? "" : document::ToRelaxedJson(*bson); };
  if (auto* const list = dynamic_cast<v1::ListCollectionsResponse*>(response)) {
    for (v1::CollectionInfo& info : *list->mutable_collections()) {
      to_json(info.mutable_collection()->mutable_shard_key());
      for (v1::Index& index : *info.mutable_collection()->mutable_indexes()) {
        to_json(index.mutable_key());
        to_json(index.mutable_filter());
      }
    }
  }
  const auto name = [&routes](v1::Migration& move) {
    const auto* const collection = routes.FindCollection(CollectionId(move.collection_id()));
    move.set_request_id(collection == nullptr ? "" : collection->name);
  };
  if (auto* const list = dynamic_cast<v1::ListMigrationsResponse*>(response))
    std::ranges::for_each(*list->mutable_migrations(), name);
  if (auto* const shown = dynamic_cast<v1::ShowMigrationResponse*>(response)) name(*shown->mutable_migration());
  if (auto* const list = dynamic_cast<v1::ListChunksResponse*>(response)) {
    for (v1::ChunkInfo& info : *list->mutable_chunks()) {
      const auto* const collection = routes.FindCollection(info.collection());
      const auto pattern = document::ShardKeyPattern::Parse(collection == nullptr ? "" : collection->shard_key);
      v1::KeyRange& range = *info.mutable_chunk()->mutable_range();
      range.set_max(pattern.ok() ? document::RangeText(*pattern, routing::FromProto(range)) : "");
    }
  }
}

absl::Status Answer(const proxy::Entrance& proxy, const frames::Call& call, const frames::Origin& origin,
                    const Message& request, Message* response) {
  const auto* const explain = dynamic_cast<const v1::ExplainRequest*>(&request);
  if (explain == nullptr) return proxy.admin->Run(call, origin.address, request, response);
  const auto explained = std::make_shared<std::promise<absl::Status>>();
  proxy.documents->Explain(call, explain, static_cast<v1::ExplainResponse*>(response),
                           [explained](const absl::Status& status) { explained->set_value(status); });
  return explained->get_future().get();
}

absl::StatusOr<std::string> Run(const proxy::Entrance& proxy, const frames::Arrival& arrival, Message& request,
                                frames::Call* call) {
  TERRANE_RETURN_IF_ERROR(PassGuard(*proxy.guard, arrival, call));
  if (const auto* const find = dynamic_cast<const v1::FindRequest*>(&request))
    return FirstDocuments(*proxy.documents, *call, *find);
  const std::unique_ptr<Message> response(google::protobuf::MessageFactory::generated_factory()
                                              ->GetPrototype(rpc::MethodTaking(request)->output_type())
                                              ->New());
  TERRANE_RETURN_IF_ERROR(Answer(proxy, *call, *arrival.origin, request, response.get()));
  MakeReadable(*proxy.routes->Get(), response.get());
  google::protobuf::util::JsonPrintOptions options;
  options.always_print_primitive_fields = true;
  std::string json;
  if (!google::protobuf::util::MessageToJsonString(*response, &json, options).ok())
    return Internal("cannot write the answer as JSON");
  return json;
}

}  // namespace

absl::StatusOr<std::string> CallApi(const proxy::Entrance& proxy, std::string_view name, const std::string& json,
                                    frames::Origin* origin) {
  const std::unique_ptr<Message> request = NewRequest(name);
  if (request == nullptr) return NotFound("the console has no call ", name);
  // The parser's message would quote the input, which may hold a proof of a login.
  if (!google::protobuf::util::JsonStringToMessage(json, request.get()).ok())
    return InvalidArgument("the body is not the JSON of a ", request->GetTypeName());
  rpc::FillRequestId(request.get());
  frames::Call call(Clock::System()->Now() + kTimeForCall);
  absl::StatusOr<std::string> answer = Run(proxy, {.origin = origin, .request = request.get()}, *request, &call);
  TERRANE_RETURN_IF_ERROR(call.End(answer.status()));
  return answer;
}

}  // namespace terrane::console
