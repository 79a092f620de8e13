// Updates or deletes all matching documents: all at once, or in steps of about a second.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "proxy/statement.h"
#include "proxy/write/modify_statement.h"
#include "proxy/write/statement_token.h"

namespace terrane::proxy {

// Changes the documents that `from` has left, or all, until all are done or `answer_by` has passed, but at least one page.
// Calls done(status, progress) once, in a callback or during this call.
//
// An error ends the statement. But if it works in steps (`answer_by` is a time) and has changed something before the
// error, the status is OK and the progress has `failed` set. So the caller learns the progress first. If the error
// persists, the next step returns it.
void RunModifyMany(StatementContext context, Modification modification, std::optional<StatementProgress> from,
                   MonotonicTime answer_by, std::function<void(absl::Status, StatementProgress)> done);

struct StepOptions {
  std::string resume_token;  // empty: start with the first document
  bool first_use = false;
};
struct StepAnswer {
  ModifyResult result;       // of the whole statement so far
  std::string resume_token;  // empty: the statement is done
};
// One call of UpdateMany or DeleteMany. If there is a resume token, its RetryId replaces the one in `modification`.
void RunStep(StatementContext context, Modification modification, const StepOptions& options,
             std::function<void(absl::Status, StepAnswer)> done);

}  // namespace terrane::proxy
