#include "proxy/mongo/protocol/errors.h"

#include <string>

#include "absl/strings/cord.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "common/base/error_kind.h"
#include "document/extended_json.h"
#include "document/utf8.h"
#include "net/rpc/status.h"
#include "proxy/mongo/protocol/mistake_codes.h"

namespace terrane::mongo {
namespace {

constexpr const char* kCodePayload = "terrane/mongo-code";
constexpr const char* kFieldsPayload = "terrane/mongo-fields";
constexpr size_t kLongestMessage = 2000;

std::string NameOf(Code code) {
  const ErrorRow* const row = RowOf(code);
  return row != nullptr && !row->name.empty() ? std::string(row->name) : StrCat("Location", static_cast<int32_t>(code));
}

Repeat RepeatOf(Code code) {
  const ErrorRow* const row = RowOf(code);
  return row != nullptr ? row->repeat : Repeat::kNothing;
}

// Meteor searches error 66 for the words up to the second _id.
constexpr std::string_view kWordsOfChangedId =
    ": the (immutable) field '_id' was found to have been altered to _id of another value";

// Drivers refuse an answer with a string that is not UTF-8.
std::string Presentable(std::string_view message) {
  return EscapeBrokenUtf8(std::string(document::Utf8Prefix(message, kLongestMessage)));
}

// Applications search this text, so it is MongoDB's to the letter.
void AppendDuplicate(const v1::ErrorDetail::Duplicate& duplicate, std::string_view collection, Builder* out) {
  std::string values;
  for (const Field& field : Fields(duplicate.values())) {
    StrAppend(&values, values.empty() ? "" : ", ", field.name, ": ",
              field.value.type() == Type::kObjectId
                  ? StrCat("ObjectId('", absl::BytesToHexString(ToAbsl(field.value.AsObjectId())), "')")
                  : document::ToRelaxedJson(field.value));
  }
  out->Append("errmsg", Presentable(StrCat("E11000 duplicate key error collection: ", collection,
                                           " index: ", duplicate.index(), " dup key: { ", values, " }")));
  if (!duplicate.key().empty()) out->AppendDocument("keyPattern", duplicate.key());
  if (!duplicate.values().empty()) out->AppendDocument("keyValue", duplicate.values());
}

}  // namespace

absl::Status WithCode(absl::Status status, Code code) {
  status.SetPayload(kCodePayload, absl::Cord(StrCat(static_cast<int32_t>(code))));
  return status;
}

absl::Status WithCodeOfMistake(absl::Status error) {
  if (!absl::IsInvalidArgument(error) || error.GetPayload(kCodePayload)) return error;
  const std::optional<Mistake> mistake = MistakeOf(error);
  const std::optional<Code> code = mistake ? CodeOfMistake(*mistake) : std::nullopt;
  if (!code) return error;
  return WithCode(std::move(error), *code);
}

absl::Status WithFields(absl::Status error, const Builder& fields) {
  error.SetPayload(kFieldsPayload, absl::Cord(fields.Finish()));
  return error;
}

Code CodeOf(const absl::Status& error) {
  int32_t given = 0;
  const auto payload = error.GetPayload(kCodePayload);
  if (payload && absl::SimpleAtoi(std::string(*payload), &given)) return static_cast<Code>(given);
  if (error.ok()) return Code::kOperationFailed;
  const ErrorRow* row = absl::IsInvalidArgument(error) ? RowOf(ErrorKindOf(error)) : nullptr;
  if (row == nullptr) row = RowOf(rpc::ReasonOf(error));
  if (row == nullptr) row = RowOf(error.code());
  return row != nullptr ? row->code : Code::kOperationFailed;
}

bool IsRetryable(Code code) {
  return RepeatOf(code) == Repeat::kCommand;
}

std::string_view LabelOf(const absl::Status& error, Work work) {
  constexpr std::string_view kWholeTransaction = "TransientTransactionError";
  const Repeat repeat = RepeatOf(CodeOf(error));
  if (repeat == Repeat::kNotTheStream) return "NonResumableChangeStreamError";
  // After a forgotten outcome, the driver might run a committed transaction again.
  if (work == Work::kOther || rpc::ReasonOf(error) == v1::ErrorDetail::OUTCOME_FORGOTTEN) return "";
  if (repeat == Repeat::kCommand)
    return work == Work::kStatementOfTransaction ? kWholeTransaction : "RetryableWriteError";
  return repeat == Repeat::kTransaction && work != Work::kRetryableWrite ? kWholeTransaction : "";
}

bool IsMissingCollection(const absl::Status& status) {
  return absl::IsNotFound(status) && rpc::ReasonOf(status) == v1::ErrorDetail::NO_SUCH_COLLECTION;
}

void AppendError(const absl::Status& error, std::string_view collection, std::string_view inserted, Builder* out) {
  const Code code = CodeOf(error);
  out->Append("code", static_cast<int32_t>(code)).Append("codeName", NameOf(code));
  if (code == Code::kWriteConcernFailed) out->Append("errInfo", Object("wtimeout", true));
  const std::string fields(error.GetPayload(kFieldsPayload).value_or(absl::Cord()));
  for (const Field& field : Fields(fields)) out->AppendElement(field.element);
  std::optional<v1::ErrorDetail> detail = rpc::DetailOf(error);
  if (detail && code == Code::kDocumentValidationFailure) {
    if (detail->broken_rules().empty())
      detail->set_broken_rules(Object("reason", Presentable(MessageOf(error))).Finish());
    out->Append("errInfo", Object("failingDocumentId", FirstField(detail->invalid_id()).value)
                               .AppendDocument("details", detail->broken_rules()));
  }
  if (!detail || detail->reason() != v1::ErrorDetail::DUPLICATE_KEY) {
    out->Append("errmsg", Presentable(StrCat(MessageOf(error),
                                             ErrorKindOf(error) == ErrorKind::kChangedId ? kWordsOfChangedId : "")));
    return;
  }
  if (!detail->has_duplicate()) {
    v1::ErrorDetail::Duplicate* duplicate = detail->mutable_duplicate();
    duplicate->set_index("_id_");
    duplicate->set_key(Object("_id", 1).Finish());
    if (const auto id = FindDirect(inserted, "_id")) duplicate->set_values(Object("_id", *id).Finish());
  }
  AppendDuplicate(detail->duplicate(), collection, out);
}

}  // namespace terrane::mongo
