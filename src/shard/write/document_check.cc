#include "shard/write/document_check.h"

#include "common/runtime/logging.h"
#include "document/builder.h"
#include "document/work_meter.h"
#include "net/rpc/status.h"
#include "shard/transaction/transaction_statement.h"

namespace terrane::shard {

DocumentCheck DocumentCheck::Of(const Core& core, const CallState& call, const v1::Route& route) {
  DocumentCheck check{core.applier->IndexesOf(CopyId(route.copy_id())), route.skips_validator(), core.clock};
  if (call.statement != nullptr && !check.skips_validator)
    call.statement->NoteValidation(check.schema == nullptr ? 0 : check.schema->schema_revision);
  return check;
}

absl::Status DocumentCheck::Check(std::string_view document, std::optional<std::string_view> old) const {
  // A compound index repeats its other fields for each element of an array.
  TERRANE_RETURN_IF_ERROR(document::Metered([&] { return CheckIndexable(schema.get(), document, old); }));
  if (schema == nullptr || skips_validator || old == document) return absl::OkStatus();
  if (schema->validator == nullptr)
    return schema->options.validation_action() == v1::CollectionOptions::WARN ? absl::OkStatus()
                                                                              : schema->validator_problem;
  const int64_t now_ms = clock->Wall().count();
  TERRANE_ASSIGN_OR_RETURN(const bool is_valid, schema->validator->Accepts(document, now_ms));
  if (is_valid) return absl::OkStatus();
  if (old && schema->options.validation_level() == v1::CollectionOptions::MODERATE) {
    TERRANE_ASSIGN_OR_RETURN(const bool was_valid, schema->validator->Accepts(*old, now_ms));
    if (!was_valid) return absl::OkStatus();
  }
  TERRANE_ASSIGN_OR_RETURN(const document::BrokenRules why, schema->validator->WhyNot(document, now_ms));
  if (schema->options.validation_action() == v1::CollectionOptions::WARN) {
    LogWarn("shard", "a document does not match the validator",
            {{"collection", schema->collection}, {"why", why.text}});
    return absl::OkStatus();
  }
  constexpr size_t kLongestId = 1024;
  v1::ErrorDetail detail;
  detail.set_reason(v1::ErrorDetail::INVALID_DOCUMENT);
  if (const auto id = document::FindDirect(document, "_id"); id && id->bytes().size() <= kLongestId)
    detail.set_invalid_id(document::Builder().Append("_id", *id).Finish());
  detail.set_broken_rules(why.details);
  // Applications search for MongoDB's words.
  return rpc::WithDetail(InvalidArgument("Document failed validation: ", why.text), detail);
}

}  // namespace terrane::shard
