#include "proxy/write/upserted.h"

#include "cluster/routing/write_options.h"
#include "common/base/hybrid_clock.h"
#include "document/builder.h"
#include "document/expression/expression.h"
#include "document/server_timestamps.h"
#include "proxy/read/query_plan.h"

namespace terrane::proxy {

absl::StatusOr<Upserted> MakeUpserted(const WriteContext& context, const v1::WriteStatement& statement) {
  const int64_t now_ms = context.NowMs();
  TERRANE_ASSIGN_OR_RETURN(const document::Collation collation, routing::CollationOf(statement));
  const std::string all = document::Builder().Finish();
  TERRANE_ASSIGN_OR_RETURN(const document::Filter filter,
                           document::Filter::Parse(statement.filter().empty() ? all : statement.filter()));
  TERRANE_ASSIGN_OR_RETURN(const document::Update update, routing::UpdateOf(statement, collation));
  const std::span<const std::string> key_paths = context.collection->pattern.visible_paths();
  Upserted upserted;
  upserted.needs_timestamps = update.is_replacement() && context.caller->waivers().empty_timestamps &&
                              document::HasEmptyTimestamps(statement.update(), key_paths);
  const auto stand_in = [&] {
    upserted.needs_timestamps = true;
    return document::TimestampOf(HybridSpan(WallTime(now_ms)));
  };
  TERRANE_ASSIGN_OR_RETURN(const std::string bson, update.ApplyAsUpsert(filter, now_ms, key_paths, stand_in));
  TERRANE_ASSIGN_OR_RETURN(upserted.made, MakeNewDocument(*context.collection, v1::BSON, bson, std::nullopt,
                                                          context.Map()->feature_level()));
  upserted.has_new_id = !document::FindDirect(bson, "_id");
  upserted.counts.set_upserted_id(IdOf(upserted.made.document));
  if (statement.has_returned()) upserted.counts.mutable_answer()->set_found(statement.returned().after());
  if (!statement.returned().after()) return upserted;
  TERRANE_ASSIGN_OR_RETURN(
      const PlannedProjection projection,
      PlanProjection(v1::BSON, statement.returned().projection(), routing::FilterWithOptions(statement), now_ms));
  document::Evaluation evaluation(now_ms, static_cast<uint64_t>(now_ms), collation);
  TERRANE_ASSIGN_OR_RETURN(*upserted.counts.mutable_answer()->mutable_document(),
                           projection.parsed.Apply(upserted.made.document, filter, &evaluation));
  return upserted;
}

}  // namespace terrane::proxy
