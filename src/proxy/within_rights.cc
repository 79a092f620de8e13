#include "proxy/within_rights.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "cluster/access/user_rights.h"
#include "common/base/status.h"
#include "common/limits/stream_collection.h"
#include "document/builder.h"
#include "document/extended_json.h"
#include "document/filter.h"
#include "document/pipeline/pipeline.h"
#include "document/pipeline/step.h"
#include "document/update/update_request.h"
#include "net/rpc/status.h"
#include "proxy/route/router.h"
#include "proxy/statement.h"

namespace terrane::proxy {
namespace {

// Empty: the user sees all documents of the statement's collection.
std::string_view FilterOfRights(const StatementContext& context) {
  const access::UserRights* const rights = access::UserRights::Of(context.caller);
  if (rights == nullptr || rights->visible_positions().empty()) return {};
  const auto map = context.environment->calls->table->Get();
  const routing::CollectionRoutes* const routes = map->FindCollection(kStreamCollection);
  const CollectionId read = context.collection->id;
  if (routes == nullptr || (routes->id != read && routes->replaces != read)) return {};
  return rights->visible_positions();
}

// The conditions of the rights come first, so that no expression of the user fails for a hidden document.
std::string BothFilters(std::string_view of_rights, std::string_view given) {
  document::Builder both;
  for (const std::string_view filter : {of_rights, given}) {
    for (const document::Field& field : document::Fields(filter)) both.AppendElement(field.element);
  }
  return both.Finish();
}

absl::Status CheckScopeOfPosition(const access::UserRights& rights, std::string_view position) {
  for (const document::Field& field : document::Fields(position)) {
    if (field.name != kScopeOfStream || field.value.type() != document::Type::kString) continue;
    const std::string_view scope = field.value.AsString();
    if (!rights.MayRead(scope)) {
      return MakeStatus(absl::StatusCode::kPermissionDenied, "the position of a stream needs the right to read ",
                        scope.empty() ? "all databases" : scope);
    }
  }
  return absl::OkStatus();
}

// A forged position would make the stream of another user skip changes. `filter` is BSON.
absl::Status CheckNewPosition(const access::UserRights& rights, v1::DocumentFormat format,
                              const ListedStatement& statement, std::string_view filter) {
  if (statement.kind == v1::WriteStatement::DELETE) return absl::OkStatus();
  // The role `restore` brings back all positions.
  if (statement.kind == v1::WriteStatement::INSERT && rights.grants().Allow({access::action::kInsert}))
    return absl::OkStatus();
  const bool is_whole = statement.kind != v1::WriteStatement::UPDATE;
  TERRANE_ASSIGN_OR_RETURN(const std::string change,
                           ToBson(format, statement.update, is_whole ? "document" : "update",
                                  is_whole ? v1::ErrorDetail::BAD_DOCUMENT : v1::ErrorDetail::BAD_UPDATE));
  if (is_whole) return CheckScopeOfPosition(rights, change);
  bool has_only_operators = true;
  for (const document::Field& field : document::Fields(change))
    has_only_operators = has_only_operators && field.name.starts_with('$');
  const auto names_scope = [](std::string_view bson) { return bson.find(kScopeOfStream) != std::string_view::npos; };
  if (has_only_operators && !names_scope(change) && !(statement.upsert && names_scope(filter))) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kPermissionDenied, "this update could set the field '", kScopeOfStream,
                    "' of a position, so it needs the right to read all databases; replace the document instead");
}

// Returns the filter for the statement, in the format of its list.
absl::StatusOr<std::string> LimitToOwnPositions(const access::UserRights& rights, v1::DocumentFormat format,
                                                const ListedStatement& statement) {
  TERRANE_ASSIGN_OR_RETURN(const std::string given,
                           ToBson(format, statement.filter, "filter", v1::ErrorDetail::BAD_FILTER));
  TERRANE_RETURN_IF_ERROR(CheckNewPosition(rights, format, statement, given));
  if (statement.kind == v1::WriteStatement::INSERT) return "";
  const std::string filter = BothFilters(rights.visible_positions(), given);
  return format == v1::EXTENDED_JSON ? document::ToCanonicalJson(filter) : filter;
}

// Such a statement fails before it meets a document.
bool IsMalformed(v1::DocumentFormat format, const ListedStatement& statement) {
  const auto filter = ToBson(format, statement.filter, "filter", v1::ErrorDetail::BAD_FILTER);
  if (!statement.error.ok() || !filter.ok()) return true;
  if (!filter->empty() && absl::IsInvalidArgument(document::Filter::Parse(*filter, /*now_ms=*/1).status())) return true;
  if (statement.kind == v1::WriteStatement::DELETE) return false;
  const auto change = ToBson(format, statement.update, "update", v1::ErrorDetail::BAD_UPDATE);
  return !change.ok() || (statement.kind == v1::WriteStatement::UPDATE &&
                          absl::IsInvalidArgument(document::ParseUpdateRequest(*change).status()));
}

// The other errors are about the request, the user or the cluster.
bool MayQuoteDocument(const absl::Status& error) {
  switch (error.code()) {
    case absl::StatusCode::kInvalidArgument:
      return rpc::ReasonOf(error) != v1::ErrorDetail::SHARD_KEY_MISSING;
    case absl::StatusCode::kResourceExhausted:
      return rpc::ReasonOf(error) == v1::ErrorDetail::UNKNOWN;
    case absl::StatusCode::kAlreadyExists:
    case absl::StatusCode::kOutOfRange:
    case absl::StatusCode::kUnimplemented:
      return true;
    default:
      return false;
  }
}

// Programs decide by codes and reasons, so these stay.
absl::Status WithoutQuotes(const absl::Status& error, std::string_view collection) {
  std::optional<v1::ErrorDetail> detail = rpc::DetailOf(error);
  const v1::ErrorDetail::Reason reason = rpc::ReasonOf(error);
  const std::string_view what = reason == v1::ErrorDetail::DUPLICATE_KEY ? "another document has the same unique value"
                                : reason == v1::ErrorDetail::INVALID_DOCUMENT ? "Document failed validation"
                                                                              : "the write fails for a document";
  absl::Status plain = MakeStatus(error.code(), what, "; the details need the action find on ", collection);
  error.ForEachPayload([&plain](absl::string_view url, const absl::Cord& payload) { plain.SetPayload(url, payload); });
  if (!detail) return plain;
  if (detail->has_duplicate()) detail->mutable_duplicate()->clear_values();
  detail->clear_invalid_id();
  detail->clear_broken_rules();
  return rpc::WithDetail(std::move(plain), *detail);
}

}  // namespace

