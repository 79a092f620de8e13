#include "shard/write/modification.h"

#include <algorithm>
#include <utility>

#include "cluster/routing/write_options.h"
#include "common/base/status.h"
#include "common/limits/feature_level.h"
#include "document/builder.h"
#include "document/object_id.h"
#include "document/search/ranked_filter.h"
#include "document/server_timestamps.h"
#include "document/validate.h"
#include "net/rpc/status.h"
#include "shard/read/copy_schema.h"
#include "shard/read/request_query.h"
#include "shard/transaction/transaction_statement.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

document::NextTimestamp TimestampsOf(Proposer* proposer) {
  return [proposer] { return document::TimestampOf(proposer->NextTime()); };
}

// $currentDate takes the time of the write. For stages, $$NOW is that of the statement, unless an older proxy sent none.
int64_t TimeFor(const document::Update& update, int64_t now_ms, int64_t wall_ms) {
  return update.may_change_every_path() && now_ms != 0 ? now_ms : wall_ms;
}

}  // namespace

absl::StatusOr<std::optional<std::string>> WithTimestamps(const Core& core, const v1::Route& route,
                                                          std::string_view bson) {
  if (!route.fills_timestamps() || !document::HasEmptyTimestamps(bson, {})) return std::nullopt;
  TERRANE_ASSIGN_OR_RETURN(const document::ShardKeyPattern pattern, PatternOf(core, CopyId(route.copy_id())));
  return document::FillEmptyTimestamps(bson, pattern.paths(), TimestampsOf(core.proposer));
}

absl::StatusOr<Modification> Modification::Parse(const Core& core, const CallState& call, const v1::Route& route,
                                                 const v1::WriteStatement& statement) {
  const CopyId copy(route.copy_id());
  const std::string& filter = statement.filter();
  const int64_t now_ms = statement.now_ms();
  Modification result;
  result.kind_ = statement.kind();
  result.now_ms_ = now_ms;
  TERRANE_ASSIGN_OR_RETURN(result.pattern_, PatternOf(core, copy));
  result.check_ = DocumentCheck::Of(core, call, route);
  result.next_timestamp_ = TimestampsOf(core.proposer);
  result.fills_timestamps_ = route.fills_timestamps() && result.kind_ == v1::WriteStatement::REPLACE;
  result.knows_version_02_ = core.proposer->CheckKnows(kVersion02Level, "some documents");
  result.allows_missing_key_ = route.allows_missing_key() && core.proposer->Knows(kOptionsLevel);
  result.replaces_exactly_ = result.allows_missing_key_ && route.writer() != 0;
  const absl::StatusOr<document::Collation> collation = routing::CollationOf(statement);
  if (!collation.ok()) return rpc::WithReason(collation.status(), v1::ErrorDetail::BAD_FILTER);
  result.collation_ = *collation;
  if (!filter.empty() || !collation->is_simple()) {
    TERRANE_ASSIGN_OR_RETURN(result.filter_, ParseFilter(filter, now_ms));
    if (!collation->is_simple()) {
      result.plain_filter_ = std::move(result.filter_);
      TERRANE_ASSIGN_OR_RETURN(result.filter_, ParseFilter(routing::FilterWithOptions(statement), now_ms));
    }
    TERRANE_RETURN_IF_ERROR(BindFilter(result.check_.schema.get(), &result.filter_));
    result.matches_everything_ = false;
  }
  if (!result.deletes()) TERRANE_RETURN_IF_ERROR(result.ParseUpdate(statement));
  const bool is_page = statement.scope() == v1::WriteStatement::ALL;
  const bool is_spread = result.pattern_.is_spread_by_field();
  if (!is_page && (is_spread || !statement.of_many())) result.AllowKeyChange(core, call, copy);
  result.defers_key_change_ = is_spread && (is_page || statement.of_many());
  result.defers_all_ =
      is_spread && is_page && call.statement != nullptr && !result.deletes() && result.may_change_shard_key_;
  if (statement.has_returned()) TERRANE_RETURN_IF_ERROR(result.ParseReturned(statement.returned()));
  if (!statement.sort().empty()) {
    TERRANE_ASSIGN_OR_RETURN(result.order_, document::SortOrder::Parse(statement.sort()));
  }
  return result;
}

