#include "proxy/mongo/monitoring/latencies.h"

#include <algorithm>
#include <array>

#include "common/base/buckets.h"

namespace terrane::mongo {
namespace {

// In microseconds: 0 and the powers of two. From 2 ms to 2 s, there is also a bound halfway between those.
constexpr auto kLatencyBounds = [] {
  std::array<int64_t, 51> bounds{};
  size_t next = 1;
  for (int power = 1; next < bounds.size(); ++power) {
    bounds[next++] = int64_t{1} << power;
    if (power >= 11 && power <= 20) bounds[next++] = int64_t{3} << (power - 1);
  }
  return bounds;
}();

struct LatencyScale {
  static size_t BucketOf(int64_t micros) {
    const auto* const above = std::upper_bound(kLatencyBounds.begin() + 1, kLatencyBounds.end(), micros);
    return static_cast<size_t>(above - kLatencyBounds.begin()) - 1;
  }
};

Builder ShowLatencies(const v1::Latencies& latencies, bool with_histogram) {
  Builder shown;
  if (with_histogram) {
    ArrayBuilder histogram;
    for (int i = 0; i < latencies.buckets_size() && i < std::ssize(kLatencyBounds); ++i) {
      if (latencies.buckets(i) == 0) continue;
      histogram.Add(Object("micros", kLatencyBounds[static_cast<size_t>(i)]).Append("count", latencies.buckets(i)));
    }
    shown.Append("histogram", histogram);
  }
  return shown.Append("latency", latencies.micros()).Append("ops", latencies.count());
}

}  // namespace

void RecordLatency(int64_t micros, v1::Latencies* latencies) {
  latencies->set_count(latencies->count() + 1);
  latencies->set_micros(latencies->micros() + micros);
  Buckets<LatencyScale>::Record(micros, latencies->mutable_buckets());
}

void AddLatencies(const v1::Latencies& more, v1::Latencies* sum) {
  sum->set_count(sum->count() + more.count());
  sum->set_micros(sum->micros() + more.micros());
  Buckets<LatencyScale>::Merge(more.buckets(), sum->mutable_buckets());
}

void AddUsage(const v1::CollectionUsage& more, v1::CollectionUsage* sum) {
  AddLatencies(more.reads(), sum->mutable_reads());
  AddLatencies(more.writes(), sum->mutable_writes());
  AddLatencies(more.commands(), sum->mutable_commands());
  sum->set_scans(sum->scans() + more.scans());
  sum->set_tailing_scans(sum->tailing_scans() + more.tailing_scans());
}

Builder CollectionScans(const v1::CollectionUsage& usage) {
  return Object("total", usage.scans()).Append("nonTailable", usage.scans() - usage.tailing_scans());
}

Builder LatencyStats(const v1::CollectionUsage& usage, const v1::Latencies& transactions, bool with_histograms) {
  return Object("reads", ShowLatencies(usage.reads(), with_histograms))
      .Append("writes", ShowLatencies(usage.writes(), with_histograms))
      .Append("commands", ShowLatencies(usage.commands(), with_histograms))
      .Append("transactions", ShowLatencies(transactions, with_histograms));
}

}  // namespace terrane::mongo
