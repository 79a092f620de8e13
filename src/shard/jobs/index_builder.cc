#include "shard/jobs/index_builder.h"

#include <algorithm>
#include <set>
#include <string>
#include <thread>
#include <utility>

#include "absl/strings/ascii.h"
#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "migration/transfer/background.h"
#include "migration/transfer/pacer.h"
#include "net/rpc/transaction_errors.h"
#include "shard/state/name_fence.h"
#include "shard/transaction/transaction_path.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

constexpr std::chrono::milliseconds kLookInterval(500);
constexpr std::chrono::seconds kIndexEntryTimeout(10);
constexpr std::chrono::seconds kSetTimeout(2);
constexpr size_t kSortsAtOnce = 4;
constexpr size_t kMostBusyBuilds = 16;
constexpr std::chrono::milliseconds kLongLockOfABuild(1000);

// For the log; empty: the step is not worth a line.
std::string NameOfIndexStep(const v1::ShardEntry& entry) {
  if (entry.has_begin_index_build()) return "begin";
  if (entry.has_end_index_check()) return "check";
  const v1::IndexBuildStep& step = entry.index_build_step();
  if (!entry.has_index_build_step() || (step.kind() == v1::IndexBuildStep::FOLD && !step.after().id().empty()))
    return "";
  return absl::AsciiStrToLower(v1::IndexBuildStep::Kind_Name(step.kind()));
}

IndexStepOptions WithHelpers(IndexStepOptions options, const Core* core, Executor* helpers) {
  options.sort.helpers = helpers;
  options.sort.await_files = [core](CopyId copy) { return core->applier->pending_segments().Await(copy); };
  return options;
}

}  // namespace

IndexBuilder::IndexBuilder(const Core* core, IndexStepOptions options, Hold hold)
    : core_(*core),
      sorters_("index-sort", static_cast<int>(options.sort.threads)),
      options_(WithHelpers(std::move(options), core, &sorters_)),
      hold_(std::move(hold)),
      loop_(std::make_unique<Periodic>(kLookInterval, [this] { Run(); })) {}

IndexBuilder::~IndexBuilder() {
  Stop();
}

void IndexBuilder::Stop() {
  stopping_ = true;
  loop_->Stop();
  builds_.clear();
}

bool IndexBuilder::MustEnd() const {
  return stopping_ || !core_.proposer->ServingTerm().ok();
}

