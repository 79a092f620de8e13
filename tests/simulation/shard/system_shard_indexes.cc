// Indexes on a shard of the simulated system. Written anew, because the product's builder has a thread: the steps and
// what they do are the product's.
#include "common/base/status.h"
#include "common/limits/feature_level.h"
#include "migration/ownership/state_records.h"
#include "shard/jobs/index_audit.h"
#include "shard/jobs/index_steps.h"
#include "shard/transaction/transaction_path.h"
#include "simulation/system.h"

namespace terrane::simulation {

using shard::EntryResult;

void ShardReplica::SetIndexes(const v1::SetIndexes& entry, Reply<migration::StepAnswer> reply) {
  const CopyId copy(entry.copy_id());
  if (!shard::MustSet(applier()->IndexesOf(copy).get(), entry)) {
    return ReportIndexes(entry, reply);
  }
  v1::ShardEntry logged;
  *logged.mutable_set_indexes() = entry;
  if (host_->proposer().Knows(kSortedIndexesLevel) && world().Chance(150) &&
      shard::IsTiny(store_, *applier()->View(), copy, {})) {
    logged.mutable_set_indexes()->set_at_once(true);
    world().Probe("index built at once");
  }
  ProposeEntry(std::move(logged), [this, entry, reply = std::move(reply)](const absl::StatusOr<EntryResult>& result) {
    if (!result.ok()) return reply(result.status());
    if (absl::Status status = ToStatus(*result, MoveRef()); !status.ok()) return reply(status);
    ReportIndexes(entry, reply);
  });
}

void ShardReplica::ReportIndexes(const v1::SetIndexes& entry, const Reply<migration::StepAnswer>& reply) {
  const CopyId copy(entry.copy_id());
  const auto known = applier()->IndexesOf(copy);
  if (known != nullptr && shard::MustOutlastPrepared(*known, entry) &&
      applier()->locks().Find(host_->core().transactions->PreparedByNow(copy)) != nullptr)
    return reply(Unavailable("a prepared transaction has passed an earlier schema"));
  reply(shard::StatusOfIndexes(known.get(), entry));
}

bool ShardReplica::KnowsLastLevel() const {
  return Serving() && host_->proposer().Knows(kFeatureLevel);
}

void ShardReplica::BuildIndexes() {
  After(world().Between(2ms, 40ms), [this] { BuildIndexes(); });
  const bool needs_level = system_.index_permille > 0 || system_.options.HasCommits();
  std::erase_if(index_steps_, [this](const auto& one) {
    const auto indexes = applier()->IndexesOf(one.first);
    return !Serving() || indexes == nullptr || indexes->Settled();
  });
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
    if (shard::WaitsForTransactions(*indexes) &&
        applier()->locks().Find(host_->core().transactions->PreparedByNow(copy)) != nullptr)
      continue;
    Random& random = world().random();
    const shard::IndexStepOptions options{.range_documents = 1 + random.Below(6),
                                          .sort = {.slice_bytes = 50 + random.Below(1000),
                                                   .slices_of_a_view = 1 + random.Below(2),
                                                   .file_bytes = 100 + random.Below(1500)}};
    shard::IndexSteps& steps = index_steps_.try_emplace(copy, &store_, copy, options).first->second;
    // Now and then, a step is that of an older version.
    const bool may_sort = world().Chance(800);
    do {
      auto entry = steps.Next(*ownership, *indexes, may_sort, [](size_t) { return true; });
      if (entry.ok() && *entry) return ProposeIndexStep(**std::move(entry));
    } while (world().Chance(700));
  }
}

void ShardReplica::ProposeIndexStep(v1::ShardEntry entry) {
  const v1::IndexBuildStep& step = entry.index_build_step();
  if (entry.has_index_range()) world().Probe("documents added to an index");
  if (entry.has_begin_index_build()) world().Probe("index build begun");
  if (step.has_last()) world().Probe(step.files().empty() ? "side records folded" : "index file ingested");
  if (entry.has_end_index_check()) world().Probe("values of a unique index compared");
  // Just a majority gets the files. The others fetch them when they apply the entry.
  size_t needed = step.files().empty() ? 0 : group().replicas.size() / 2;
  for (RaftReplica* peer : group().replicas) {
    if (needed == 0 || peer == this || !peer->alive()) continue;
    for (const v1::SegmentFile& file : step.files())
      static_cast<ShardReplica*>(peer)->HoldFile(file.name(), FindFile(file.name()));
    --needed;
  }
  if (needed > 0) return;
  // The leader may compute a step, stop waiting for it, and the log takes it much later.
  if (!entry.has_end_index_check() && world().Chance(100)) {
    After(world().Between(10ms, 500ms), [this, entry] {
      host_->proposer().Propose(entry, [this](const absl::StatusOr<EntryResult>& result) {
        if (result.ok() && result->outcome == shard::Outcome::kAlready) world().Probe("index step came late");
      });
    });
    return;
  }
  indexing_ = true;
  ProposeEntry(std::move(entry), [this](const absl::StatusOr<EntryResult>&) { indexing_ = false; });
}

std::string ShardReplica::CompareIndexes(const shard::OwnedChunk& chunk) {
  const auto view = store_.View(chunk.copy);
  if (!view.ok()) return "";
  const auto wrong = shard::CompareIndexes(host_->core(), shard::CallState(), **view, chunk.copy, chunk.range);
  return wrong.ok() ? *wrong : wrong.status().ToString();
}

}  // namespace terrane::simulation