absl::Status Modification::ParseUpdate(const v1::WriteStatement& statement) {
  const bool replaces = kind_ == v1::WriteStatement::REPLACE;
  auto parsed = routing::UpdateOf(statement, collation_);
  if (!parsed.ok()) return rpc::WithReason(parsed.status(), v1::ErrorDetail::BAD_UPDATE);
  update_ = *std::move(parsed);
  if (update_.is_replacement() != replaces) {
    return rpc::WithReason(InvalidArgument(replaces ? "a replacement must not contain operators"
                                                    : "an update must contain operators, such as $set"),
                           v1::ErrorDetail::BAD_UPDATE);
  }
  may_change_shard_key_ = update_.may_change_every_path();
  for (const std::string& path : update_.paths()) {
    if (pattern_.DependsOn(path)) may_change_shard_key_ = true;
  }
  return absl::OkStatus();
}

bool Modification::HasPlace(std::string_view document, std::string_view place) const {
  // A place may end with what decides ties.
  return place.empty() || place.starts_with(document::SortKeyOf(filter_, order_, document));
}

void Modification::FillTimestamps(std::string* bson) const {
  if (!fills_timestamps_) return;
  if (auto filled = document::FillEmptyTimestamps(*bson, pattern_.visible_paths(), next_timestamp_))
    *bson = *std::move(filled);
}

std::span<const std::string> Modification::KeptPaths() const {
  if (replaces_exactly_) return {};
  return pattern_.visible_paths();
}

absl::Status Modification::CheckShardKey(std::string_view document, std::string_view shard_key) const {
  auto encoded = pattern_.EncodeWithNulls(document);
  if (pattern_.by_insertion() || (encoded.ok() && *encoded == shard_key)) return absl::OkStatus();
  if (!allows_missing_key_) encoded = pattern_.EncodeFromDocument(document);
  if (!encoded.ok()) return rpc::WithReason(encoded.status(), v1::ErrorDetail::SHARD_KEY_MISSING);

  return rpc::WithReason(
      InvalidArgument("an update must not change the value of the shard key ", pattern_.ToString(),
                      ", unless it changes one document, ", knows_version_02_.ok() ? "" : "no resharding runs, ",
                      "and it is part of a transaction or has that key in its filter"),
      v1::ErrorDetail::SHARD_KEY_CHANGED);
}

absl::Status Modification::CheckForReplicas(std::string_view document) const {
  if (knows_version_02_.ok()) return absl::OkStatus();
  const absl::Status status = document::ValidateForOlderVersions(document);
  if (!status.ok() && absl::IsUnavailable(knows_version_02_)) return knows_version_02_;
  return rpc::WithReason(Annotate(status, "after the update"), v1::ErrorDetail::BAD_UPDATE);
}

absl::StatusOr<std::string> Modification::Apply(std::string_view document, std::string_view shard_key, int64_t wall_ms,
                                                std::string* paths) const {
  auto changed =
      update_.ApplyToMatch(filter_, document, TimeFor(update_, now_ms_, wall_ms), KeptPaths(), next_timestamp_, paths);
  if (!changed.ok()) return rpc::WithReason(changed.status(), v1::ErrorDetail::BAD_UPDATE);
  FillTimestamps(&*changed);
  if (may_change_shard_key_) {
    absl::Status status = CheckShardKey(*changed, shard_key);
    if (rpc::ReasonOf(status) == v1::ErrorDetail::SHARD_KEY_MISSING) {
      // The old document had the shard key, so the update has removed it.
      return rpc::WithReason(Annotate(status, "an update must leave a valid shard key"),
                             v1::ErrorDetail::SHARD_KEY_CHANGED);
    }
    if (!allows_key_change_ && !status.ok()) return defers_key_change_ ? rpc::NeedsTransaction() : status;
  }
  TERRANE_RETURN_IF_ERROR(CheckForReplicas(*changed));
  TERRANE_RETURN_IF_ERROR(check_.Check(*changed, document));
  return changed;
}

void Modification::AllowKeyChange(const Core& core, const CallState& call, CopyId copy) {
  if (call.statement == nullptr || !may_change_shard_key_ || deletes() || !call.statement->may_change_key()) return;
  // A resharding gets the deletion and the insert in any order, and older versions keep no rivals (rivals.h).
  const auto ownership = core.applier->View();
  const auto is_resharded = [](const OwnedChunk* chunk) { return !chunk->next_shard_key.empty(); };
  allows_key_change_ = knows_version_02_.ok() || (core.proposer->Knows(kPrepareLevel) &&
                                                  std::ranges::none_of(ownership->OfCopy(copy), is_resharded));
}

