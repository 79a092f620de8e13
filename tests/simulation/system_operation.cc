#include "simulation/system_operation.h"

#include <memory>

#include "net/rpc/status.h"
#include "simulation/system_documents.h"
#include "terrane/v1/documents.pb.h"

namespace terrane::simulation {
namespace {

template <typename Request, typename Fill>
std::pair<uint16_t, Message> Make(const Operation& operation, Fill fill) {
  auto request = std::make_shared<Request>();
  request->set_collection(kCollection);
  if constexpr (requires { request->mutable_retry(); }) *request->mutable_retry() = operation.retry;
  if constexpr (requires { request->set_filter(""); }) request->set_filter(FilterOf(NameOf(operation.key)));
  fill(*request);
  return {frames::kMethodOf<Request>, std::move(request)};
}

}  // namespace

std::pair<uint16_t, Message> RequestOf(const Operation& operation) {
  const auto whole = [&] { return RegisterOf(NameOf(operation.key), operation.value); };
  switch (operation.kind) {
    case Operation::Kind::kRead:
    case Operation::Kind::kScan:
    case Operation::Kind::kFind:
      break;
    case Operation::Kind::kAppend:
      return Make<v1::UpdateRequest>(operation, [&](v1::UpdateRequest& request) {
        request.set_update(AppendOf(operation.value));
        request.set_upsert(true);
      });
    case Operation::Kind::kInsert:
      return Make<v1::InsertRequest>(operation, [&](v1::InsertRequest& request) { request.add_documents(whole()); });
    case Operation::Kind::kSet:
      return Make<v1::UpdateRequest>(
          operation, [&](v1::UpdateRequest& request) { request.set_update(SetVersionOf(operation.value)); });
    case Operation::Kind::kReplace:
      return Make<v1::ReplaceRequest>(operation,
                                      [&](v1::ReplaceRequest& request) { request.set_replacement(whole()); });
    case Operation::Kind::kDelete:
      return Make<v1::DeleteRequest>(operation, [](v1::DeleteRequest&) {});
  }
  return Make<v1::FindOneRequest>(operation, [](v1::FindOneRequest&) {});
}

absl::StatusOr<OperationAnswer> AnswerOf(const google::protobuf::MessageLite& response) {
  OperationAnswer answer;
  if (const auto* found = dynamic_cast<const v1::FindOneResponse*>(&response)) {
    if (found->found()) answer.document = found->document();
  } else if (const auto* updated = dynamic_cast<const v1::UpdateResponse*>(&response)) {
    answer.changed = updated->matched() + (updated->upserted_id().empty() ? 0 : 1);
  } else if (const auto* deleted = dynamic_cast<const v1::DeleteResponse*>(&response)) {
    answer.changed = deleted->deleted();
  } else {
    const auto& inserted = dynamic_cast<const v1::InsertResponse&>(response);
    if (inserted.errors_size() > 0) {
      const v1::WriteError& error = inserted.errors(0);
      return rpc::WithDetail(absl::Status(static_cast<absl::StatusCode>(error.code()), error.message()),
                             error.detail());
    }
    answer.changed = inserted.inserted();
  }
  return answer;
}

}  // namespace terrane::simulation
