#include "shard/jobs/damage_recheck.h"

#include <algorithm>
#include <filesystem>
#include <string>
#include <utility>

namespace terrane::shard {
namespace {

constexpr std::chrono::seconds kBetweenRechecks(5);

}  // namespace

bool FileDamageIsGone(const storage::TableFiles& tables, const std::string& damage,
                      const storage::TableFiles::Pace& pace) {
  if (damage.find(".sst") == std::string::npos) return false;
  return std::ranges::all_of(tables.List(), [&](const storage::LiveFile& file) {
    const bool is_named = damage.find(std::filesystem::path(file.path).filename().native()) != std::string::npos;
    return !is_named || tables.Check(file, pace).ok();
  });
}

DamageRecheck::DamageRecheck(storage::Store* store, std::function<replication::ReplicatedLog*()> log)
    : store_(*store), log_(std::move(log)), periodic_(kBetweenRechecks, [this] { Recheck(); }) {}

void DamageRecheck::Stop() {
  stopping_ = true;
  periodic_.Stop();
}

void DamageRecheck::Recheck() {
  replication::ReplicatedLog* const log = log_();
  const std::string damage = log == nullptr ? "" : log->ToleratedDamage();
  if (!damage.empty() && FileDamageIsGone(store_.Tables(), damage, [this](uint64_t) { return !stopping_; }))
    log->DamageIsGone(damage);
}

}  // namespace terrane::shard
