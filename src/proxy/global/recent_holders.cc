#include "proxy/global/recent_holders.h"

#include <xxhash.h>

#include <utility>

namespace terrane::proxy {

RecentHolders::Name RecentHolders::NameOf(CollectionId collection, CollectionId entries, std::string_view value) {
  return XXH3_64bits_withSeed(value.data(), value.size(), uint64_t{collection.value()} << 32U | entries.value());
}

std::optional<RecentHolders::Place> RecentHolders::Find(Name name) {
  Stripe& stripe = stripes_[name % kStripes];
  const MutexLock lock(stripe.mutex);
  if (const auto found = stripe.newer.find(name); found != stripe.newer.end()) return found->second;
  auto old = stripe.older.extract(name);
  if (old.empty()) return std::nullopt;
  AddTo(stripe, name, old.mapped());
  return std::move(old.mapped());
}

void RecentHolders::Add(Name name, const Place& place) {
  Stripe& stripe = stripes_[name % kStripes];
  const MutexLock lock(stripe.mutex);
  AddTo(stripe, name, place);
}

void RecentHolders::Forget(Name name) {
  Stripe& stripe = stripes_[name % kStripes];
  const MutexLock lock(stripe.mutex);
  stripe.newer.erase(name);
  stripe.older.erase(name);
}

void RecentHolders::AddTo(Stripe& stripe, Name name, const Place& place) const {
  // A table has up to twice as many slots as places.
  const size_t bytes = 2 * (sizeof name + sizeof place) + place.shard_key.size() + place.id.size();
  if (bytes > bytes_of_generation_) return;
  if (stripe.bytes_of_newer + bytes > bytes_of_generation_) {
    stripe.older = std::exchange(stripe.newer, {});
    stripe.bytes_of_newer = 0;
  }
  stripe.newer.insert_or_assign(name, place);
  stripe.bytes_of_newer += bytes;
}

}  // namespace terrane::proxy
