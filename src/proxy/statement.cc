#include "proxy/statement.h"

#include <utility>

#include "net/rpc/retry_id_lifetime.h"
#include "proxy/route/replaced.h"
#include "proxy/transaction/transaction.h"

namespace terrane::proxy {

void Reopen(StatementContext context, std::string_view name,
            std::function<void(absl::StatusOr<StatementContext>)> then) {
  if (context.clock().Now() - context.began > rpc::kRetryIdProtects) return then(TooOldToBeginAgain());
  if (context.caller != nullptr) context.caller->NoteResent();
  Catalog& catalog = *context.environment->catalog;
  const MonotonicTime deadline = context.NextDeadline();
  catalog.Open(name, deadline,
               [context = std::move(context), name = std::string(name), then = std::move(then)](auto opened) mutable {
                 if (const auto in = context.caller != nullptr ? InTransaction::Of(*context.caller) : nullptr) {
                   if (absl::Status other = in->transaction->NoteOpened(name, opened); !other.ok()) return then(other);
                 }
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
