#include "mongo/protocol/error_table.h"

#include <algorithm>

namespace terrane::mongo {

std::span<const ErrorRow> ErrorTable() {
  using Kind = ErrorKind;
  using Detail = v1::ErrorDetail;
  using General = absl::StatusCode;
  static const auto& rows = *new std::vector<ErrorRow>{
      {Code::kInternalError, "InternalError", {General::kInternal, General::kDataLoss}},
      {Code::kBadValue, "BadValue", {General::kInvalidArgument, General::kOutOfRange}},
      {Code::kGraphContainsCycle, "GraphContainsCycle", {Detail::BAD_VIEW}},
      {Code::kHostUnreachable,
       "HostUnreachable",
       {General::kUnavailable, General::kDeadlineExceeded},
       Repeat::kCommand},
      {Code::kFailedToParse, "FailedToParse", {Kind::kBadSyntax}},
      {Code::kUserNotFound, "UserNotFound", {Detail::NO_SUCH_USER}},
      {Code::kUnauthorized, "Unauthorized", {General::kUnauthenticated, General::kPermissionDenied}},
      {Code::kTypeMismatch, "TypeMismatch", {Kind::kWrongType}},
      {Code::kInvalidLength, "InvalidLength"},
      {Code::kAuthenticationFailed, "AuthenticationFailed"},
      {Code::kIllegalOperation, "IllegalOperation", {General::kFailedPrecondition}},
      {Code::kInvalidBson, "InvalidBSON"},
      {Code::kNamespaceNotFound, "NamespaceNotFound", {Detail::NO_SUCH_COLLECTION}},
      {Code::kIndexNotFound, "IndexNotFound", {Kind::kMissingIndex, Detail::NO_SUCH_INDEX}},
      {Code::kPathNotViable, "PathNotViable", {Kind::kBlockedPath}},
      {Code::kRoleNotFound, "RoleNotFound", {Detail::NO_SUCH_ROLE}},
      {Code::kConflictingUpdateOperators, "ConflictingUpdateOperators", {Kind::kOverlappingPaths}},
      {Code::kCursorNotFound, "CursorNotFound"},
      {Code::kNoMatchingDocument, "NoMatchingDocument", {Detail::NO_PRE_IMAGE}},
      {Code::kNamespaceExists, "NamespaceExists", {Detail::COLLECTION_EXISTS}},
      {Code::kInvalidRoleModification, "InvalidRoleModification", {Detail::ROLE_CONFLICT}},
      {Code::kMaxTimeMsExpired, "MaxTimeMSExpired"},
      {Code::kDollarPrefixedFieldName, "DollarPrefixedFieldName"},
      {Code::kInvalidIdField, "InvalidIdField", {Kind::kInvalidId}},
      {Code::kNotSingleValueField, "NotSingleValueField", {Kind::kFieldPinnedTwice}},
      {Code::kEmptyFieldName, "EmptyFieldName", {Kind::kEmptyName}},
      {Code::kCommandNotFound, "CommandNotFound"},
      {Code::kShardKeyNotFound, "ShardKeyNotFound", {Detail::SHARD_KEY_MISSING}},
      {Code::kWriteConcernFailed, "WriteConcernFailed"},
      {Code::kImmutableField, "ImmutableField", {Kind::kChangedId, Detail::SHARD_KEY_CHANGED}},
      {Code::kCannotCreateIndex, "CannotCreateIndex"},
      {Code::kShardNotFound, "ShardNotFound", {Detail::NO_SUCH_SHARD}},
      {Code::kInvalidOptions, "InvalidOptions", {Kind::kMisplacedStage, Kind::kConflictingOptions}},
      {Code::kInvalidNamespace, "InvalidNamespace"},
      {Code::kNoReplicationEnabled, "NoReplicationEnabled"},
      {Code::kUnknownReplWriteConcern, "UnknownReplWriteConcern"},
      {Code::kIndexOptionsConflict, "IndexOptionsConflict", {Detail::INDEX_CONFLICT}},
      {Code::kIndexKeySpecsConflict, "IndexKeySpecsConflict"},
      {Code::kShutdownInProgress, "ShutdownInProgress", {General::kCancelled}, Repeat::kCommand},
      {Code::kOperationFailed, "OperationFailed"},
      {Code::kUnsatisfiableWriteConcern, "UnsatisfiableWriteConcern"},
      {Code::kWriteConflict, "WriteConflict", {Detail::WRITE_CONFLICT}, Repeat::kTransaction},
      {Code::kCommandNotSupported, "CommandNotSupported"},
      {Code::kConflictingOperationInProgress, "ConflictingOperationInProgress", {Detail::MIGRATION_CONFLICT}},
      {Code::kNamespaceNotSharded, "NamespaceNotSharded"},
      {Code::kDocumentValidationFailure, "DocumentValidationFailure", {Detail::INVALID_DOCUMENT}},
      {Code::kCappedPositionLost, "CappedPositionLost"},
      {Code::kCursorInUse, "CursorInUse"},
      {Code::kExceededMemoryLimit, "ExceededMemoryLimit", {General::kResourceExhausted}},
      {Code::kZoneStillInUse, "ZoneStillInUse"},
      {Code::kCommandNotSupportedOnView, "CommandNotSupportedOnView", {Detail::IS_A_VIEW}},
      {Code::kOptionNotSupportedOnView, "OptionNotSupportedOnView", {Kind::kNotForViews}},
      {Code::kInvalidPipelineOperator, "InvalidPipelineOperator", {Kind::kUnknownExpression}},
      {Code::kCannotIndexParallelArrays, "CannotIndexParallelArrays", {Detail::NOT_INDEXABLE}},
      {Code::kQueryPlanKilled, "QueryPlanKilled", {Kind::kForeignResumeToken}},
      {Code::kZoneNotFound, "ZoneNotFound"},
      {Code::kRangeOverlapConflict, "RangeOverlapConflict"},
      {Code::kAmbiguousIndexKeyPattern, "AmbiguousIndexKeyPattern"},
      {Code::kClientMetadataCannotBeMutated, "ClientMetadataCannotBeMutated"},
      {Code::kInvalidIndexSpecificationOption, "InvalidIndexSpecificationOption"},
      {Code::kQueryFeatureNotAllowed, "QueryFeatureNotAllowed", {Kind::kMisplacedExpression}},
      {Code::kTransactionTooOld, "TransactionTooOld"},
      {Code::kCursorKilled, "CursorKilled"},
      {Code::kNotImplemented, "NotImplemented", {Detail::NOT_SUPPORTED, General::kUnimplemented}},
      {Code::kSnapshotTooOld, "SnapshotTooOld"},
      {Code::kConversionFailure, "ConversionFailure", {Kind::kFailedConversion}},
      {Code::kSnapshotUnavailable, "SnapshotUnavailable", {Detail::SNAPSHOT_UNAVAILABLE}, Repeat::kTransaction},
      {Code::kNoSuchTransaction,
       "NoSuchTransaction",
       {Detail::NO_SUCH_TRANSACTION, Detail::OUTCOME_FORGOTTEN},
       Repeat::kTransaction},
      {Code::kTransactionCommitted, "TransactionCommitted"},
      {Code::kTransactionTooLarge, "TransactionTooLarge", {Detail::TRANSACTION_TOO_LARGE}},
      {Code::kInvalidResumeToken, "InvalidResumeToken"},
      {Code::kOperationNotSupportedInTransaction, "OperationNotSupportedInTransaction", {Detail::NOT_IN_TRANSACTION}},
      {Code::kIndexBuildAborted, "IndexBuildAborted"},
      {Code::kChangeStreamFatalError, "ChangeStreamFatalError", {}, Repeat::kNotTheStream},
      {Code::kChangeStreamHistoryLost, "ChangeStreamHistoryLost", {}, Repeat::kNotTheStream},
      {Code::kNoQueryExecutionPlans, "NoQueryExecutionPlans", {Kind::kNoPlan}},
      {Code::kApiVersionError, "APIVersionError"},
      {Code::kApiStrictError, "APIStrictError"},
      {Code::kMechanismUnavailable, "MechanismUnavailable"},
      {Code::kUnsupportedOpQueryCommand, "UnsupportedOpQueryCommand"},
      {Code::kCannotConvertIndexToUnique, "CannotConvertIndexToUnique"},
      {Code::kCannotDropShardKeyIndex, "CannotDropShardKeyIndex"},
      {Code::kUserWritesBlocked, "UserWritesBlocked", {Detail::WRITES_CLOSED}},
      {Code::kQueryRejected, "QueryRejectedByQuerySettings", {Detail::QUERY_BLOCKED}},
      {Code::kOverloaded, "IngressRequestRateLimitExceeded", {Detail::OVERLOADED}, Repeat::kCommand},
      {Code::kChunksOutOfOrder, ""},
      {Code::kBsonObjectTooLarge, "BSONObjectTooLarge", {Kind::kDocumentTooLarge, Detail::DOCUMENT_TOO_LARGE}},
      {Code::kDuplicateKey, "DuplicateKey", {Detail::DUPLICATE_KEY}},
      {Code::kInterrupted, "Interrupted", {Detail::ENDED_BY_OPERATOR}},
      {Code::kOutOfDiskSpace, "OutOfDiskSpace", {Detail::DISK_RESERVE}},
      {Code::kAmbiguousPosition, "", {Kind::kAmbiguousPosition}},
      {Code::kBadGeometry, "", {Kind::kBadGeometry}},
      {Code::kHashedArray, "", {Kind::kHashedArray}},
      {Code::kBadLanguage, "", {Kind::kBadLanguage}},
      {Code::kKeyTooLong, "KeyTooLong", {Kind::kIndexEntryTooLarge}},
      {Code::kMissingMeta, "", {Kind::kMissingMeta}},
      {Code::kMissingField, "", {Kind::kMissingField}},
      {Code::kUnknownField, "", {Kind::kUnknownField}},
      {Code::kUnknownTimeZone, "", {Kind::kUnknownTimeZone}},
      {Code::kChunkWithoutData, ""},
      {Code::kRoleExists, "", {Detail::ROLE_EXISTS}},
      {Code::kUserExists, "", {Detail::USER_EXISTS}},
      {Code::kCostlyPattern, "", {Kind::kCostlyPattern}},
      {Code::kConstantsWithoutStages, ""},
  };
  return rows;
}

const ErrorRow* RowOf(Code code) {
  const std::span<const ErrorRow> rows = ErrorTable();
  const auto row = std::ranges::find(rows, code, &ErrorRow::code);
  return row == rows.end() ? nullptr : &*row;
}

const ErrorRow* RowOf(const ErrorCause& cause) {
  for (const ErrorRow& row : ErrorTable()) {
    if (std::ranges::find(row.causes, cause) != row.causes.end()) return &row;
  }
  return nullptr;
}

}  // namespace terrane::mongo
