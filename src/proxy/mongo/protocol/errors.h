// Turns errors into MongoDB's answers. Drivers act on codes and labels only. Pure.
#pragma once

#include <string_view>
#include <utility>

#include "common/base/status.h"
#include "proxy/mongo/bson.h"
#include "proxy/mongo/protocol/error_table.h"

namespace terrane::mongo {

// Returns the error with exactly this code. OK stays OK.
absl::Status WithCode(absl::Status status, Code code);
template <typename... Args>
absl::Status Error(Code code, Args&&... args) {
  return WithCode(InvalidArgument(std::forward<Args>(args)...), code);
}

// Gives an error without a code that of its mistake (common/base/mistake.h). Version 0.1 has only the general ones.
absl::Status WithCodeOfMistake(absl::Status error);

// Returns the error with further fields for its answer.
absl::Status WithFields(absl::Status error, const Builder& fields);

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
