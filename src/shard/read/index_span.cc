#include "shard/read/index_span.h"

#include <span>
#include <string>
#include <string_view>

#include "common/base/status.h"
#include "document/index/long_values.h"
#include "document/validate.h"
#include "net/rpc/status.h"
#include "shard/request_gate.h"
#include "storage/planner/intervals.h"

namespace terrane::shard {
namespace {

using SpanParts = std::span<const document::SortOrder::Part>;

absl::StatusOr<std::string> EncodeSpanBound(std::string_view name, std::string_view bound, SpanParts parts,
                                            document::Collation collation) {
  TERRANE_RETURN_IF_ERROR(Annotate(document::ValidateStructure(bound), name));
  absl::Status mismatch = InvalidArgument(name, " must have the fields of the hinted index, in their order");
  std::string values;
  for (const document::Field& field : document::Fields(bound)) {
    if (parts.empty() || field.name != parts.front().path) return mismatch;
    std::string value;
    collation.AppendKey(field.value, &value);
    if (value.size() > document::kWholeValueBytes)
      return InvalidArgument(name, ": the value of field '", field.name, "' has more than 16 KiB; use a filter");
    values += parts.front().descending ? search::Inverted(value) : value;
    parts = parts.subspan(1);
  }
  if (!parts.empty()) return mismatch;
  return values;
}

absl::Status ReadSpan(const terrane::v1::SearchOptions& options, SpanParts parts, document::Collation collation,
                      KeyRange* span) {
  if (!options.min().empty()) {
    TERRANE_ASSIGN_OR_RETURN(span->min, EncodeSpanBound("min", options.min(), parts, collation));
  }
  if (!options.max().empty()) {
    TERRANE_ASSIGN_OR_RETURN(span->max, EncodeSpanBound("max", options.max(), parts, collation));
  }
  return span->Empty() ? InvalidArgument("max must come after min in the hinted index") : absl::OkStatus();
}

absl::Status SetSpanOfHint(const terrane::v1::SearchOptions& options, search::Schema* schema) {
  using Kind = document::IndexKey::Kind;
  if (!schema->forced) {
    if (options.hint_name() != "_id_") return InvalidArgument("min and max need the hint of an index that exists");
    const document::SortOrder::Part id{"_id"};
    return ReadSpan(options, {&id, 1}, {}, &schema->ids);
  }
  search::Index& index = schema->indexes.front();
  if (index.key->kind() != Kind::kPlain && index.key->kind() != Kind::kHashed)
    return InvalidArgument("min and max are not for the text, geo or wildcard index ", index.name);
  return ReadSpan(options, index.key->declared_parts(), index.key->collation(), &index.span);
}

}  // namespace

absl::Status SetSpan(const terrane::v1::SearchOptions& options, search::Schema* schema) {
  if (!options.entry().empty() && schema->forced) schema->indexes.front().span = RangeOfKey(options.entry());
  if (options.min().empty() && options.max().empty()) return absl::OkStatus();
  return rpc::WithReason(SetSpanOfHint(options, schema), terrane::v1::ErrorDetail::BAD_FILTER);
}

}  // namespace terrane::shard
