#include "proxy/statement.h"

#include <utility>

#include "net/rpc/retry_id_lifetime.h"
#include "proxy/route/replaced.h"

namespace terrane::proxy {

void Reopen(StatementContext context, std::string_view name,
            std::function<void(absl::StatusOr<StatementContext>)> then) {
  if (context.clock().Now() - context.began > rpc::kRetryIdProtects) return then(TooOldToBeginAgain());
  if (context.caller != nullptr) context.caller->NoteResent();
  Catalog& catalog = *context.environment->catalog;
  const MonotonicTime deadline = context.NextDeadline();
  catalog.Open(name, deadline, [context = std::move(context), then = std::move(then)](auto opened) mutable {
    if (!opened.ok()) return then(opened.status());
    context.SetCollection(*std::move(opened));
    then(std::move(context));
  });
}

absl::Status CheckRetryId(const v1::RetryId& retry) {
  if (retry.session().size() != 16) {
    return InvalidArgument("retry.session has ", retry.session().size(), " bytes; expected 16 random ones");
  }
  if (retry.statement() < 0) return InvalidArgument("retry.statement is negative");
  return absl::OkStatus();
}

}  // namespace terrane::proxy