absl::StatusOr<v1::IndexesStatus> IndexBuilder::Set(const v1::SetIndexesStep& step) {
  TERRANE_RETURN_IF_ERROR(core_.proposer->ServingTerm().status());
  const v1::SetIndexes& entry = step.entry();
  const CopyId copy(entry.copy_id());
  std::shared_ptr<const IndexesOfCopy> known = core_.applier->IndexesOf(copy);
  if (MustSet(known.get(), entry)) {
    TERRANE_RETURN_IF_ERROR(CheckCanEnforce(entry));
    const bool changes_name = entry.name_revision() > NameRevisionOf(known.get());
    if ((changes_name || core_.proposer->ChangesValidator(entry)) && WaitsForWriters(entry))
      return Unavailable("the new schema waits for open transactions");
    v1::ShardEntry logged;
    *logged.mutable_set_indexes() = entry;
    logged.mutable_set_indexes()->set_at_once(core_.proposer->Knows(kSortedIndexesLevel) &&
                                              IsTiny(*core_.store, *core_.applier->View(), copy, options_));
    TERRANE_ASSIGN_OR_RETURN(const EntryResult result, core_.proposer->ProposeAndWait(std::move(logged), kSetTimeout));
    TERRANE_RETURN_IF_ERROR(ToStatus(result, MoveRef()));
    known = core_.applier->IndexesOf(copy);
    if (known == nullptr) return Unavailable("the copy is no longer on this shard");
  }
  if (known != nullptr && MustOutlastPrepared(*known, entry))
    TERRANE_RETURN_IF_ERROR(core_.transactions->BlockUntilUnlocked(core_.transactions->PreparedByNow(copy)));
  v1::IndexesStatus status = StatusOfIndexes(known.get(), entry);
  status.set_documents(SizeOfCopy(*core_.store, *core_.applier->View(), copy).count);
  status.set_documents_added(status.documents());
  if (step.has_search() && !searches_.Ask(step, &status)) loop_->Poke();
  if (status.settled()) return status;
  MutexLock lock(mutex_);
  Report& report = reports_[copy];
  if (step.has_pace()) report.pace = step.pace();
  // A standby may share its copy with chunks that this shard owns.
  const auto is_target = [](const OwnedChunk* chunk) { return chunk->state == ChunkState::kImporting; };
  if (report.pace && !std::ranges::all_of(core_.applier->View()->OfCopy(copy), is_target)) report.pace->clear_paused();
  if (step.paused()) report.pace = report.pace.value_or(v1::MovePace());
  if (step.paused()) report.pace->set_paused(true);
  loop_->Poke();
  if (!report.pace || !report.pace->paused()) status.set_left_ms(report.left_ms);
  status.set_waiting(report.waiting);
  if (known->Has(v1::CopyIndex::SORTING))
    status.set_documents_added(static_cast<int64_t>(report.progress * static_cast<double>(status.documents())));
  for (const CopyIndex& index : known->indexes) {
    if (index.Is(v1::CopyIndex::ADDING))
      status.set_documents_added(std::min(status.documents_added(), index.record.added()));
  }
  return status;
}

// Later transactions do not make it wait, and neither do slow ones. Their commits check their documents again.
bool IndexBuilder::WaitsForWriters(const v1::SetIndexes& schema) {
  constexpr std::chrono::seconds kLongestWaitForWriters(5);  // the command that waits has a deadline
  const MonotonicTime now = core_.clock->Now();
  const std::pair key(CopyId(schema.copy_id()), schema.schema_revision());
  const std::vector<LockHolder> writers = core_.transactions->write_locks().WritersIn(key.first);
  const MutexLock lock(mutex_);
  auto& [since, awaited] = awaited_writers_.try_emplace(key, now, writers).first->second;
  std::erase_if(awaited, [&writers](LockHolder holder) { return !std::ranges::binary_search(writers, holder); });
  if (!awaited.empty() && now - since < kLongestWaitForWriters) return true;
  awaited_writers_.erase(awaited_writers_.lower_bound({key.first, 0}), awaited_writers_.upper_bound(key));
  return false;
}

v1::MovePace IndexBuilder::PaceFor(CopyId copy) {
  const v1::MovePace usual = core_.pacer != nullptr ? core_.pacer->UsualPace() : v1::MovePace();
  MutexLock lock(mutex_);
  return reports_[copy].pace.value_or(usual);
}

bool IndexBuilder::Govern(size_t bytes, const v1::MovePace& pace, std::string* waiting) {
  if (core_.pacer != nullptr)
    *waiting =
        core_.pacer->Pace(static_cast<int64_t>(bytes), Pacer::Side::kTarget, pace, [this] { return stopping_.load(); });
  return !MustEnd();
}

void IndexBuilder::Run() {
  YieldToRequests();
  for (bool worked = true; worked;) {
    std::set<CopyId> due;
    if (!MustEnd()) {
      const auto all = core_.applier->AllIndexes();
      const auto ownership = core_.applier->View();
      for (const auto& [copy, indexes] : *all) {
        if (!indexes->Settled() && HasDocuments(*ownership, copy)) due.insert(copy);
      }
    }
    const auto is_over = [&](const auto& one) { return !due.contains(one.first); };
    std::erase_if(builds_, is_over);
    std::erase_if(sorting_, [&](CopyId copy) { return !due.contains(copy); });
    {
      MutexLock lock(mutex_);
      std::erase_if(reports_, is_over);
    }
    worked = searches_.RunOne([this](CopyId copy, size_t bytes) {
      std::string waiting;
      return Govern(bytes, PaceFor(copy), &waiting);
    });
    for (const CopyId copy : due) worked = TakeTurn(copy) || worked;
  }
}

