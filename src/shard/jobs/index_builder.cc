#include "shard/jobs/index_builder.h"

#include <algorithm>
#include <string>
#include <utility>

#include "common/logging.h"
#include "common/status.h"
#include "ownership/state_records.h"
#include "shard/transaction/transaction_path.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

constexpr std::chrono::milliseconds kLookInterval(500);
constexpr std::chrono::seconds kIndexEntryTimeout(10);
constexpr std::chrono::seconds kSetTimeout(2);

}  // namespace

IndexBuilder::IndexBuilder(const Core* core, IndexStepOptions options)
    : core_(*core), options_(options), loop_(std::make_unique<Periodic>(kLookInterval, [this] { Run(); })) {}

IndexBuilder::~IndexBuilder() {
  Stop();
}

void IndexBuilder::Stop() {
  {
    std::lock_guard lock(mutex_);
    stopping_ = true;
    stop_.notify_all();
  }
  loop_->Stop();
}

bool IndexBuilder::Stopping() const {
  std::lock_guard lock(mutex_);
  return stopping_;
}

bool IndexBuilder::Pause(std::chrono::nanoseconds time) {
  std::unique_lock lock(mutex_);
  return !stop_.wait_for(lock, time, [this] { return stopping_; });
}

absl::StatusOr<v1::IndexesStatus> IndexBuilder::Set(const v1::SetIndexes& entry) {
  TERRANE_RETURN_IF_ERROR(core_.proposer->ServingTerm().status());
  const CopyId copy(entry.copy_id());
  std::shared_ptr<const IndexesOfCopy> known = core_.applier->IndexesOf(copy);
  if (MustSet(known.get(), entry)) {
    v1::ShardEntry logged;
    *logged.mutable_set_indexes() = entry;
    TERRANE_ASSIGN_OR_RETURN(const EntryResult result, core_.proposer->ProposeAndWait(std::move(logged), kSetTimeout));
    TERRANE_RETURN_IF_ERROR(ToStatus(result, MoveRef()));
    known = core_.applier->IndexesOf(copy);
    if (known == nullptr) return Unavailable("the copy is no longer on this shard");
    loop_->Poke();
  }
  // A transaction that has passed the gate with its Prepare changes its documents later.
  if (known != nullptr && known->write_gate.closed())
    TERRANE_RETURN_IF_ERROR(core_.transactions->BlockUntilUnlocked(core_.transactions->PreparedByNow(copy)));
  v1::IndexesStatus status = StatusOfIndexes(known.get(), entry);
  if (status.settled()) return status;
  TERRANE_ASSIGN_OR_RETURN(const Ownership ownership, LoadOwnership(*core_.store->View()));
  for (const OwnedChunk* chunk : ownership.OfCopy(copy)) {
    status.set_documents(status.documents() + chunk->digest.documents.count);
  }
  status.set_documents_added(status.documents());
  for (const CopyIndex& index : known->indexes) {
    if (index.record.state() == v1::CopyIndex::ADDING) {
      status.set_documents_added(std::min(status.documents_added(), index.record.added()));
    }
  }
  return status;
}

void IndexBuilder::Run() {
  bool worked = true;
  while (worked && !Stopping() && core_.proposer->ServingTerm().ok()) {
    worked = false;
    const auto all = core_.applier->AllIndexes();
    const auto ownership = core_.applier->View();
    for (const auto& [copy, indexes] : *all) {
      if (indexes->Settled() || !HasDocuments(*ownership, copy)) continue;
      const MonotonicTime began = Clock::System()->Now();
      if (!Step(copy, *indexes)) continue;
      worked = true;
      if (!Pause(Clock::System()->Now() - began)) return;
    }
  }
}

bool IndexBuilder::Step(CopyId copy, const IndexesOfCopy& indexes) {
  // These transactions were checked without the index. Their documents must be in the store before it is complete.
  if (!core_.transactions->BlockUntilUnlocked(core_.transactions->PreparedByNow(copy)).ok()) return false;
  auto entry =
      NextIndexStep(*core_.store, *core_.applier->View(), copy, indexes, options_, [this] { return Stopping(); });
  absl::Status status = entry.status();
  if (entry.ok()) status = core_.proposer->ProposeAndWait(*std::move(entry), kIndexEntryTimeout).status();
  if (status.ok()) return true;
  if (!absl::IsCancelled(status)) {
    LogWarn("shard", "could not continue to build an index; trying again", {{"copy", copy}, {"status", status}});
  }
  return false;
}

}  // namespace terrane::shard
