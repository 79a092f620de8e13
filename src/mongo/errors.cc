#include "mongo/errors.h"

#include <algorithm>
#include <string>

#include "absl/strings/cord.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "common/error_kind.h"
#include "document/extended_json.h"
#include "document/utf8.h"
#include "rpc/status.h"

namespace terrane::mongo {
namespace {

constexpr const char* kCodePayload = "terrane/mongo-code";
constexpr size_t kLongestMessage = 2000;

constexpr std::pair<int32_t, std::string_view> kCodeNames[] = {{1, "InternalError"},
                                                               {2, "BadValue"},
                                                               {5, "GraphContainsCycle"},
                                                               {6, "HostUnreachable"},
                                                               {9, "FailedToParse"},
                                                               {11, "UserNotFound"},
                                                               {13, "Unauthorized"},
                                                               {14, "TypeMismatch"},
                                                               {16, "InvalidLength"},
                                                               {18, "AuthenticationFailed"},
                                                               {20, "IllegalOperation"},
                                                               {22, "InvalidBSON"},
                                                               {26, "NamespaceNotFound"},
                                                               {27, "IndexNotFound"},
                                                               {28, "PathNotViable"},
                                                               {31, "RoleNotFound"},
                                                               {40, "ConflictingUpdateOperators"},
                                                               {43, "CursorNotFound"},
                                                               {47, "NoMatchingDocument"},
                                                               {48, "NamespaceExists"},
                                                               {49, "InvalidRoleModification"},
                                                               {50, "MaxTimeMSExpired"},
                                                               {52, "DollarPrefixedFieldName"},
                                                               {53, "InvalidIdField"},
                                                               {54, "NotSingleValueField"},
                                                               {56, "EmptyFieldName"},
                                                               {59, "CommandNotFound"},
                                                               {61, "ShardKeyNotFound"},
                                                               {64, "WriteConcernFailed"},
                                                               {66, "ImmutableField"},
                                                               {67, "CannotCreateIndex"},
                                                               {70, "ShardNotFound"},
                                                               {72, "InvalidOptions"},
                                                               {73, "InvalidNamespace"},
                                                               {76, "NoReplicationEnabled"},
                                                               {79, "UnknownReplWriteConcern"},
                                                               {85, "IndexOptionsConflict"},
                                                               {86, "IndexKeySpecsConflict"},
                                                               {91, "ShutdownInProgress"},
                                                               {96, "OperationFailed"},
                                                               {100, "UnsatisfiableWriteConcern"},
                                                               {112, "WriteConflict"},
                                                               {115, "CommandNotSupported"},
                                                               {117, "ConflictingOperationInProgress"},
                                                               {118, "NamespaceNotSharded"},
                                                               {121, "DocumentValidationFailure"},
                                                               {136, "CappedPositionLost"},
                                                               {143, "CursorInUse"},
                                                               {146, "ExceededMemoryLimit"},
                                                               {166, "CommandNotSupportedOnView"},
                                                               {167, "OptionNotSupportedOnView"},
                                                               {168, "InvalidPipelineOperator"},
                                                               {171, "CannotIndexParallelArrays"},
                                                               {175, "QueryPlanKilled"},
                                                               {186, "ClientMetadataCannotBeMutated"},
                                                               {197, "InvalidIndexSpecificationOption"},
                                                               {224, "QueryFeatureNotAllowed"},
                                                               {225, "TransactionTooOld"},
                                                               {237, "CursorKilled"},
                                                               {238, "NotImplemented"},
                                                               {239, "SnapshotTooOld"},
                                                               {241, "ConversionFailure"},
                                                               {246, "SnapshotUnavailable"},
                                                               {251, "NoSuchTransaction"},
                                                               {256, "TransactionCommitted"},
                                                               {257, "TransactionTooLarge"},
                                                               {260, "InvalidResumeToken"},
                                                               {263, "OperationNotSupportedInTransaction"},
                                                               {276, "IndexBuildAborted"},
                                                               {280, "ChangeStreamFatalError"},
                                                               {286, "ChangeStreamHistoryLost"},
                                                               {291, "NoQueryExecutionPlans"},
                                                               {322, "APIVersionError"},
                                                               {323, "APIStrictError"},
                                                               {334, "MechanismUnavailable"},
                                                               {352, "UnsupportedOpQueryCommand"},
                                                               {371, "UserWritesBlocked"},
                                                               {411, "QueryRejectedByQuerySettings"},
                                                               {462, "IngressRequestRateLimitExceeded"},
                                                               {10334, "BSONObjectTooLarge"},
                                                               {11000, "DuplicateKey"},
                                                               {11601, "Interrupted"},
                                                               {14031, "OutOfDiskSpace"}};

std::string NameOf(Code code) {
  for (const auto& [number, name] : kCodeNames) {
    if (number == static_cast<int32_t>(code)) return std::string(name);
  }
  return StrCat("Location", static_cast<int32_t>(code));
}

constexpr std::pair<ErrorKind, Code> kCodesOfKinds[] = {
    {ErrorKind::kBadSyntax, Code::kFailedToParse},
    {ErrorKind::kWrongType, Code::kTypeMismatch},
    {ErrorKind::kFailedConversion, Code::kConversionFailure},
    {ErrorKind::kUnknownExpression, Code::kInvalidPipelineOperator},
    {ErrorKind::kMisplacedExpression, Code::kQueryFeatureNotAllowed},
    {ErrorKind::kMisplacedStage, Code::kInvalidOptions},
    {ErrorKind::kEmptyName, Code::kEmptyFieldName},
    {ErrorKind::kBlockedPath, Code::kPathNotViable},
    {ErrorKind::kOverlappingPaths, Code::kConflictingUpdateOperators},
    {ErrorKind::kFieldPinnedTwice, Code::kNotSingleValueField},
    {ErrorKind::kChangedId, Code::kImmutableField},
    {ErrorKind::kInvalidId, Code::kInvalidIdField},
    {ErrorKind::kDocumentTooLarge, Code::kBsonObjectTooLarge},
    {ErrorKind::kForeignResumeToken, Code::kQueryPlanKilled},
    {ErrorKind::kCostlyPattern, Code::kCostlyPattern},
    {ErrorKind::kHashedArray, Code::kHashedArray},
    {ErrorKind::kAmbiguousPosition, Code::kAmbiguousPosition},
    {ErrorKind::kConflictingOptions, Code::kInvalidOptions},
    {ErrorKind::kMissingField, Code::kMissingField},
    {ErrorKind::kUnknownField, Code::kUnknownField},
    {ErrorKind::kNotForViews, Code::kOptionNotSupportedOnView},
    {ErrorKind::kMissingIndex, Code::kIndexNotFound},
    {ErrorKind::kNoPlan, Code::kNoQueryExecutionPlans},
    {ErrorKind::kBadGeometry, Code::kBadGeometry},
    {ErrorKind::kBadLanguage, Code::kBadLanguage},
    {ErrorKind::kMissingMeta, Code::kMissingMeta},
    {ErrorKind::kUnknownTimeZone, Code::kUnknownTimeZone},
};

// Meteor searches error 66 for the words up to the second _id.
constexpr std::string_view kWordsOfChangedId =
    ": the (immutable) field '_id' was found to have been altered to _id of another value";

Code CodeOfCanonical(absl::StatusCode code) {
  switch (code) {
    case absl::StatusCode::kInvalidArgument:
    case absl::StatusCode::kOutOfRange:
      return Code::kBadValue;
    case absl::StatusCode::kUnavailable:
    case absl::StatusCode::kDeadlineExceeded:
      return Code::kHostUnreachable;
    case absl::StatusCode::kCancelled:  // if the client is still there, the proxy has cancelled
      return Code::kShutdownInProgress;
    case absl::StatusCode::kResourceExhausted:
      return Code::kExceededMemoryLimit;
    case absl::StatusCode::kUnauthenticated:
    case absl::StatusCode::kPermissionDenied:
      return Code::kUnauthorized;
    case absl::StatusCode::kUnimplemented:
      return Code::kNotImplemented;
    case absl::StatusCode::kFailedPrecondition:
      return Code::kIllegalOperation;
    case absl::StatusCode::kInternal:
    case absl::StatusCode::kDataLoss:
      return Code::kInternalError;
    default:
      return Code::kOperationFailed;
  }
}

// Drivers refuse an answer with a string that is not UTF-8.
std::string Presentable(std::string_view message) {
  message = document::Utf8Prefix(message, kLongestMessage);
  return document::IsUtf8(message) ? std::string(message) : absl::CHexEscape(ToAbsl(message));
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

Code CodeOf(const absl::Status& error) {
  int32_t given = 0;
  const auto payload = error.GetPayload(kCodePayload);
  if (payload && absl::SimpleAtoi(std::string(*payload), &given)) return static_cast<Code>(given);
  const auto* const known = std::ranges::find(kCodesOfKinds, ErrorKindOf(error), &std::pair<ErrorKind, Code>::first);
  if (known != std::end(kCodesOfKinds) && absl::IsInvalidArgument(error)) return known->second;
  using Detail = v1::ErrorDetail;
  switch (rpc::ReasonOf(error)) {
    case Detail::NO_SUCH_COLLECTION:
      return Code::kNamespaceNotFound;
    case Detail::COLLECTION_EXISTS:
      return Code::kNamespaceExists;
    case Detail::DUPLICATE_KEY:
      return Code::kDuplicateKey;
    case Detail::SHARD_KEY_MISSING:
      return Code::kShardKeyNotFound;
    case Detail::SHARD_KEY_CHANGED:
      return Code::kImmutableField;
    case Detail::DOCUMENT_TOO_LARGE:
      return Code::kBsonObjectTooLarge;
    case Detail::NO_SUCH_SHARD:
      return Code::kShardNotFound;
    case Detail::MIGRATION_CONFLICT:
      return Code::kConflictingOperationInProgress;
    case Detail::DISK_RESERVE:
      return Code::kOutOfDiskSpace;
    case Detail::NOT_SUPPORTED:
      return Code::kNotImplemented;
    case Detail::NO_SUCH_INDEX:
      return Code::kIndexNotFound;
    case Detail::INDEX_CONFLICT:
      return Code::kIndexOptionsConflict;
    case Detail::NOT_INDEXABLE:
      return Code::kCannotIndexParallelArrays;
    case Detail::WRITE_CONFLICT:
      return Code::kWriteConflict;
    case Detail::SNAPSHOT_UNAVAILABLE:
      return Code::kSnapshotUnavailable;
    case Detail::NO_SUCH_TRANSACTION:
    case Detail::OUTCOME_FORGOTTEN:
      return Code::kNoSuchTransaction;
    case Detail::TRANSACTION_TOO_LARGE:
      return Code::kTransactionTooLarge;
    case Detail::NOT_IN_TRANSACTION:
      return Code::kOperationNotSupportedInTransaction;
    case Detail::OVERLOADED:
      return Code::kOverloaded;
    case Detail::ENDED_BY_OPERATOR:
      return Code::kInterrupted;
    case Detail::WRITES_CLOSED:
      return Code::kUserWritesBlocked;
    case Detail::QUERY_BLOCKED:
      return Code::kQueryRejected;
    case Detail::INVALID_DOCUMENT:
      return Code::kDocumentValidationFailure;
    case Detail::IS_A_VIEW:
      return Code::kCommandNotSupportedOnView;
    case Detail::BAD_VIEW:
      return Code::kGraphContainsCycle;
    case Detail::NO_PRE_IMAGE:
      return Code::kNoMatchingDocument;
    case Detail::NO_SUCH_USER:
      return Code::kUserNotFound;
    case Detail::NO_SUCH_ROLE:
      return Code::kRoleNotFound;
    case Detail::ROLE_EXISTS:
      return Code::kRoleExists;
    case Detail::ROLE_CONFLICT:
      return Code::kInvalidRoleModification;
    case Detail::USER_EXISTS:
      return Code::kUserExists;
    default:
      return CodeOfCanonical(error.code());
  }
}

bool IsRetryable(Code code) {
  return code == Code::kHostUnreachable || code == Code::kShutdownInProgress || code == Code::kOverloaded;
}

std::string_view LabelOf(const absl::Status& error, Work work) {
  constexpr std::string_view kWholeTransaction = "TransientTransactionError";
  const Code code = CodeOf(error);
  if (code == Code::kChangeStreamFatalError || code == Code::kChangeStreamHistoryLost)
    return "NonResumableChangeStreamError";
  // After a forgotten outcome, the driver might run a committed transaction again.
  if (work == Work::kOther || rpc::ReasonOf(error) == v1::ErrorDetail::OUTCOME_FORGOTTEN) return "";
  if (IsRetryable(code)) return work == Work::kStatementOfTransaction ? kWholeTransaction : "RetryableWriteError";
  const bool aborted =
      code == Code::kWriteConflict || code == Code::kSnapshotUnavailable || code == Code::kNoSuchTransaction;
  return aborted && work != Work::kRetryableWrite ? kWholeTransaction : "";
}

bool IsMissingCollection(const absl::Status& status) {
  return absl::IsNotFound(status) && rpc::ReasonOf(status) == v1::ErrorDetail::NO_SUCH_COLLECTION;
}

void AppendError(const absl::Status& error, std::string_view collection, std::string_view inserted, Builder* out) {
  const Code code = CodeOf(error);
  out->Append("code", static_cast<int32_t>(code)).Append("codeName", NameOf(code));
  if (code == Code::kWriteConcernFailed) out->Append("errInfo", Object("wtimeout", true));
  std::optional<v1::ErrorDetail> detail = rpc::DetailOf(error);
  if (detail && code == Code::kDocumentValidationFailure) {
    out->Append("errInfo", Object("failingDocumentId", FirstField(detail->invalid_id()).value)
                               .Append("details", Object("reason", Presentable(MessageOf(error)))));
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
