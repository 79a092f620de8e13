#include "shard/state/refused_commits.h"

#include <string>

#include "absl/strings/numbers.h"
#include "common/base/hybrid_clock.h"
#include "common/base/status.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

constexpr std::string_view kRefusalCountRecord = "refused_commits";
constexpr std::string_view kListedSinceRecord = "outcomes_listed_since";

std::string RefusalRecord(uint64_t slot) {
  return StrCat("refused_commit/", slot);
}

// 0 if the record is missing.
absl::StatusOr<uint64_t> LoadDecimal(const storage::ReadView& view, std::string_view name) {
  TERRANE_ASSIGN_OR_RETURN(const auto text, view.GetState(name));
  uint64_t number = 0;
  if (text && !absl::SimpleAtoi(*text, &number)) return DataLoss("the record ", name, " is damaged");
  return number;
}

bool RefusalHasEnded(uint64_t began, uint64_t now) {
  return began + HybridSpan(RefusedCommits::kLifetime) < now;
}

}  // namespace

absl::Status RefusedCommits::Load(const storage::ReadView& view) {
  TERRANE_ASSIGN_OR_RETURN(listed_since_, LoadDecimal(view, kListedSinceRecord));
  TERRANE_ASSIGN_OR_RETURN(const uint64_t count, LoadDecimal(view, kRefusalCountRecord));
  // As the last Add has left them.
  std::deque<std::pair<LatchName, uint64_t>> by_age;
  while (by_age.size() < std::min(count, slots_)) {
    const std::string name = RefusalRecord((count - 1 - by_age.size()) % slots_);
    TERRANE_ASSIGN_OR_RETURN(const auto bytes, view.GetState(name));
    v1::RefuseCommit record;
    if (!bytes || !record.ParseFromString(*bytes)) return DataLoss("the record ", name, " is missing or damaged");
    if (!by_age.empty() && RefusalHasEnded(record.time(), by_age.back().second)) break;
    by_age.emplace_front(OutcomeLatch(record.transaction()), record.time());
  }
  const MutexLock lock(mutex_);
  count_ = count;
  by_age_ = std::move(by_age);
  names_.clear();
  for (const auto& [name, time] : by_age_) names_.insert(name);
  return absl::OkStatus();
}

absl::Status RefusedCommits::Add(const v1::RetryId& transaction, uint64_t time, storage::ApplyBatch* batch) {
  const LatchName name = OutcomeLatch(transaction);
  const MutexLock lock(mutex_);
  if (names_.contains(name)) return absl::OkStatus();
  for (; !by_age_.empty() && RefusalHasEnded(by_age_.front().second, time); by_age_.pop_front())
    names_.erase(by_age_.front().first);
  if (by_age_.size() == slots_) {
    return absl::ResourceExhaustedError(
        StrCat("proxies have asked for ", slots_, " unknown transactions within ", kLifetime.count(), " s"));
  }
  names_.insert(name);
  by_age_.emplace_back(name, time);
  v1::RefuseCommit record;
  *record.mutable_transaction() = transaction;
  record.set_time(time);
  batch->PutState(RefusalRecord(count_++ % slots_), record.SerializeAsString());
  batch->PutState(kRefusalCountRecord, StrCat(count_));
  return absl::OkStatus();
}

void RefusedCommits::NoteUpgrade(uint64_t time, storage::ApplyBatch* batch) {
  listed_since_ = time;
  batch->PutState(kListedSinceRecord, StrCat(time));
}

bool RefusedCommits::Has(const v1::RetryId& transaction) const {
  const LatchName name = OutcomeLatch(transaction);
  const MutexLock lock(mutex_);
  return names_.contains(name);
}

}  // namespace terrane::shard
