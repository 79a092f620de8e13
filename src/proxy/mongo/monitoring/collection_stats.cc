// $collStats.
#include "proxy/mongo/admin.h"
#include "proxy/mongo/catalog/sizes.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/monitoring/counting.h"
#include "proxy/mongo/monitoring/latencies.h"
#include "proxy/mongo/monitoring/proxy_questions.h"
#include "proxy/mongo/server/replica_set.h"

namespace terrane::mongo {
namespace {

// Tools ask one mongos for the whole cluster, but each member of a replica set for itself.
Task MeasureUsage(Command& command, v1::CollectionUsage* usage) {
  v1::ProxyQuestion question;
  v1::ProxyAnswers answers;
  question.set_usage(IdForUsage(command));
  const bool all_proxies = ShowsShards(command);
  TERRANE_CO_RETURN_IF_ERROR(co_await AskProxies(command, question, all_proxies, &answers));
  AppendIncomplete(command, answers);
  for (const v1::ProxyAnswer& answer : answers.answers()) AddUsage(answer.usage(), usage);
  co_return absl::OkStatus();
}

}  // namespace

Task ReportCollection(Command& command, std::string_view options, Documents* documents) {
  Arguments fields("$collStats", options);
  Arguments of_storage("storageStats", fields.Document("storageStats"));
  Arguments of_latency("latencyStats", fields.Document("latencyStats"));
  const int64_t scale = ReadScale(of_storage);
  const bool histograms = of_latency.Flag("histograms");
  fields.Fail(of_storage.status());
  fields.Fail(of_latency.status());
  const bool storage = fields.Any("storageStats").has_value(), count = fields.Any("count").has_value();
  const bool latency = fields.Any("latencyStats").has_value(), scans = fields.Any("queryExecStats").has_value();
  TERRANE_CO_RETURN_IF_ERROR(fields.Finish());

  CollectionSizes sizes;
  const bool needs_collection = storage || count || scans;
  if (needs_collection || (ShowsShards(command) && !latency && IdForUsage(command) != 0 && RefuseView(command).ok()))
    TERRANE_CO_RETURN_IF_ERROR(co_await MeasureCollection(command, &sizes));
  if (sizes.shards.empty() || !ShowsShards(command)) {
    sizes.shards.clear();
    sizes.shards[""] = sizes.total;
  }
  v1::CollectionUsage usage;
  if (latency || scans) TERRANE_CO_RETURN_IF_ERROR(co_await MeasureUsage(command, &usage));

  for (const auto& [shard, size] : sizes.shards) {
    // Proxies measure whole requests, so one document has the figures of all shards.
    const bool is_first = documents->empty();
    Builder report = Object("ns", command.collection);
    if (!shard.empty()) report.Append("shard", shard);
    report.Append("host", ReportedHost(command.shared))
        .Append("localTime", Value::Date(Clock::System()->Wall().count()));
    if (latency && is_first) report.Append("latencyStats", LatencyStats(usage, v1::Latencies(), histograms));
    if (storage) report.Append("storageStats", StorageStats(size, sizes, scale));
    if (count) report.Append("count", Narrow(size.documents));
    if (scans && is_first) report.Append("queryExecStats", Object("collectionScans", CollectionScans(usage)));
    documents->push_back(report.Finish());
  }
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
