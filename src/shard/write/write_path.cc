#include "shard/write/write_path.h"

#include <utility>

#include "cluster/routing/statement_keys.h"
#include "common/base/status.h"
#include "common/limits/feature_level.h"
#include "document/limits.h"
#include "document/validate.h"
#include "net/rpc/status.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

absl::Status CheckWriteStatement(const v1::ShardWriteRequest& request, const v1::WriteStatement& statement) {
  using Statement = v1::WriteStatement;
  if (!Statement::Kind_IsValid(statement.kind()) || !Statement::Scope_IsValid(statement.scope()))
    return absl::UnimplementedError("this shard is too old for a statement");
  const bool is_named = statement.scope() == Statement::NAMED;
  if (is_named && statement.id().empty()) return InvalidArgument("a statement does not name its document");
  if (statement.chunk() > static_cast<uint32_t>(request.others_size()))
    return InvalidArgument("a statement names a chunk that the request does not have");
  if (statement.kind() == Statement::INSERT && (!is_named || statement.update().empty()))
    return InvalidArgument("an insert lacks its document or its key");
  if (statement.kind() == Statement::INSERT && statement.update().size() > document::kMaxDocumentBytes) {
    return rpc::WithReason(InvalidArgument("a document of ", statement.update().size(), " bytes is over 16 MiB"),
                           v1::ErrorDetail::DOCUMENT_TOO_LARGE);
  }
  if (statement.scope() == Statement::ALL && request.statements_size() > 1)
    return InvalidArgument("a change of all matches must be the only statement");
  if (statement.scope() == Statement::FIRST_OF_RANGE && statement.upsert() && routing::KeysOf(statement) != KeyRange())
    return InvalidArgument("an upsert without a shard key must search all keys");
  return absl::OkStatus();
}

absl::Status CheckWrite(const Core& core, const CallState& call, const v1::ShardWriteRequest& request) {
  if (request.statements().empty()) return InvalidArgument("there are no statements");
  if (request.statements(0).chunk() != 0) return InvalidArgument("the first statement must concern the first route");
  bool needs_answers = request.keeps_misses();
  for (const v1::WriteStatement& statement : request.statements()) {
    TERRANE_RETURN_IF_ERROR(CheckWriteStatement(request, statement));
    if (statement.chunk() != 0 && (request.ordered() || call.statement != nullptr))
      return InvalidArgument("ordered statements, and those of a transaction, must concern one chunk");
    needs_answers = needs_answers || statement.has_returned();
  }
  TERRANE_RETURN_IF_ERROR(core.proposer->ServingTerm().status());
  return needs_answers ? core.proposer->CheckKnows(kAnswersLevel, "find-and-modify and bulk writes") : absl::OkStatus();
}

}  // namespace

void WritePath::Write(CallState call, const v1::ShardWriteRequest* request, v1::ShardWriteResponse* response,
                      DoneCallback done) {
  core_->sessions->Note(request->session(), request->first_open(), core_->clock->Now());
  // The proxy only releases the session's retry records.
  if (request->statements().empty() && request->first_open() > 0) return done(core_->proposer->ServingTerm().status());
  if (absl::Status bad = CheckWrite(*core_, call, *request); !bad.ok()) return done(std::move(bad));
  core_->counts->writes.fetch_add(1, std::memory_order_relaxed);
  const v1::WriteStatement& first = request->statements(0);
  const auto run = first.scope() != v1::WriteStatement::ALL ? &WritePath::RunStatements
                   : first.listed().empty()                 ? &WritePath::RunPage
                                                            : &WritePath::RunListed;
  WhenEnded((this->*run)(std::move(call), *request, response), std::move(done));
}

}  // namespace terrane::shard