absl::Status Modification::ParseReturned(const v1::ReturnedDocument& returned) {
  returns_ = true;
  returns_after_ = returned.after() && !deletes();
  if (returned.projection().empty()) return absl::OkStatus();
  TERRANE_ASSIGN_OR_RETURN(projection_, ParseProjection(returned.projection(), now_ms_, collation_));
  return absl::OkStatus();
}

absl::Status Modification::SetAnswer(std::optional<std::string_view> before, std::optional<std::string_view> after,
                                     v1::RetryRecord* counts) const {
  if (!returns_) return absl::OkStatus();
  const std::optional<std::string_view> document = returns_after_ ? after : before;
  v1::RetryRecord::Answer* answer = counts->mutable_answer();
  answer->set_found(document.has_value());
  if (!document) return absl::OkStatus();
  document::Evaluation evaluation(now_ms_, static_cast<uint64_t>(now_ms_), collation_);
  TERRANE_ASSIGN_OR_RETURN(*answer->mutable_document(), Project(projection_, *document, filter_, &evaluation));
  return absl::OkStatus();
}

absl::Status Modification::Change(std::string_view document, std::string_view shard_key, int64_t wall_ms,
                                  v1::Change* change, v1::RetryRecord* counts) const {
  if (defers_all_) return rpc::NeedsTransaction();
  counts->set_matched(1);
  if (deletes()) {
    counts->set_deleted(1);
    change->set_deleted(true);
    return SetAnswer(document, std::nullopt, counts);
  }
  std::string paths;
  TERRANE_ASSIGN_OR_RETURN(std::string changed,
                           Apply(document, shard_key, wall_ms, knows_version_02_.ok() ? &paths : nullptr));
  TERRANE_RETURN_IF_ERROR(SetAnswer(document, changed, counts));
  if (changed == document) return absl::OkStatus();
  counts->set_modified(1);
  if (allows_key_change_ && !CheckShardKey(changed, shard_key).ok()) change->set_deleted(true);
  change->set_document(std::move(changed));
  if (!paths.empty()) change->set_paths(std::move(paths));
  change->set_replaced(kind_ == v1::WriteStatement::REPLACE);
  return absl::OkStatus();
}

absl::StatusOr<std::string> Modification::Upsert(std::optional<std::string_view> shard_key, int64_t wall_ms) const {
  auto made = update_.ApplyAsUpsert(plain_filter_.value_or(filter_), TimeFor(update_, now_ms_, wall_ms), KeptPaths(),
                                    next_timestamp_);
  if (!made.ok()) return rpc::WithReason(made.status(), v1::ErrorDetail::BAD_UPDATE);
  std::string document = document::WithId(*made);
  FillTimestamps(&document);
  if (shard_key) {
    const absl::Status key = CheckShardKey(document, *shard_key);
    if (!allows_key_change_ || rpc::ReasonOf(key) != v1::ErrorDetail::SHARD_KEY_CHANGED) TERRANE_RETURN_IF_ERROR(key);
  }
  TERRANE_RETURN_IF_ERROR(CheckForReplicas(document));
  TERRANE_RETURN_IF_ERROR(check_.Check(document));
  return document;
}

absl::Status Modification::Insert(std::string document, std::string_view shard_key, std::string_view id,
                                  bool id_is_taken, v1::Change* change, v1::RetryRecord* counts) const {
  TERRANE_ASSIGN_OR_RETURN(const std::string own_id, document::EncodeIdFromDocument(document));
  if (own_id != id) return InvalidArgument("the upserted document has another _id than the request");
  std::string named_id = document::Builder().Append("_id", *document::FindDirect(document, "_id")).Finish();
  if (id_is_taken) {
    v1::ErrorDetail detail;
    detail.set_reason(v1::ErrorDetail::DUPLICATE_KEY);
    detail.mutable_duplicate()->set_index("_id_");
    detail.mutable_duplicate()->set_key(document::Builder().Append("_id", 1).Finish());
    detail.mutable_duplicate()->set_values(std::move(named_id));
    return rpc::WithDetail(absl::AlreadyExistsError("a document with this _id is there, but the filter excludes it"),
                           detail);
  }
  counts->set_inserted(1);
  counts->set_upserted_id(std::move(named_id));
  TERRANE_RETURN_IF_ERROR(SetAnswer(std::nullopt, document, counts));
  if (allows_key_change_ && !CheckShardKey(document, shard_key).ok()) change->set_deleted(true);
  change->set_document(std::move(document));
  return absl::OkStatus();
}

}  // namespace terrane::shard
