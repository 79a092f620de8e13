// MongoDB's error codes, and which of them each error of Terrane gets. Drivers act on codes and labels only. Pure.
#pragma once

#include <cstdint>
#include <string_view>
#include <utility>

#include "common/status.h"
#include "mongo/bson.h"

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
  kNoReplicationEnabled = 76,
  kUnknownReplWriteConcern = 79,
  kIndexOptionsConflict = 85,
  kIndexKeySpecsConflict = 86,
  kShutdownInProgress = 91,
  kOperationFailed = 96,
  kUnsatisfiableWriteConcern = 100,
  kWriteConflict = 112,
  kCommandNotSupported = 115,
  kConflictingOperationInProgress = 117,
  kNamespaceNotSharded = 118,
  kDocumentValidationFailure = 121,
  kCappedPositionLost = 136,
  kCursorInUse = 143,
  kExceededMemoryLimit = 146,
  kCommandNotSupportedOnView = 166,
  kOptionNotSupportedOnView = 167,
  kInvalidPipelineOperator = 168,
  kCannotIndexParallelArrays = 171,
  kQueryPlanKilled = 175,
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
  kOperationNotSupportedInTransaction = 263,
  kIndexBuildAborted = 276,
  kChangeStreamFatalError = 280,
  kChangeStreamHistoryLost = 286,
  kNoQueryExecutionPlans = 291,
  kApiVersionError = 322,
  kApiStrictError = 323,
  kMechanismUnavailable = 334,
  kUnsupportedOpQueryCommand = 352,
  kUserWritesBlocked = 371,
  kQueryRejected = 411,
  kOverloaded = 462,
  kBsonObjectTooLarge = 10334,
  kDuplicateKey = 11000,
  kInterrupted = 11601,
  kOutOfDiskSpace = 14031,
  kAmbiguousPosition = 16746,
  kBadGeometry = 16755,
  kHashedArray = 16766,
  kBadLanguage = 17262,
  kMissingMeta = 40218,
  kUnrecognizedStage = 40324,
  kMissingField = 40414,
  kUnknownField = 40415,
  kUnknownTimeZone = 40485,
  kRoleExists = 51002,
  kUserExists = 51003,
  kCostlyPattern = 51156,
};

// Returns the error with exactly this code. OK stays OK.
absl::Status WithCode(absl::Status status, Code code);
template <typename... Args>
absl::Status Error(Code code, Args&&... args) {
  return WithCode(InvalidArgument(std::forward<Args>(args)...), code);
}

// The code that WithCode gave to the error, or else the one that fits its kind or reason.
Code CodeOf(const absl::Status& error);
// Whether drivers may send a command again after this error.
bool IsRetryable(Code code);
enum class Work { kOther, kRetryableWrite, kStatementOfTransaction, kEndOfTransaction };
// The label that tells a driver what it may repeat after this error. Empty: nothing.
std::string_view LabelOf(const absl::Status& error, Work work);

bool IsMissingCollection(const absl::Status& status);

// Appends `code`, `codeName` and `errmsg`; for a duplicate also `keyPattern` and `keyValue`. `collection` is the one that
// was written to. `inserted` is the document of an insert, or empty.
void AppendError(const absl::Status& error, std::string_view collection, std::string_view inserted, Builder* out);

}  // namespace terrane::mongo
