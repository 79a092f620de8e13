#include "metadata/reshard/resharder.h"

#include <utility>
#include <vector>

#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "metadata/node.h"
#include "metadata/reshard/reshard_stages.h"
#include "metadata/state/resharding.h"

namespace terrane::metadata {
namespace {

constexpr std::chrono::milliseconds kAfterFailedReshardStep(200);
constexpr std::chrono::milliseconds kBetweenLooksAtOldDocuments(500);
constexpr std::chrono::hours kWithoutResharding(1);

bool HasReshardingWork(const v1::Collection& collection) {
  if (!IsBeingResharded(collection)) return KeepsOldDocuments(collection);
  const v1::Resharding& record = collection.resharding();
  return !record.stopped() || record.stage() == v1::Resharding::SWITCHING || record.progress().fences_remain();
}

}  // namespace

struct Resharder::Pause {
  std::chrono::milliseconds length;
  bool ends_with_change = true;
};

void Resharder::Lead(std::optional<Term> term) {
  MutexLock lock(mutex_);
  term_ = term;
  waiting_.clear();
  loop_.Poke();
}

void Resharder::Changed() {
  loop_.Poke();
}

std::string Resharder::Waiting(uint64_t id) const {
  MutexLock lock(mutex_);
  return id == waiting_id_ ? waiting_ : "";
}

void Resharder::Stop() {
  loop_.Stop();
}

void Resharder::Run() {
  for (Pause pause{kWithoutResharding};
       pause.ends_with_change ? loop_.Pause(pause.length) : loop_.Sleep(pause.length);) {
    MutexLock lock(mutex_);
    const std::optional<Term> term = term_;
    lock.unlock();
    pause = term ? RunSteps(*term) : Pause{kWithoutResharding};
  }
}

Resharder::Pause Resharder::RunSteps(Term term) {
  if (std::exchange(memory_.term, term) != term) memory_.leads_since = node_.clock()->Now();
  const std::vector<uint32_t> collections = node_.Read([](const State& state) {
    std::vector<uint32_t> ids;
    for (const State::CollectionEntry* entry : state.UnsettledCollections()) {
      if (HasReshardingWork(entry->record)) ids.push_back(entry->record.id());
    }
    return ids;
  });
  Pause pause{collections.empty() ? kWithoutResharding : kBetweenLooksAtOldDocuments};
  for (const uint32_t collection : collections) {
    ReshardCalls calls(&node_, term, &memory_, [this, term] {
      MutexLock lock(mutex_);
      return loop_.stopping() || term_ != term;
    });
    const ReshardOutcome outcome = RunReshardStage(&calls, CollectionId(collection));
    if (outcome.id == 0) continue;
    const std::string waiting(MessageOf(outcome.status));
    pause = {outcome.status.ok() ? std::chrono::milliseconds(0) : kAfterFailedReshardStep, /*ends_with_change=*/false};
    MutexLock lock(mutex_);
    if (!waiting.empty() && waiting_.empty()) LogInfo("resharding", "waits", {{"id", outcome.id}, {"why", waiting}});
    waiting_id_ = outcome.id;
    waiting_ = waiting;
  }
  return pause;
}

}  // namespace terrane::metadata
