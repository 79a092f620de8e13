// How many commands a proxy has run and how long they took: in all, by name, and by collection.
//
// A command touches only the stripe of its core. What it means for its collection waits there, and joins the one table of
// collections in a batch. So that table needs its memory once, and its lock seldom.
#pragma once

#include <array>
#include <functional>
#include <map>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/node_hash_map.h"
#include "common/base/mutex.h"
#include "proxy/mongo/monitoring/counters.h"
#include "terrane/v1/proxy_questions.pb.h"

namespace terrane::mongo {

// What a connection is busy with. The time of a command that awaits news is no latency.
enum class Doing : uint8_t { kNothing, kReading, kWriting, kOther, kAwaitingChanges, kAwaitingTopology };

// Thread-safe.
class Usage {
 public:
  struct Sample {
    int64_t micros = 0;
    uint32_t collection = 0;  // its id; 0: none
    Kind kind = Kind::kCommand;
    Doing doing = Doing::kOther;
    bool scans = false;
    bool tails = false;
  };
  // `name` must be valid for ever.
  void AddCommand(std::string_view name, bool failed, const Sample& sample);
  // For a part of a command. It counts only for its collection.
  void AddPart(const Sample& sample);
  void AddTransaction(int64_t micros);

  struct Calls {
    int64_t total = 0;
    int64_t failed = 0;
  };
  struct Totals {
    std::map<std::string_view, Calls> calls;
    v1::CollectionUsage latencies;
    v1::Latencies transactions;
  };
  Totals Sum() const;

  struct Time {
    int64_t count = 0;
    int64_t micros = 0;
  };
  struct Times {
    uint32_t collection = 0;
    Time total;
    Time writing;
    std::array<Time, kKindCount> by_kind;
  };
  // These three may block for some milliseconds.
  std::vector<Times> TimesOfCollections();
  v1::CollectionUsage Of(uint32_t collection);
  void ForgetDropped(const std::function<bool(uint32_t)>& exists);

 private:
  struct OfCore {
    absl::flat_hash_map<const char*, std::pair<std::string_view, Calls>> calls;  // by the address of the name
    v1::CollectionUsage latencies;
    v1::Latencies transactions;
    std::vector<Sample> waiting;
  };
  struct OfCollection {
    std::array<Time, kKindCount> by_kind;
    v1::CollectionUsage latencies;
  };
  using Stripes = CoreStripes<OfCore>;

  void Queue(const Sample& sample, Stripes::Stripe* stripe) ABSL_EXCLUSIVE_LOCKS_REQUIRED(stripe->mutex);
  void Merge(const std::vector<Sample>& samples) ABSL_EXCLUSIVE_LOCKS_REQUIRED(collections_mutex_);
  void MergeAll() ABSL_EXCLUSIVE_LOCKS_REQUIRED(collections_mutex_);

  Stripes stripes_;
  Mutex collections_mutex_;  // a command never waits for it
  absl::node_hash_map<uint32_t, OfCollection> collections_ ABSL_GUARDED_BY(collections_mutex_);
};

}  // namespace terrane::mongo