bool IndexBuilder::MakeRoomForASort() {
  if (sorting_.size() < kSortsAtOnce) return true;
  // A paused build gives its memory away, and sorts again later.
  const auto paused = std::ranges::find_if(sorting_, [this](CopyId copy) { return PaceFor(copy).paused(); });
  if (paused == sorting_.end()) return false;
  builds_.erase(*paused);
  sorting_.erase(paused);
  return true;
}

bool IndexBuilder::TakeTurn(CopyId copy) {
  Build& build = builds_.try_emplace(copy, core_.store, copy, options_).first->second;
  if (build.is_busy || busy_builds_ >= kMostBusyBuilds) return false;
  const std::shared_ptr<const IndexesOfCopy> indexes = core_.applier->IndexesOf(copy);
  if (indexes == nullptr || indexes->Settled()) return true;
  const bool needs_room =
      !sorting_.contains(copy) && (indexes->Has(v1::CopyIndex::ADDING) || !WaitsForTransactions(*indexes));
  const v1::MovePace pace = PaceFor(copy);
  if (pace.paused() || Clock::System()->Now() < build.not_before || (needs_room && !MakeRoomForASort())) {
    build.steps.Rest();
    build.last_turn = Clock::System()->Now();
    return false;
  }
  std::string waiting;
  absl::Status status = build.result.valid() ? build.result.get() : absl::OkStatus();
  if (status.ok()) status = Step(copy, *indexes, pace, &build, &waiting);
  const MonotonicTime now = Clock::System()->Now();
  if (!status.ok() && !MustEnd()) {
    LogWarn("shard", "could not continue to build an index; trying again", {{"copy", copy}, {"status", status}});
    waiting = MessageOf(status);
    build.not_before = now + kLookInterval / 2;
  }
  if (absl::IsDataLoss(status)) build.steps.SortAgain();
  if (build.steps.Progress() || (needs_room && status.ok())) {
    sorting_.insert(copy);
  } else {
    sorting_.erase(copy);
  }
  build.estimate.Note(now - std::exchange(build.last_turn, now), build.steps.Progress().value_or(0));
  if (status.ok() && !build.result.valid() && build.steps.HasSmallSort()) {
    sorting_.erase(copy);
    RunAside(&build, [this, copy, &build] { return FinishSmallSort(copy, &build.steps); });
  }
  MutexLock lock(mutex_);
  Report& report = reports_[copy];
  report.progress = build.estimate.progress();
  report.left_ms = static_cast<int64_t>(build.estimate.Left().count());
  report.waiting = std::move(waiting);
  return status.ok();
}

absl::StatusOr<std::optional<v1::ShardEntry>> IndexBuilder::NextEntry(CopyId copy, const IndexesOfCopy& indexes,
                                                                      const v1::MovePace& pace, IndexSteps* steps,
                                                                      std::string* waiting) {
  if (WaitsForTransactions(indexes)) {
    // The other copies must not wait for a transaction that is in doubt.
    if (core_.transactions->LockedFor(copy, KeyRange()) > kLongLockOfABuild) return rpc::DocumentLocked();
    TERRANE_RETURN_IF_ERROR(core_.transactions->BlockUntilUnlocked(core_.transactions->PreparedByNow(copy)));
  }
  // What was prepared before the index was checked has reserved no values, so a later Prepare may have taken the same.
  if (indexes.Has(v1::CopyIndex::CHECKING))
    TERRANE_RETURN_IF_ERROR(core_.transactions->BlockUntilUnlocked(core_.transactions->PreparedByNow(copy)));
  const auto worked = [&, caller = std::this_thread::get_id()](size_t bytes) {
    const IdleWork takes_locks(false);
    std::string of_helper;
    return Govern(bytes, pace, std::this_thread::get_id() == caller ? waiting : &of_helper);
  };
  const auto ownership = core_.applier->View();
  const IdleWork work;
  return steps->Next(*ownership, indexes, core_.proposer->Knows(kSortedIndexesLevel), worked);
}

