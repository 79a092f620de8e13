#include "shard/read/request_query.h"

#include <optional>

#include "common/base/status.h"
#include "document/search/ranked_filter.h"
#include "net/rpc/status.h"

namespace terrane::shard {

absl::StatusOr<document::Filter> ParseFilter(std::string_view bson, int64_t now_ms) {
  if (bson.empty()) return document::Filter();
  auto filter = document::Filter::Parse(bson, now_ms == 0 ? std::nullopt : std::optional(now_ms));
  if (!filter.ok()) return rpc::WithReason(filter.status(), terrane::v1::ErrorDetail::BAD_FILTER);
  return filter;
}

absl::StatusOr<document::Projection> ParseProjection(std::string_view bson, int64_t now_ms,
                                                     document::Collation collation) {
  if (bson.empty()) return document::Projection();
  auto projection = document::Projection::Parse(bson, &collation);
  absl::Status status = projection.status();
  if (status.ok() && projection->depends_on_statement() && now_ms == 0) {
    status = InvalidArgument("projection: $$NOW and $rand need the time of the request");
  }
  if (!status.ok()) return rpc::WithReason(std::move(status), terrane::v1::ErrorDetail::BAD_FILTER);
  return projection;
}

absl::StatusOr<document::SortOrder> ParseSort(std::string_view bson) {
  auto order = document::SortOrder::Parse(bson);
  if (!order.ok()) return rpc::WithReason(order.status(), terrane::v1::ErrorDetail::BAD_FILTER);
  return order;
}

int64_t PageBytes(int64_t requested) {
  return requested == 0 ? kUsualPageBytes : std::min(requested, 32 * kUsualPageBytes);
}

absl::StatusOr<std::string> Project(const document::Projection& projection, std::string_view document,
                                    const document::Filter& filter, document::Evaluation* evaluation) {
  const bool keeps_meta = document::WantsMeta(filter);
  const std::string with_meta = keeps_meta || projection.uses_meta() ? document::WithMeta(filter, document) : "";
  if (!with_meta.empty()) document = with_meta;
  if (projection.keeps_everything()) return std::string(document);
  auto result = projection.Apply(document, filter, evaluation);
  if (!result.ok()) return rpc::WithReason(result.status(), terrane::v1::ErrorDetail::BAD_FILTER);
  if (!with_meta.empty() && !keeps_meta) document::DropMeta(&*result);
  return result;
}

absl::StatusOr<std::string_view> Project(const document::Projection& projection, std::string_view document,
                                         const document::Filter& filter, document::Evaluation* evaluation,
                                         std::string* buffer) {
  if (projection.keeps_everything() && !document::WantsMeta(filter)) return document;
  TERRANE_ASSIGN_OR_RETURN(*buffer, Project(projection, document, filter, evaluation));
  return *buffer;
}

std::optional<std::vector<std::string>> PathsOfProjection(std::string_view projection,
                                                          const terrane::v1::SearchOptions& options) {
  if (projection.empty()) return std::nullopt;
  std::vector<std::string> paths;
  bool names_id = false;
  for (const document::Field& field : document::Fields(projection)) {
    const bool is_flag = field.value.type() == document::Type::kBool || field.value.IsNumber();
    const bool is_kept = is_flag && document::IsTrue(field.value);
    if (!is_flag || field.name.ends_with('$') || (!is_kept && field.name != "_id")) return std::nullopt;
    names_id = names_id || field.name == "_id";
    if (is_kept) paths.emplace_back(field.name);
  }
  if (paths.empty()) return std::nullopt;
  if (!names_id) paths.emplace_back("_id");
  return paths.size() == 1 || options.in_index_order() ? std::optional(std::move(paths)) : std::nullopt;
}

absl::Status BindFilter(const IndexesOfCopy* indexes, document::Filter* filter) {
  if (document::RankingOf(*filter) == nullptr) return absl::OkStatus();
  std::vector<const document::IndexKey*> keys;
  for (const CopyIndex& index : indexes != nullptr ? indexes->indexes : std::span<const CopyIndex>()) {
    if (!index.Is(v1::CopyIndex::FAILED) && !index.IsVariant() && !index.record.definition().hidden())
      keys.push_back(index.key.get());
  }
  absl::StatusOr<document::Filter> bound = filter->BoundTo(keys);
  if (!bound.ok()) return rpc::WithReason(bound.status(), v1::ErrorDetail::BAD_FILTER);
  *filter = *std::move(bound);
  return absl::OkStatus();
}

}  // namespace terrane::shard
