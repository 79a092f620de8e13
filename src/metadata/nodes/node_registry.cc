#include "metadata/nodes/node_registry.h"

namespace terrane::metadata {
namespace {

constexpr std::chrono::seconds kLongestRestart(20);
constexpr int kSilencesUntilSteady = 3;

std::chrono::milliseconds WholeMillis(MonotonicTime time) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(time);
}

}  // namespace

NodeRegistry::Answer NodeRegistry::Heard(const std::string& id, const Heartbeat& heartbeat,
                                         std::chrono::seconds long_silence) {
  MutexLock lock(mutex_);
  const MonotonicTime now = clock_->Now();
  const auto [entry, is_new] = reports_.try_emplace(id, Report{.first_heard = now, .heard = now});
  Report& report = entry->second;
  // A restart that the planner has asked for can take a while on a busy machine.
  if (now - report.heard >= long_silence && now >= report.may_restart_until)
    report.unsteady_until = now + kSilencesUntilSteady * long_silence;
  const bool is_news = is_new || heartbeat.wants_restart != report.wants_restart_since.has_value();
  report.heard = now;
  report.started = now - heartbeat.uptime;
  report.stops = heartbeat.stops;
  report.could_found = heartbeat.could_found;
  report.wants_restart_since =
      heartbeat.wants_restart ? std::optional(report.wants_restart_since.value_or(now)) : std::nullopt;
  if (!heartbeat.wants_restart && !heartbeat.stops) report.may_restart_until = MonotonicTime(0);
  return {.first_heard = report.first_heard, .is_news = is_news, .may_restart = now < report.may_restart_until};
}

void NodeRegistry::AllowRestart(const std::string& id) {
  MutexLock lock(mutex_);
  const auto report = reports_.find(id);
  if (report != reports_.end() && report->second.wants_restart_since)
    report->second.may_restart_until = clock_->Now() + kLongestRestart;
}

std::chrono::milliseconds NodeRegistry::Describe(const std::string& id, node_planner::Node* node) const {
  MutexLock lock(mutex_);
  const MonotonicTime now = clock_->Now();
  const auto entry = reports_.find(id);
  if (entry == reports_.end()) {
    node->answers = false;
    node->silent = WholeMillis(now - listening_since_);
    return node->silent;
  }
  const Report& report = entry->second;
  node->silent = WholeMillis(now - report.heard);
  node->answers = node->silent < kNodeSilence;
  node->stopping = report.stops && node->answers;
  node->restarting = now < report.may_restart_until;
  node->could_found = report.could_found;
  node->unsteady = now < report.unsteady_until;
  if (report.wants_restart_since) node->wants_restart = WholeMillis(now - *report.wants_restart_since);
  return WholeMillis(now - report.started);
}

bool NodeRegistry::Settled() const {
  MutexLock lock(mutex_);
  return clock_->Now() - listening_since_ >= kNodeSilence;
}

void NodeRegistry::Clear() {
  MutexLock lock(mutex_);
  reports_.clear();
  listening_since_ = clock_->Now();
}

}  // namespace terrane::metadata
