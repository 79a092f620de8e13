#include "proxy/mongo/catalog/collection_kinds.h"

#include "common/limits/feature_level.h"
#include "document/collection_kind.h"
#include "document/schema_specs.h"
#include "proxy/mongo/catalog/index_specs.h"

namespace terrane::mongo {

void ReadTimeSeries(Arguments& arguments, v1::CollectionOptions* options) {
  if (!arguments.Any("timeseries")) return;
  const absl::StatusOr<v1::TimeSeries> series = document::TimeSeriesOf(arguments.Document("timeseries"));
  arguments.Fail(series.status());
  if (series.ok()) *options->mutable_time_series() = *series;
}

void ReadClusteredIndex(Arguments& arguments, v1::CollectionOptions* options) {
  constexpr std::string_view kName = "clusteredIndex";
  const std::optional<ValueView> given = arguments.Any(kName);
  if (!given || (given->type() == Type::kBool && !given->AsBool())) return;
  Arguments fields(kName, arguments.Document(kName));
  fields.Require("key");
  fields.Require("unique");
  if (const std::string_view key = fields.Document("key"); key.empty() || !SameKey(key, IdIndex().key()))
    fields.Fail(Error(Code::kInvalidIndexSpecificationOption, "the key of clusteredIndex must be {_id: 1}"));
  if (!fields.Flag("unique") || fields.Count("v").value_or(2) != 2)
    fields.Fail(Error(Code::kInvalidOptions, "clusteredIndex must have unique: true, and no version but 2"));
  const std::string_view name = fields.Text("name");
  options->set_clustered_index(name.empty() ? IdIndex().name() : std::string(name));
  arguments.Fail(fields.Finish());
}

absl::Status NeedsVersion02(const Command& command, std::string_view what) {
  if (command.shared.proxy.routes->Get()->feature_level() >= kVersion02Level) return absl::OkStatus();
  return Error(Code::kNotImplemented, what, " needs `terrane upgrade finish`");
}

absl::Status RefuseBuckets(const Command& command) {
  constexpr std::string_view kBuckets = "system.buckets.";
  const std::string_view name = std::string_view(command.collection).substr(command.request.database.size() + 1);
  if (!name.starts_with(kBuckets)) return absl::OkStatus();
  const std::string series = StrCat(command.request.database, ".", name.substr(kBuckets.size()));
  const auto map = command.shared.proxy.routes->Get();
  const routing::CollectionRoutes* const routes = map->FindCollection(series);
  if (routes == nullptr || routes->options == nullptr || !routes->options->has_time_series()) return absl::OkStatus();
  return Error(Code::kCommandNotSupported, "Terrane stores the time series ", series,
               " as ordinary documents, so its buckets cannot be dumped or restored. Leave it out. Copy it from a "
               "running MongoDB with `terrane import --from`, and save it with `terrane backup` or `terrane export`");
}

std::string SpecOfIdIndex(const v1::Index& index, const v1::CollectionOptions& options) {
  if (!options.has_clustered_index()) return options.has_time_series() ? "" : SpecOf(index);
  Builder spec = document::ClusteredSpecOf(options);
  if (options.has_expire_after_seconds()) spec.Append("expireAfterSeconds", options.expire_after_seconds());
  if (!index.collation().empty()) spec.AppendDocument("collation", index.collation());
  return spec.Append("clustered", true).Finish();
}

}  // namespace terrane::mongo
