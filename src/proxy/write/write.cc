#include "proxy/write/write.h"

#include <algorithm>
#include <utility>

#include "cluster/routing/range_proto.h"
#include "cluster/routing/write_options.h"
#include "common/base/crc32c.h"
#include "common/base/error_kind.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/update/update_request.h"
#include "document/validate.h"
#include "net/rpc/status.h"
#include "proxy/read/query_plan.h"
#include "proxy/write/new_document.h"
#include "proxy/write/statement_token.h"

namespace terrane::proxy {
namespace {

absl::Status CheckUpdate(bool replaces, std::string_view update) {
  TERRANE_ASSIGN_OR_RETURN(const document::Update parsed,
                           replaces ? document::Update::Parse(update) : document::ParseUpdateRequest(update));
  if (parsed.is_replacement() == replaces) return replaces ? document::ValidateDocument(update) : absl::OkStatus();
  return InvalidArgument(replaces ? "a replacement must not contain operators; use update for them"
                                  : "the update has no operators such as $set; use replace for a whole document");
}

absl::Status PlanUpdate(v1::DocumentFormat format, std::string_view update, v1::WriteStatement* statement) {
  const bool replaces = statement->kind() == v1::WriteStatement::REPLACE;
  const auto reason = replaces ? v1::ErrorDetail::BAD_DOCUMENT : v1::ErrorDetail::BAD_UPDATE;
  TERRANE_ASSIGN_OR_RETURN(*statement->mutable_update(),
                           ToBson(format, update, replaces ? "replacement" : "update", reason));
  const absl::Status bad = CheckUpdate(replaces, statement->update());
  return bad.ok() ? bad : rpc::WithReason(bad, reason);
}

absl::Status PlanReturned(const Planning& planning, const ListedStatement& listed, Write* write) {
  v1::WriteStatement& statement = write->statement;
  TERRANE_ASSIGN_OR_RETURN(PlannedProjection projection, PlanProjection(planning.format, std::string(listed.projection),
                                                                        statement.filter(), planning.now_ms));
  if (projection.parsed.uses_match() && listed.returns_new) {
    return rpc::WithReason(InvalidArgument("projection: a path with $ is the element that the filter has matched, "
                                           "so it cannot be returned with return_new"),
                           v1::ErrorDetail::BAD_FILTER);
  }
  if (projection.parsed.depends_on_statement()) statement.set_now_ms(planning.now_ms);
  statement.mutable_returned()->set_after(listed.returns_new);
  statement.mutable_returned()->set_projection(std::move(projection.bson));
  TERRANE_ASSIGN_OR_RETURN(*statement.mutable_sort(),
                           PlanSort(planning.format, std::string(listed.sort), statement.filter(), write->plan));
  if (write->plan.full_key()) statement.clear_sort();
  return absl::OkStatus();
}

absl::Status CheckUpsert(const OpenCollection& collection, const FilterPlan& plan) {
  if (plan.has_expressions) {
    return rpc::WithReason(Invalid(ErrorKind::kMisplacedExpression,
                                   "the filter of an upsert must not contain $expr, because an expression does "
                                   "not say which document to insert"),
                           v1::ErrorDetail::BAD_FILTER);
  }
  return plan.shard_key || collection.looks_unsharded() || !collection.needs_key ? absl::OkStatus()
                                                                                 : UpsertLacksKey(collection);
}

// The cluster may change its ICU between two calls of a statement.
uint32_t ChecksumBeforePinning(const Planning& planning, const ListedStatement& listed,
                               const v1::WriteStatement& statement) {
  const OpenCollection& collection = planning.collection;
  if (collection.icu == 0 || !document::FindDirect(statement.filter(), document::kCollationOperator))
    return ChecksumOf(statement);
  v1::WriteStatement as_sent = statement;
  as_sent.set_filter(collection.collation.InFilter(
      ToBson(planning.format, listed.filter, "filter", v1::ErrorDetail::BAD_FILTER).value_or("")));
  return ChecksumOf(as_sent);
}

// Drivers make their ids themselves, and some encode a command anew for its retry.
void AddChecksum(const Planning& planning, const ListedStatement& listed, v1::WriteStatement* statement) {
  if (planning.has_retry_id && planning.feature_level >= kVersion03Level && !listed.search->of_driver())
    statement->set_checksum(ChecksumOfListed(planning.format, listed, statement->update()));
}

}  // namespace

uint32_t ChecksumOfListed(v1::DocumentFormat format, const ListedStatement& listed, std::string_view update,
                          uint32_t sum) {
  const std::string empty = document::Builder().Finish();
  const char options[] = {static_cast<char>(listed.kind), static_cast<char>(listed.multi),
                          static_cast<char>(listed.upsert), static_cast<char>(listed.returns_new)};
  sum = Crc32c(update, Crc32c({options, sizeof(options)}, sum));
  for (const std::string_view part : {listed.filter, listed.sort, listed.projection}) {
    std::string converted;
    if (format != v1::BSON && !part.empty())
      converted = ToBson(format, part, "", v1::ErrorDetail::UNKNOWN).value_or("");
    sum = Crc32c(part.empty() ? empty : converted.empty() ? part : converted, sum);
  }
  return std::max(sum, 1U);
}

ListedStatement StatementOf(const v1::BulkOperation& operation) {
  using Statement = v1::WriteStatement;
  const v1::SearchOptions* const search = &operation.search();
  if (operation.has_insert()) return {.kind = Statement::INSERT, .update = operation.insert()};
  if (const auto& one = operation.update(); operation.has_update())
    return {Statement::UPDATE, one.filter(), one.update(), one.multi(), one.upsert(), search};
  if (const auto& one = operation.replace(); operation.has_replace())
    return {Statement::REPLACE, one.filter(), one.replacement(), /*multi=*/false, one.upsert(), search};
  if (const auto& one = operation.remove(); operation.has_remove())
    return {Statement::DELETE, one.filter(), "", one.multi(), /*upsert=*/false, search};
  return {.error = InvalidArgument("the operation is empty or unknown; expected insert, update, replace or remove")};
}

ListedStatement StatementOf(const v1::FindAndModifyRequest& request) {
  ListedStatement statement{.filter = request.filter(),
                            .update = request.has_replacement() ? request.replacement() : request.update(),
                            .upsert = request.upsert(),
                            .search = &request.search(),
                            .returns = true,
                            .returns_new = request.return_new(),
                            .projection = request.projection(),
                            .sort = request.sort()};
  if (request.has_replacement()) statement.kind = v1::WriteStatement::REPLACE;
  if (request.has_remove()) statement.kind = v1::WriteStatement::DELETE;
  return statement;
}

void Write::AimAt(const std::string& shard_key) {
  statement.set_scope(plan.id ? v1::WriteStatement::NAMED : v1::WriteStatement::FIRST_OF_KEY);
  statement.set_shard_key(shard_key);
  statement.clear_range();
  if (plan.id) return statement.set_id(*plan.id);
  statement.mutable_progress()->Clear();
}

void Write::AimAtFirstMatch() {
  if (plan.shard_key) return AimAt(*plan.shard_key);
  KeyRange keys;
  if (!plan.ranges.empty() && !statement.upsert() && statement.sort().empty())
    keys = {plan.ranges.front().min, plan.ranges.back().max};
  statement.set_scope(v1::WriteStatement::FIRST_OF_RANGE);
  routing::ToProto(keys, statement.mutable_range());
  statement.mutable_progress()->Clear();
}

absl::Status PlanWrite(const Planning& planning, const ListedStatement& listed, const std::optional<v1::RetryId>& retry,
                       Write* write) {
  TERRANE_RETURN_IF_ERROR(listed.error);
  v1::WriteStatement& statement = write->statement;
  statement.set_kind(listed.kind);
  if (write->inserts()) {
    TERRANE_ASSIGN_OR_RETURN(NewDocument made, MakeNewDocument(planning.collection, planning.format, listed.update,
                                                               retry, planning.feature_level));
    SetInsert(std::move(made), &statement);
    AddChecksum(planning, listed, &statement);
    return absl::OkStatus();
  }
  TERRANE_ASSIGN_OR_RETURN(*statement.mutable_filter(), planning.collection.FilterOf(planning.format, listed.filter));
  TERRANE_ASSIGN_OR_RETURN(write->plan, PlanFilter(planning.collection.pattern, statement.filter(), planning.now_ms));
  if (write->plan.has_near && !listed.multi && !listed.returns) {
    return rpc::WithReason(
        InvalidArgument("$near sorts; change the nearest document with find-and-modify (in the CLI, add --return)"),
        v1::ErrorDetail::BAD_FILTER);
  }
  if (listed.kind != v1::WriteStatement::DELETE)
    TERRANE_RETURN_IF_ERROR(PlanUpdate(planning.format, listed.update, &statement));
  AddChecksum(planning, listed, &statement);
  if (listed.upsert) TERRANE_RETURN_IF_ERROR(CheckUpsert(planning.collection, write->plan));
  statement.set_upsert(listed.upsert);
  const bool update_may_read_now = statement.update().find("$$NOW") != std::string::npos;
  statement.set_now_ms(update_may_read_now ? planning.now_ms : write->plan.now_ms);
  if (listed.returns) TERRANE_RETURN_IF_ERROR(PlanReturned(planning, listed, write));
  if (listed.multi || !write->plan.full_key()) *statement.mutable_search() = *listed.search;
  if (listed.multi) write->checksum = ChecksumBeforePinning(planning, listed, statement);
  routing::MoveOptionsToFields(&statement);
  if (listed.multi) {
    statement.set_scope(v1::WriteStatement::ALL);
    return absl::OkStatus();
  }
  // An upsert builds its document from the filter.
  if (write->plan.full_key() && write->plan.filter.empty() && !listed.upsert) statement.clear_filter();
  write->value = ValueInFilter(planning.collection, write->plan, *listed.search);
  write->AimAtFirstMatch();
  statement.set_may_be_retry(planning.has_retry_id && planning.feature_level >= kVersion03Level &&
                             !write->plan.full_key() && planning.collection.keys_may_change());
  return absl::OkStatus();
}

void SetFilter(const std::string& planned, v1::WriteStatement* statement) {
  statement->set_filter(planned);
  routing::MoveOptionsToFields(statement);
}

absl::Status UpsertLacksKey(const OpenCollection& collection) {
  return rpc::WithReason(InvalidArgument("an upsert needs the full shard key ", collection.pattern.ToString(),
                                         " in its filter, each field with one value"),
                         v1::ErrorDetail::SHARD_KEY_MISSING);
}

}  // namespace terrane::proxy
