#include "proxy/mongo/monitoring/usage.h"

#include <utility>

#include "proxy/mongo/monitoring/latencies.h"

namespace terrane::mongo {
namespace {

void RecordSample(const Usage::Sample& sample, v1::CollectionUsage* usage) {
  if (sample.doing == Doing::kReading) RecordLatency(sample.micros, usage->mutable_reads());
  if (sample.doing == Doing::kWriting) RecordLatency(sample.micros, usage->mutable_writes());
  if (sample.doing == Doing::kOther) RecordLatency(sample.micros, usage->mutable_commands());
  if (sample.scans) usage->set_scans(usage->scans() + 1);
  if (sample.scans && sample.tails) usage->set_tailing_scans(usage->tailing_scans() + 1);
}

}  // namespace

void Usage::AddCommand(std::string_view name, bool failed, const Sample& sample) {
  Stripes::Stripe& stripe = stripes_[Stripes::OfThisCore()];
  const MutexLock lock(stripe.mutex);
  auto& [known_name, calls] = stripe.value.calls[name.data()];
  known_name = name;
  ++calls.total;
  if (failed) ++calls.failed;
  RecordSample(sample, &stripe.value.latencies);
  Queue(sample, &stripe);
}

void Usage::AddPart(const Sample& sample) {
  Stripes::Stripe& stripe = stripes_[Stripes::OfThisCore()];
  const MutexLock lock(stripe.mutex);
  Queue(sample, &stripe);
}

void Usage::AddTransaction(int64_t micros) {
  Stripes::Stripe& stripe = stripes_[Stripes::OfThisCore()];
  const MutexLock lock(stripe.mutex);
  RecordLatency(micros, &stripe.value.transactions);
}

void Usage::Queue(const Sample& sample, Stripes::Stripe* stripe) {
  constexpr size_t kBatch = 128;
  if (sample.collection == 0) return;
  stripe->value.waiting.push_back(sample);
  if (stripe->value.waiting.size() % kBatch != 0) return;
  if (!collections_mutex_.try_lock()) return;
  const MutexLock lock(collections_mutex_, std::adopt_lock);
  Merge(stripe->value.waiting);
  stripe->value.waiting.clear();
}

void Usage::Merge(const std::vector<Sample>& samples) {
  for (const Sample& sample : samples) {
    OfCollection& collection = collections_[sample.collection];
    Time& time = collection.by_kind[static_cast<size_t>(sample.kind)];
    ++time.count;
    if (sample.doing != Doing::kAwaitingChanges) time.micros += sample.micros;
    RecordSample(sample, &collection.latencies);
  }
}

void Usage::MergeAll() {
  for (size_t i = 0; i < Stripes::kCount; ++i) {
    Stripes::Stripe& stripe = stripes_[i];
    MutexLock lock(stripe.mutex);
    const std::vector<Sample> samples = std::exchange(stripe.value.waiting, {});
    lock.unlock();
    Merge(samples);
  }
}

Usage::Totals Usage::Sum() const {
  Totals totals;
  for (size_t i = 0; i < Stripes::kCount; ++i) {
    Stripes::Stripe& stripe = stripes_[i];
    const MutexLock lock(stripe.mutex);
    for (const auto& [address, named] : stripe.value.calls) {
      Calls& sum = totals.calls[named.first];
      sum.total += named.second.total;
      sum.failed += named.second.failed;
    }
    AddUsage(stripe.value.latencies, &totals.latencies);
    AddLatencies(stripe.value.transactions, &totals.transactions);
  }
  return totals;
}

std::vector<Usage::Times> Usage::TimesOfCollections() {
  const MutexLock lock(collections_mutex_);
  MergeAll();
  std::vector<Times> all;
  all.reserve(collections_.size());
  for (const auto& [id, collection] : collections_) {
    Time total;
    for (const Time& time : collection.by_kind) total = {total.count + time.count, total.micros + time.micros};
    const v1::Latencies& writes = collection.latencies.writes();
    all.push_back({id, total, {writes.count(), writes.micros()}, collection.by_kind});
  }
  return all;
}

v1::CollectionUsage Usage::Of(uint32_t collection) {
  const MutexLock lock(collections_mutex_);
  MergeAll();
  const auto found = collections_.find(collection);
  return found == collections_.end() ? v1::CollectionUsage() : found->second.latencies;
}

void Usage::ForgetDropped(const std::function<bool(uint32_t)>& exists) {
  const MutexLock lock(collections_mutex_);
  MergeAll();
  absl::erase_if(collections_, [&](const auto& entry) { return !exists(entry.first); });
}

}  // namespace terrane::mongo
