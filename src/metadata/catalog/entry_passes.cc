#include "metadata/catalog/entry_passes.h"

#include <algorithm>

namespace terrane::metadata {
namespace {

constexpr std::chrono::seconds kTimeForEntryWork(15);
constexpr std::chrono::milliseconds kRestAfterFailedWork(200);
constexpr std::chrono::seconds kLifeOfUnaskedPass(60);
constexpr size_t kMostNamedDuplicates = 1000;

}  // namespace

EntryPasses::Progress EntryPasses::Ask(const std::string& name,
                                       const std::function<std::vector<v1::EntryWork>()>& divide, MonotonicTime now) {
  const MutexLock lock(mutex_);
  const auto [known, is_new] = passes_.try_emplace(name);
  Pass& pass = known->second;
  if (is_new) {
    for (v1::EntryWork& work : divide()) pass.left.push_back({std::move(work), now});
    pass.progress.advanced = now;
    pass.progress.is_done = pass.left.empty();
  }
  pass.asked = now;
  return pass.progress;
}

std::optional<EntryPasses::Progress> EntryPasses::Find(const std::string& name) const {
  const MutexLock lock(mutex_);
  const auto pass = passes_.find(name);
  return pass == passes_.end() ? std::nullopt : std::optional(pass->second.progress);
}

void EntryPasses::End(const std::string& name) {
  const MutexLock lock(mutex_);
  passes_.erase(name);
}

void EntryPasses::Pass::Take(const v1::EntryReport& report, MonotonicTime now) {
  const auto step = std::ranges::find(left, report.ticket(), [](const Step& one) { return one.work.ticket(); });
  if (step == left.end()) return;
  progress.seen += report.seen();
  progress.found += report.found();
  progress.problem = report.problem();
  if (report.problem().empty() || report.seen() > 0) progress.advanced = now;
  for (const v1::EntryReport::Duplicate& duplicate : report.duplicates()) {
    if (progress.duplicates.size() < kMostNamedDuplicates) progress.duplicates.push_back(duplicate);
  }
  step->work.clear_ticket();
  step->work.mutable_range()->set_min(report.reached());
  step->work.set_resume(report.resume());
  step->taken_until = report.problem().empty() ? now : now + kRestAfterFailedWork;
  if (report.done()) left.erase(step);
  progress.is_done = left.empty();
  if (!left.empty()) progress.reached = left.front().work.range().min();
}

EntryPasses::Step* EntryPasses::Pass::FreeStep(MonotonicTime now) {
  const auto step = std::ranges::find_if(left, [now](const Step& one) { return one.taken_until <= now; });
  return step == left.end() ? nullptr : &*step;
}

v1::EntryWork EntryPasses::Exchange(const v1::EntryReport& report, MonotonicTime now) {
  const MutexLock lock(mutex_);
  std::erase_if(passes_, [now](const auto& pass) { return now - pass.second.asked > kLifeOfUnaskedPass; });
  Pass* next = nullptr;  // they take turns
  for (auto& [name, pass] : passes_) {
    if (report.ticket() != 0) pass.Take(report, now);
    if (pass.FreeStep(now) != nullptr && (next == nullptr || pass.last_ticket < next->last_ticket)) next = &pass;
  }
  Step* const step = next != nullptr ? next->FreeStep(now) : nullptr;
  if (step == nullptr) return {};
  next->last_ticket = ++tickets_;
  step->work.set_ticket(tickets_);
  step->taken_until = now + kTimeForEntryWork;
  return step->work;
}

}  // namespace terrane::metadata
