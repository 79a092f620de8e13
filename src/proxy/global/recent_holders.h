// Remembers which documents have had the values of recent lookups, so that the next one can skip the entry of the global index.
//
// A place is only a guess. It is right if the document there matches the filter, because no other document has the value then.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "common/base/ids.h"
#include "common/base/mutex.h"

namespace terrane::proxy {

// Thread-safe; does not block.
class RecentHolders {
 public:
  // Two values with the same name only disturb each other.
  using Name = uint64_t;
  static Name NameOf(CollectionId collection, CollectionId entries, std::string_view value);

  struct Place {
    std::string shard_key;  // this field and the next: encoded
    std::string id;
  };

  // It keeps the places that were used last, in about so much memory.
  explicit RecentHolders(size_t most_bytes = size_t{32} << 20) : bytes_of_generation_(most_bytes / kStripes / 2) {}

  std::optional<Place> Find(Name name);
  void Add(Name name, const Place& place);
  void Forget(Name name);

 private:
  static constexpr size_t kStripes = 64;

  struct alignas(64) Stripe {
    Mutex mutex;
    absl::flat_hash_map<Name, Place> newer ABSL_GUARDED_BY(mutex);
    absl::flat_hash_map<Name, Place> older ABSL_GUARDED_BY(mutex);
    size_t bytes_of_newer ABSL_GUARDED_BY(mutex) = 0;
  };

  void AddTo(Stripe& stripe, Name name, const Place& place) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(stripe.mutex);

  const size_t bytes_of_generation_;
  std::array<Stripe, kStripes> stripes_;
};

}  // namespace terrane::proxy
