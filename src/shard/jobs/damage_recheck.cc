#include "shard/jobs/damage_recheck.h"

#include <filesystem>
#include <string>
#include <utility>

#include "storage/table_files.h"

namespace terrane::shard {
namespace {

constexpr std::chrono::seconds kBetweenRechecks(5);

}  // namespace

DamageRecheck::DamageRecheck(storage::Store* store, std::function<replication::ReplicatedLog*()> log)
    : store_(*store), log_(std::move(log)), periodic_(kBetweenRechecks, [this] { Recheck(); }) {}

void DamageRecheck::Stop() {
  stopping_ = true;
  periodic_.Stop();
}

void DamageRecheck::Recheck() {
  replication::ReplicatedLog* const log = log_();
  const std::string damage = log == nullptr ? "" : log->ToleratedDamage();
  // Checksums cannot show that other damage is gone, such as a wrong digest.
  if (damage.find(".sst") == std::string::npos) return;
  const storage::TableFiles tables = store_.Tables();
  for (const storage::LiveFile& file : tables.List()) {
    const bool is_named = damage.find(std::filesystem::path(file.path).filename().native()) != std::string::npos;
    if (is_named && !tables.Check(file, [this](uint64_t) { return !stopping_; }).ok()) return;
  }
  log->DamageIsGone(damage);
}

}  // namespace terrane::shard
