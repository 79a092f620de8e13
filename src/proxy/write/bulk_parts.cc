#include "proxy/write/bulk_parts.h"

#include <utility>

#include "common/status.h"
#include "proxy/write/new_document.h"

namespace terrane::proxy {
namespace {

using Operation = v1::ShardBulkRequest::Operation;

Operation::Kind OperationKind(v1::ShardModifyRequest::Kind kind) {
  return kind == v1::ShardModifyRequest::DELETE    ? Operation::DELETE
         : kind == v1::ShardModifyRequest::REPLACE ? Operation::REPLACE
                                                   : Operation::UPDATE;
}

absl::Status PrepareInsert(const OpenCollection& collection, const v1::BulkWriteRequest& request,
                           const std::string& document, const v1::RetryId& retry, BulkPart* part) {
  TERRANE_ASSIGN_OR_RETURN(NewDocument made, MakeNewDocument(collection, request.format(), document, retry));
  part->inserted_id = IdOf(made.document);
  part->operation.set_kind(Operation::INSERT);
  part->operation.mutable_key()->set_shard_key(std::move(made.shard_key));
  part->operation.mutable_key()->set_id(std::move(made.id));
  part->operation.set_update(std::move(made.document));
  return absl::OkStatus();
}

absl::StatusOr<Modification> PlanOperation(const OpenCollection& collection, v1::DocumentFormat format,
                                           const v1::BulkOperation& operation, int64_t now_ms) {
  switch (operation.operation_case()) {
    case v1::BulkOperation::kUpdate:
      return PlanModification(collection, v1::ShardModifyRequest::UPDATE, format, operation.update().filter(),
                              operation.update().update(), operation.update().multi(), operation.update().upsert(),
                              now_ms);
    case v1::BulkOperation::kReplace:
      return PlanModification(collection, v1::ShardModifyRequest::REPLACE, format, operation.replace().filter(),
                              operation.replace().replacement(), false, operation.replace().upsert(), now_ms);
    case v1::BulkOperation::kRemove:
      return PlanModification(collection, v1::ShardModifyRequest::DELETE, format, operation.remove().filter(), "",
                              operation.remove().multi(), false, now_ms);
    case v1::BulkOperation::kInsert:
    case v1::BulkOperation::OPERATION_NOT_SET:
      break;
  }
  return InvalidArgument("the operation is empty or unknown; expected insert, update, replace or remove");
}

absl::Status Prepare(const OpenCollection& collection, const v1::BulkWriteRequest& request, const v1::RetryId& retry,
                     int64_t now_ms, BulkPart* part) {
  const v1::BulkOperation& operation = request.operations(part->index);
  part->operation.set_statement(retry.statement());
  if (operation.has_insert()) return PrepareInsert(collection, request, operation.insert(), retry, part);
  TERRANE_ASSIGN_OR_RETURN(Modification m, PlanOperation(collection, request.format(), operation, now_ms));
  if (!m.plan.full_key()) {
    m.retry = retry;
    m.search = operation.search();
    m.durable = request.durable();
    part->statement = std::move(m);
    return absl::OkStatus();
  }
  part->operation.set_kind(OperationKind(m.kind));
  part->operation.mutable_key()->set_shard_key(*std::move(m.plan.shard_key));
  part->operation.mutable_key()->set_id(*std::move(m.plan.id));
  // An upsert builds its document from the filter.
  part->operation.set_filter(std::move(m.upsert ? m.filter : m.plan.filter));
  part->operation.set_update(std::move(m.update));
  part->operation.set_upsert(m.upsert);
  part->operation.set_now_ms(m.plan.now_ms);
  return absl::OkStatus();
}

}  // namespace

BulkPart PrepareBulkPart(const OpenCollection& collection, const v1::BulkWriteRequest& request, int index,
                         const v1::RetryId& first, int64_t now_ms) {
  v1::RetryId retry = first;
  retry.set_statement(first.statement() + index);
  BulkPart part;
  part.index = index;
  part.bad = Prepare(collection, request, retry, now_ms, &part);
  return part;
}

}  // namespace terrane::proxy
