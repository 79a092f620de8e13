// MongoDB's error codes, and the one table that says which errors of Terrane get each of them. Pure.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "common/base/error_kind.h"
#include "terrane/v1/common.pb.h"

namespace terrane::mongo {

enum class Code : int32_t {
  kInternalError = 1,
  kBadValue = 2,
  kGraphContainsCycle = 5,
  kHostUnreachable = 6,
  kFailedToParse = 9,
  kUserNotFound = 11,
  kUnauthorized = 13,
  kTypeMismatch = 14,
  kInvalidLength = 16,
  kAuthenticationFailed = 18,
  kIllegalOperation = 20,
  kInvalidBson = 22,
  kAlreadyInitialized = 23,
  kNamespaceNotFound = 26,
  kIndexNotFound = 27,
  kPathNotViable = 28,
  kRoleNotFound = 31,
  kConflictingUpdateOperators = 40,
  kCursorNotFound = 43,
  kNoMatchingDocument = 47,
  kNamespaceExists = 48,
  kInvalidRoleModification = 49,
  kMaxTimeMsExpired = 50,
  kDollarPrefixedFieldName = 52,
  kInvalidIdField = 53,
  kNotSingleValueField = 54,
  kEmptyFieldName = 56,
  kCommandNotFound = 59,
  kShardKeyNotFound = 61,
  kWriteConcernFailed = 64,
  kImmutableField = 66,
  kCannotCreateIndex = 67,
  kShardNotFound = 70,
  kInvalidOptions = 72,
  kInvalidNamespace = 73,
  kNodeNotFound = 74,
  kNoReplicationEnabled = 76,
  kUnknownReplWriteConcern = 79,
  kIndexOptionsConflict = 85,
  kIndexKeySpecsConflict = 86,
  kShutdownInProgress = 91,
  kInvalidReplicaSetConfig = 93,
  kNotYetInitialized = 94,
  kNotSecondary = 95,
  kOperationFailed = 96,
  kUnsatisfiableWriteConcern = 100,
  kNewReplicaSetConfigurationIncompatible = 103,
  kWriteConflict = 112,
  kCommandNotSupported = 115,
  kConflictingOperationInProgress = 117,
  kNamespaceNotSharded = 118,
  kDocumentValidationFailure = 121,
  kFailedToSatisfyReadPreference = 133,
  kCappedPositionLost = 136,
  kCursorInUse = 143,
  kExceededMemoryLimit = 146,
  kZoneStillInUse = 163,
  kCommandNotSupportedOnView = 166,
  kOptionNotSupportedOnView = 167,
  kInvalidPipelineOperator = 168,
  kCannotIndexParallelArrays = 171,
  kQueryPlanKilled = 175,
  kZoneNotFound = 177,
  kRangeOverlapConflict = 178,
  kAmbiguousIndexKeyPattern = 181,
  kClientMetadataCannotBeMutated = 186,
  kInvalidIndexSpecificationOption = 197,
  kQueryFeatureNotAllowed = 224,
  kTransactionTooOld = 225,
  kCursorKilled = 237,
  kNotImplemented = 238,
  kSnapshotTooOld = 239,
  kConversionFailure = 241,
  kSnapshotUnavailable = 246,
  kNoSuchTransaction = 251,
  kTransactionCommitted = 256,
  kTransactionTooLarge = 257,
  kInvalidResumeToken = 260,
  kExceededTimeLimit = 262,
  kOperationNotSupportedInTransaction = 263,
  kIndexBuildAborted = 276,
  kChangeStreamFatalError = 280,
  kChangeStreamHistoryLost = 286,
  kNoQueryExecutionPlans = 291,
  kApiVersionError = 322,
  kApiStrictError = 323,
  kMechanismUnavailable = 334,
  kUnsupportedOpQueryCommand = 352,
  kCannotConvertIndexToUnique = 359,
  kCannotDropShardKeyIndex = 370,
  kUserWritesBlocked = 371,
  kQueryRejected = 411,
  kOverloaded = 462,
  kChunksOutOfOrder = 10040,
  kNotWritablePrimary = 10107,
  kBsonObjectTooLarge = 10334,
  kDuplicateKey = 11000,
  kInterrupted = 11601,
  kOutOfDiskSpace = 14031,
  kAmbiguousPosition = 16746,
  kBadGeometry = 16755,
  kHashedArray = 16766,
  kBadLanguage = 17262,
  kKeyTooLong = 17280,
  kSearchNotEnabled = 31082,
  kNoJavaScript = 31264,
  kMissingMeta = 40218,
  kUnrecognizedStage = 40324,
  kMissingField = 40414,
  kUnknownField = 40415,
  kUnknownTimeZone = 40485,
  kChunkWithoutData = 50849,
  kRoleExists = 51002,
  kUserExists = 51003,
  kCostlyPattern = 51156,
  kConstantsWithoutStages = 51198,
  kUnknownFeatureVersion = 4926900,
  kNoJavaScriptFilter = 6108304,
  kUnconfirmedFeatureVersion = 7369100,
};

// What a driver may run again after an error.
enum class Repeat : uint8_t { kNothing, kCommand, kTransaction, kNotTheStream };

// The kind of an error counts most, then its reason, then its general code.
using ErrorCause = std::variant<ErrorKind, v1::ErrorDetail::Reason, absl::StatusCode>;

struct ErrorRow {
  Code code;
  std::string_view name;  // empty: MongoDB names it by its number
  std::vector<ErrorCause> causes = {};
  Repeat repeat = Repeat::kNothing;
};

std::span<const ErrorRow> ErrorTable();
// Null: there is no such row.
const ErrorRow* RowOf(Code code);
const ErrorRow* RowOf(const ErrorCause& cause);

}  // namespace terrane::mongo
