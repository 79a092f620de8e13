// Indexes on a shard of the simulated system. Written anew, because the product's builder has a thread: the steps and
// what they do are the product's.
#include "common/feature_level.h"
#include "common/status.h"
#include "ownership/state_records.h"
#include "shard/jobs/index_audit.h"
#include "shard/jobs/index_steps.h"
#include "shard/transaction/transaction_path.h"
#include "simulation/system.h"

namespace terrane::simulation {

using shard::EntryResult;

void ShardReplica::SetIndexes(const v1::SetIndexes& entry, Reply<migration::StepAnswer> reply) {
  const CopyId copy(entry.copy_id());
  if (!shard::MustSet(applier()->IndexesOf(copy).get(), entry)) {
    return reply(shard::StatusOfIndexes(applier()->IndexesOf(copy).get(), entry));
  }
  v1::ShardEntry logged;
  *logged.mutable_set_indexes() = entry;
  ProposeEntry(std::move(logged),
               [this, copy, entry, reply = std::move(reply)](const absl::StatusOr<EntryResult>& result) {
                 if (!result.ok()) return reply(result.status());
                 if (absl::Status status = ToStatus(*result, MoveRef()); !status.ok()) return reply(status);
                 reply(shard::StatusOfIndexes(applier()->IndexesOf(copy).get(), entry));
               });
}

void ShardReplica::BuildIndexes() {
  After(world().Between(2ms, 40ms), [this] { BuildIndexes(); });
  const bool needs_level = system_.index_permille > 0 || system_.options.transactions;
  if (!needs_level || !Serving() || indexing_) return;
  shard::Proposer& proposer = host_->proposer();
  if (proposer.SetClusterLevel(kFeatureLevel); !proposer.Knows(kFeatureLevel)) {
    v1::ShardEntry raise;
    raise.mutable_raise_level()->set_level(kFeatureLevel);
    indexing_ = true;
    return ProposeEntry(std::move(raise), [this](const absl::StatusOr<EntryResult>&) { indexing_ = false; });
  }
  const auto ownership = applier()->View();
  for (const auto& [copy, indexes] : *applier()->AllIndexes()) {
    if (indexes->Settled() || !shard::HasDocuments(*ownership, copy)) continue;
    if (applier()->locks().Find(host_->core().transactions->PreparedByNow(copy)) != nullptr) continue;
    auto entry = shard::NextIndexStep(store_, *ownership, copy, *indexes,
                                      {.range_documents = 1 + world().random().Below(3)}, [] { return false; });
    if (!entry.ok()) return;
    world().Probe(entry->has_end_index_check() ? "values of a unique index compared" : "documents added to an index");
    indexing_ = true;
    // The leader may compute a step and the log takes it much later.
    return ProposeEntry(*std::move(entry), [this](const absl::StatusOr<EntryResult>&) { indexing_ = false; });
  }
}

std::string ShardReplica::CompareIndexes(const shard::OwnedChunk& chunk) {
  const auto view = store_.View(chunk.copy);
  if (!view.ok()) return "";
  const auto wrong = shard::CompareIndexes(host_->core(), shard::CallState(), **view, chunk.copy, chunk.range);
  return wrong.ok() ? *wrong : wrong.status().ToString();
}

}  // namespace terrane::simulation
