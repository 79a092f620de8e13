#include "metadata/jobs/running_restores.h"

#include "common/base/status.h"
#include "metadata/state/state.h"

namespace terrane::metadata {
namespace {

// The ids of steps are random, and too long to type.
std::string JobIdOfStep(uint64_t step) {
  constexpr uint64_t kSixDigits = 1'000'000;
  return StrCat(kRestoreJobPrefix, step % kSixDigits);
}

}  // namespace

v1::RenewStepResponse RunningRestores::Hear(const State& state, const v1::RenewStepRequest& request) {
  if (request.progress().empty()) return {};
  const MutexLock lock(mutex_);
  std::erase_if(known_, [&state](const auto& one) { return state.steps().Find(one.first) == nullptr; });
  Known& known = known_[request.step()];
  known.progress = request.progress();
  return known.wish;
}

absl::Status RunningRestores::Steer(const State& state, const std::string& id, v1::JobWish wish) {
  if (wish != v1::PAUSE_JOB && wish != v1::RESUME_JOB && wish != v1::CANCEL_JOB)
    return InvalidArgument("wish: a restore takes PAUSE_JOB, RESUME_JOB or CANCEL_JOB");
  const MutexLock lock(mutex_);
  for (auto& [step, known] : known_) {
    const v1::CatalogStep* const open = state.steps().Find(step);
    if (JobIdOfStep(step) != id || open == nullptr || open->stage() != v1::CatalogStep::RUNNING) continue;
    known.wish.set_paused(wish == v1::PAUSE_JOB);
    if (wish == v1::CANCEL_JOB) known.wish.set_cancelled(true);
    return absl::OkStatus();
  }
  return NotFound("no job ", id, " (terrane job list)");
}

std::vector<v1::JobInfo> RunningRestores::List(const State& state) const {
  std::vector<v1::JobInfo> jobs;
  const MutexLock lock(mutex_);
  for (const auto& [step, known] : known_) {
    const v1::CatalogStep* const open = state.steps().Find(step);
    if (open == nullptr || open->stage() != v1::CatalogStep::RUNNING) continue;
    v1::JobInfo& job = jobs.emplace_back();
    job.set_id(JobIdOfStep(step));
    job.set_kind(v1::JobInfo::RESTORE);
    job.set_state(known.wish.cancelled() ? v1::JobInfo::UNDOING
                  : known.wish.paused()  ? v1::JobInfo::PAUSED
                                         : v1::JobInfo::RUNNING);
    constexpr std::string_view kKind = "the restore of ";
    job.set_subject(open->what().substr(open->what().starts_with(kKind) ? kKind.size() : 0));
    job.set_progress(known.progress);
  }
  return jobs;
}

}  // namespace terrane::metadata
