#include "shard/server/damage_handler.h"

#include "common/runtime/end_refused.h"

namespace terrane::shard {

bool DamageHandler::TakeOver(const absl::Status& why) {
  {
    const MutexLock lock(mutex_);
    if (stopped_) return true;
    if (!log_opened_) {
      met_early_.Update(why);
      return true;
    }
  }
  return log_()->StateIsDamaged(why);
}

void DamageHandler::OnLogOpened() {
  MutexLock lock(mutex_);
  log_opened_ = true;
  const absl::Status met = std::exchange(met_early_, absl::OkStatus());
  lock.unlock();
  if (!met.ok() && !TakeOver(met)) EndRefused("shard", "the store is damaged, and no other replica has its data", met);
}

void DamageHandler::Stop() {
  const MutexLock lock(mutex_);
  stopped_ = true;
}

}  // namespace terrane::shard