absl::Status IndexBuilder::Step(CopyId copy, const IndexesOfCopy& indexes, const v1::MovePace& pace, Build* build,
                                std::string* waiting) {
  TERRANE_ASSIGN_OR_RETURN(auto entry, NextEntry(copy, indexes, pace, &build->steps, waiting));
  if (entry) RunAside(build, [this, copy, logged = *std::move(entry)] { return Log(logged, copy); });
  return absl::OkStatus();
}

absl::Status IndexBuilder::FinishSmallSort(CopyId copy, IndexSteps* steps) {
  for (std::string waiting; steps->HasSmallSort() && !MustEnd();) {
    const std::shared_ptr<const IndexesOfCopy> indexes = core_.applier->IndexesOf(copy);
    const v1::MovePace pace = PaceFor(copy);
    if (indexes == nullptr || indexes->Settled() || pace.paused() || !HasDocuments(*core_.applier->View(), copy)) break;
    TERRANE_ASSIGN_OR_RETURN(auto entry, NextEntry(copy, *indexes, pace, steps, &waiting));
    if (entry) TERRANE_RETURN_IF_ERROR(Log(*std::move(entry), copy));
  }
  return absl::OkStatus();
}

void IndexBuilder::RunAside(Build* build, std::function<absl::Status()> work) {
  build->is_busy = true;
  ++busy_builds_;
  build->result = std::async(std::launch::async, [this, build, work = std::move(work)] {
    absl::Status status = work();
    build->is_busy = false;
    --busy_builds_;
    loop_->Poke();
    return status;
  });
}

absl::Status IndexBuilder::Log(v1::ShardEntry entry, CopyId copy) {
  std::vector<storage::SegmentFile> files;
  for (const v1::SegmentFile& file : entry.index_build_step().files()) files.push_back(storage::FromProto(file));
  const absl::Status held = hold_ ? hold_(copy, files, [this] { return MustEnd(); }) : absl::OkStatus();
  if (absl::IsResourceExhausted(held)) {
    v1::IndexBuildStep& step = *entry.mutable_index_build_step();
    step.set_kind(v1::IndexBuildStep::FAIL);
    step.set_problem(std::string(MessageOf(held)));
    step.clear_files();
  } else if (!held.ok()) {
    const bool is_intact = std::ranges::all_of(files, std::bind_front(&storage::Store::HasSegmentFile, core_.store));
    return is_intact ? held : DataLoss("a file of the build is damaged");
  }
  // Otherwise the apply thread would wait for the last files. It repeats those that have failed.
  core_.applier->pending_segments().Await(copy).IgnoreError();
  if (const std::string name = NameOfIndexStep(entry); !name.empty())
    LogInfo("shard", "index build", {{"step", name}, {"copy", copy}});
  // Writes wait while such a step is applied, so they get as much time before the next one.
  const bool is_one_of_many = entry.index_range().has_to() || (files.empty() && entry.index_build_step().has_last());
  std::optional<MutexLock> alone;
  if (is_one_of_many) alone.emplace(long_entry_);
  const MonotonicTime began = Clock::System()->Now();
  TERRANE_RETURN_IF_ERROR(core_.proposer->ProposeAndWait(std::move(entry), kIndexEntryTimeout).status());
  if (is_one_of_many) SleepUntil(2 * Clock::System()->Now() - began, [this] { return stopping_.load(); });
  return absl::OkStatus();
}

}  // namespace terrane::shard
