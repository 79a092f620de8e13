// Durations in the buckets of MongoDB's histograms. Pure.
#pragma once

#include "proxy/mongo/bson.h"
#include "terrane/v1/proxy_questions.pb.h"

namespace terrane::mongo {

void RecordLatency(int64_t micros, v1::Latencies* latencies);
void AddLatencies(const v1::Latencies& more, v1::Latencies* sum);
void AddUsage(const v1::CollectionUsage& more, v1::CollectionUsage* sum);

// As in opLatencies and latencyStats.
Builder LatencyStats(const v1::CollectionUsage& usage, const v1::Latencies& transactions, bool with_histograms);
Builder CollectionScans(const v1::CollectionUsage& usage);

}  // namespace terrane::mongo