std::string VisibleMatches(const StatementContext& context, std::string filter) {
  const std::string_view of_rights = FilterOfRights(context);
  if (of_rights.empty()) return filter;
  return BothFilters(of_rights, filter);
}

absl::StatusOr<std::string> VisibleFilter(const StatementContext& context, v1::DocumentFormat format,
                                          std::string_view filter) {
  TERRANE_ASSIGN_OR_RETURN(std::string bson, context.collection->FilterOf(format, filter));
  return VisibleMatches(context, std::move(bson));
}

absl::StatusOr<std::string> VisiblePart(const StatementContext& context, const query::Pipeline& part) {
  const std::string_view of_rights = FilterOfRights(context);
  if (of_rights.empty()) return part.ToBson();
  const std::string stages =
      document::ArrayBuilder().Add(document::Builder().AppendDocument("$match", of_rights)).Finish();
  TERRANE_ASSIGN_OR_RETURN(const query::Pipeline parsed, query::Pipeline::Parse(stages, part.now_ms()));
  TERRANE_ASSIGN_OR_RETURN(const query::Pipeline match, parsed.WithCollation(part.collation()));
  std::vector<query::Step> steps = match.steps();
  steps.insert(steps.end(), part.steps().begin(), part.steps().end());
  return part.WithSteps(std::move(steps)).ToBson();
}

WriteWithinRights::WriteWithinRights(const frames::Call* caller, const WriteList& given)
    : rights_(access::UserRights::Of(caller)), given_(given) {
  if (rights_ == nullptr || rights_->visible_positions().empty() || given.collection != kStreamCollection) return;
  Limited& limited = limited_.emplace(Limited{given, {}});
  for (ListedStatement& statement : limited.list.statements) {
    absl::StatusOr<std::string> filter = LimitToOwnPositions(*rights_, given.format, statement);
    statement.error.Update(filter.status());
    if (filter.ok()) statement.filter = limited.filters.emplace_back(*std::move(filter));
  }
}

absl::Status WriteWithinRights::Finish(absl::Status status, WriteAnswer* answer) const {
  const auto has_failed = [](const WriteOutcome& outcome) { return !outcome.status.ok(); };
  if (rights_ == nullptr || (status.ok() && std::ranges::none_of(answer->outcomes, has_failed)) ||
      rights_->MayRead(given_.collection))
    return status;
  // The error of an insert quotes only the new document.
  const auto inserts = [](const ListedStatement& statement) { return statement.kind == v1::WriteStatement::INSERT; };
  for (size_t i = 0; i < answer->outcomes.size(); ++i) {
    absl::Status& error = answer->outcomes[i].status;
    const ListedStatement& statement = given_.statements[i];
    if (MayQuoteDocument(error) && !inserts(statement) && !IsMalformed(given_.format, statement))
      error = WithoutQuotes(error, given_.collection);
  }
  const bool hides = MayQuoteDocument(status) && !std::ranges::all_of(given_.statements, inserts);
  return hides ? WithoutQuotes(status, given_.collection) : status;
}

}  // namespace terrane::proxy
