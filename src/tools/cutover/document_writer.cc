#include "tools/cutover/document_writer.h"

#include "common/base/status.h"
#include "document/collation.h"
#include "net/rpc/status.h"
#include "tools/cutover/side_by_side.h"

namespace terrane::cutover {
namespace {

using WritePart = std::vector<DocumentWrite*>;

constexpr size_t kWritesInAPart = 1000, kBytesInAPart = 4 << 20, kPartsAtATime = 4;

// `outcome` is a v1::WriteError or a v1::BulkResult.
template <typename Outcome>
absl::Status RecordOutcome(const Outcome& outcome, DocumentWrite* write) {
  if (outcome.code() == 0) return absl::OkStatus();
  absl::Status status =
      rpc::WithDetail(absl::Status(static_cast<absl::StatusCode>(outcome.code()), outcome.message()), outcome.detail());
  if (!absl::IsAlreadyExists(status) && !absl::IsInvalidArgument(status)) return status;
  write->changed = false;
  write->refusal = std::move(status);
  return absl::OkStatus();
}

absl::Status InsertPart(client::Client& terrane, const std::string& collection, WriteManner manner,
                        const WritePart& part) {
  std::vector<std::string> documents;
  for (const DocumentWrite* write : part) documents.push_back(write->document);
  TERRANE_ASSIGN_OR_RETURN(const client::InsertResult result, terrane.Insert(collection, documents,
                                                                             {.without_retry_records = true,
                                                                              .without_ids = true,
                                                                              .writer = manner.writer,
                                                                              .allow_missing_key = manner.unchecked,
                                                                              .bypass_validator = manner.unchecked}));
  for (DocumentWrite* write : part) write->changed = true;
  for (const v1::WriteError& error : result.errors)
    TERRANE_RETURN_IF_ERROR(RecordOutcome(error, part.at(error.index())));
  return absl::OkStatus();
}

absl::Status ChangePart(client::Client& terrane, const std::string& collection, WriteManner manner,
                        const WritePart& part) {
  std::vector<v1::BulkOperation> operations;
  for (const DocumentWrite* write : part) {
    document::Builder filter = FilterOf(*write);
    if (manner.exact_keys) filter.Append(document::kCollationOperator, document::Collation().Spec());
    v1::BulkOperation& operation = operations.emplace_back();
    if (write->kind == DocumentWrite::Kind::kDelete) {
      operation.mutable_remove()->set_filter(filter.Finish());
    } else {
      operation.mutable_replace()->set_filter(filter.Finish());
      operation.mutable_replace()->set_replacement(write->document);
      operation.mutable_replace()->set_upsert(true);
    }
  }
  TERRANE_ASSIGN_OR_RETURN(
      const client::BulkWriteResult all,
      terrane.BulkWrite(collection, operations,
                        {.unordered = true, .writer = manner.writer, .bypass_validator = manner.unchecked}));
  for (const v1::BulkResult& result : all.results) {
    DocumentWrite* const write = part.at(result.index());
    write->changed = result.modified() + result.deleted() > 0 || !result.upserted_id().empty();
    TERRANE_RETURN_IF_ERROR(RecordOutcome(result, write));
  }
  return absl::OkStatus();
}

std::vector<WritePart> PartsOfWrites(std::vector<DocumentWrite>* writes) {
  std::vector<WritePart> parts;
  for (const bool inserts : {true, false}) {
    size_t bytes = kBytesInAPart;
    for (DocumentWrite& write : *writes) {
      if ((write.kind == DocumentWrite::Kind::kInsert) != inserts) continue;
      if (bytes >= kBytesInAPart || parts.back().size() == kWritesInAPart ||
          bytes + write.document.size() > kBytesInAPart) {
        parts.emplace_back();
        bytes = 0;
      }
      parts.back().push_back(&write);
      bytes += write.document.size();
    }
  }
  return parts;
}

}  // namespace

document::Builder FilterOf(const DocumentWrite& write) {
  using document::Builder;
  Builder filter = Builder().Append("_id", Builder().Append("$eq", write.id));
  for (const document::Field& field : document::Fields(write.key))
    filter.Append(field.name, Builder().Append("$eq", field.value));
  return filter;
}

absl::Status WriteDocuments(client::Client& terrane, const std::string& collection, WriteManner manner,
                            std::vector<DocumentWrite>* writes) {
  const std::vector<WritePart> parts = PartsOfWrites(writes);
  absl::Status status = SideBySide(parts.size(), manner.in_order ? 1 : kPartsAtATime, [&](size_t i) {
    const bool inserts = parts[i][0]->kind == DocumentWrite::Kind::kInsert;
    return (inserts ? InsertPart : ChangePart)(terrane, collection, manner, parts[i]);
  });
  if (manner.writer != 0 && rpc::ReasonOf(status) == v1::ErrorDetail::WRITES_CLOSED)
    return Aborted(collection,
                   " refuses this tool's writes: another tool has taken over, or an operator has opened it");
  return status;
}

}  // namespace terrane::cutover
