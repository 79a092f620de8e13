// Estimates from a sample of the requests how many each chunk serves, and which keys they name.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "migration/ownership/ownership.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// Sets the shape and its key. `keys` are those of the chunk's samples, the oldest first. Pure.
void FindShape(const std::vector<std::string_view>& keys, terrane::v1::ChunkMeasure* measure);

// Thread-safe. Has no clock of its own.
class LoadMeter {
 public:
  static constexpr std::chrono::seconds kWindow{20};

  // Whether the caller should Add this request. Cheap.
  bool Wants() const;
  // `one_key`: the request names this key. Otherwise it searches a range that begins with it.
  void Add(CopyId copy, std::string_view key, bool one_key);

  // Call it about once a second while the replica leads. The samples since the last call stand for so many requests.
  void Tick(MonotonicTime now, uint64_t requests, const Ownership& ownership);
  // All records of the shard, also of copies that it does not own: the metadata service may know better.
  terrane::v1::MeasureResponse Measure(const Ownership& ownership) const;

 private:
  struct Sample {
    CopyId copy;
    std::string key;
    bool one_key = false;
  };
  struct Second {
    MonotonicTime began{0};
    double weight = 0;  // requests for each sample
    std::vector<Sample> samples;
  };

  std::atomic<uint32_t> one_in_{8};
  Mutex new_mutex_;  // separate, so that requests never wait for Measure
  std::vector<Sample> new_ ABSL_GUARDED_BY(new_mutex_);
  mutable Mutex mutex_;
  std::deque<Second> seconds_ ABSL_GUARDED_BY(mutex_);
  MonotonicTime ticked_ ABSL_GUARDED_BY(mutex_){0};
  std::map<CopyId, MonotonicTime> served_since_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::shard
