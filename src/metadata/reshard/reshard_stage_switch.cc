// The switch: fences the old chunks, brings their last changes, compares the digests, and commits.
#include <algorithm>
#include <utility>

#include "common/base/status.h"
#include "document/shard_key.h"
#include "metadata/reshard/reshard_plan.h"
#include "metadata/reshard/reshard_step.h"
#include "metadata/shard_reports.h"
#include "migration/coordinator.h"

namespace terrane::metadata {
namespace {

// A step ends after this time, so that progress is stored and an operator is heard.
constexpr std::chrono::seconds kCatchUpStep(1);
constexpr int kLeastRoundsOfAStep = 3;
constexpr std::chrono::milliseconds kBetweenRoundsAtRest(100);

// With the rests between them, these attempts take about 30 s.
constexpr uint32_t kAttemptsThatNeedAllProxies = 7;
constexpr std::chrono::seconds kTimeForProxiesToConfirm(1);

struct AnswerSum {
  v1::Digest digest;
  uint64_t time = 0;
  std::vector<uint64_t> positions;
};

AnswerSum SumOfAnswers(const std::vector<migration::StepAnswer>& answers) {
  AnswerSum sum;
  for (const migration::StepAnswer& one : answers) {
    const auto& answer = std::get<v1::ReshardAnswer>(one);
    AddDigest(answer.digest(), &sum.digest);
    sum.time = std::max(sum.time, answer.time());
    sum.positions.push_back(answer.position());
  }
  return sum;
}

}  // namespace

bool ReshardStep::IsHeldAt(std::string_view point) const {
  return node_.Setting(std::string(migration::kPauseAtSetting)) == point;
}

absl::Status ReshardStep::CatchUp() {
  const MonotonicTime end = calls_.Now() + kCatchUpStep;
  const std::chrono::milliseconds max_pause(record_.max_pause_ms());
  const WallTime rests_until = WallTime(record_.stage_since_ms()) + RestBeforeAttempt(record_.attempt());
  std::chrono::nanoseconds before = std::chrono::hours(1);
  bool has_all = false;
  std::string building;
  for (int rounds = 0; rounds < kLeastRoundsOfAStep || calls_.Now() < end; ++rounds) {
    const MonotonicTime began = calls_.Now();
    TERRANE_ASSIGN_OR_RETURN(has_all, CopyChanges({}, MonotonicTime::max()));
    if (!has_all) continue;
    // No fence is set while a shard of the new chunks is away.
    TERRANE_RETURN_IF_ERROR(Seal(/*after_time=*/0, Soon()).status());
    const std::chrono::nanoseconds round = calls_.Now() - began;
    TERRANE_ASSIGN_OR_RETURN(building, FollowSchema());
    if (!building.empty()) continue;
    TERRANE_ASSIGN_OR_RETURN(building, BuildIndexes());
    if (!building.empty()) continue;
    // A shard with a lock refuses its fence, while the others would hold their writers.
    if (node_.clock()->Wall() < rests_until || has_old_lock_ || IsHeldAt("catching_up")) {
      TERRANE_RETURN_IF_ERROR(calls_.Sleep(kBetweenRoundsAtRest));
    } else if (IsTimeToSwitch(round, std::exchange(before, round), max_pause)) {
      return Switch();
    }
  }
  TERRANE_RETURN_IF_ERROR(Advance(v1::Resharding::CATCHING_UP));
  if (!building.empty()) return Unavailable(building);
  if (has_old_lock_) return Unavailable("a transaction has locked a document, and its outcome is not known yet");
  if (!has_all || before == std::chrono::hours(1) || before <= max_pause / 4) return absl::OkStatus();
  return Unavailable("the last changes take too long for a pause of ", max_pause.count(), " ms");
}

absl::Status ReshardStep::OpenFences() {
  TERRANE_RETURN_IF_ERROR(calls_.Ask(ForShardsOf(record_.source(), v1::ReshardEntry::OPEN), Soon()).status());
  progress_.clear_fences_remain();
  return Advance(v1::Resharding::CATCHING_UP);
}

// Only the metadata service can tell a proxy of the new collection. So a proxy that has lost the service would fail all
// requests after the switch. That is no danger to the data, so a proxy that stays away does not hold the switch up for long.
absl::Status ReshardStep::AwaitProxies() const {
  const std::vector<std::string> silent = node_.proxies().AwaitConfirmations(last_revision_, kTimeForProxiesToConfirm);
  if (!silent.empty() && record_.attempt() <= kAttemptsThatNeedAllProxies)
    return Unavailable("the proxy at ", silent.front(), " does not answer");
  if (!silent.empty() && record_.by_balancer()) return InvalidArgument("the proxy at ", silent.front(), " stays away");
  if (!node_.proxies().HasTransactionsAt(last_revision_)) return absl::OkStatus();
  if (SparesTransactions(record_.attempt(), node_.Setting(kTransactionWaitSetting)))
    return Unavailable("transactions are open");
  return record_.by_balancer() ? InvalidArgument("long transactions or snapshots were always in use")
                               : absl::OkStatus();
}

absl::Status ReshardStep::Switch() {
  TERRANE_RETURN_IF_ERROR(Advance(v1::Resharding::SWITCHING));
  const absl::Status heard = AwaitProxies();
  absl::StatusOr<v1::MetadataCommand::AdvanceResharding> proof = heard.ok() ? FenceAndProve() : heard;
  if (proof.ok()) {
    absl::Status switched = Advance(v1::Resharding::SWITCHED, *proof);
    if (!absl::IsAborted(switched)) return switched;
    proof = std::move(switched);
  }
  // Duplicates show only behind the fences, so no later step would meet them.
  if (absl::IsInvalidArgument(proof.status())) return proof.status();
  v1::MetadataCommand::AdvanceResharding failure;
  failure.set_reason(std::string(MessageOf(proof.status())));
  TERRANE_RETURN_IF_ERROR(Advance(v1::Resharding::CATCHING_UP, std::move(failure)));
  // The next step opens the fences at once. If the error lasts, it meets that again.
  return absl::OkStatus();
}

absl::StatusOr<v1::MetadataCommand::AdvanceResharding> ReshardStep::FenceAndProve() {
  Questions fences;
  node_.Read([&](const State& state) {
    const State::CollectionEntry* const source = state.FindCollection(CollectionId(record_.source()));
    if (source == nullptr || source->record.resharding().stage() != v1::Resharding::SWITCHING) return;
    std::map<std::string, v1::ReshardStep> steps;
    for (const v1::ReshardingProgress::Cursor& cursor : progress_.cursors())
      *steps[cursor.shard()].mutable_entry() = Entry(record_.source(), v1::ReshardEntry::FENCE);
    for (const auto& [min, chunk] : source->chunks) {
      v1::Route& route = *steps[chunk.shard()].mutable_entry()->add_chunks();
      route.set_copy_id(chunk.copy_id());
      route.set_token(chunk.token());
      *route.mutable_range() = chunk.range();
    }
    for (const v1::ReshardingProgress::Cursor& cursor : progress_.cursors())
      fences.push_back({cursor.shard(), std::move(steps[cursor.shard()])});
  });
  if (fences.empty()) return Aborted("the resharding was cancelled");
  const MonotonicTime began = calls_.Now();
  const MonotonicTime deadline = began + std::chrono::milliseconds(record_.max_pause_ms());
  TERRANE_ASSIGN_OR_RETURN(const auto answers, calls_.Ask(fences, deadline));
  const AnswerSum fenced = SumOfAnswers(answers);
  for (bool has_all = false; !has_all;) {
    TERRANE_ASSIGN_OR_RETURN(has_all, CopyChanges(fenced.positions, deadline));
  }
  v1::MetadataCommand::AdvanceResharding proof;
  *proof.mutable_source_digest() = fenced.digest;
  TERRANE_ASSIGN_OR_RETURN(*proof.mutable_target_digest(), Seal(fenced.time, deadline));
  if (node_.CheckLevel(kVersion03Level).ok()) {
    TERRANE_RETURN_IF_ERROR(DescribeTarget(deadline, &proof));
  }
  while (IsHeldAt("fencing.commit")) {
    TERRANE_RETURN_IF_ERROR(CheckStillWanted());
    TERRANE_RETURN_IF_ERROR(calls_.Sleep(kBetweenRoundsAtRest));
  }
  proof.set_pause_ms(std::chrono::duration<double, std::milli>(calls_.Now() - began).count());
  return proof;
}

// Sets `new_digest` and `has_arrays`. Nothing changes the target between its seal and the switch.
absl::Status ReshardStep::DescribeTarget(MonotonicTime deadline, v1::MetadataCommand::AdvanceResharding* proof) const {
  const ShardReports reports = DescribeCollections(node_, {record_.target()}, deadline);
  return node_.Read([&](const State& state) -> absl::Status {
    const State::CollectionEntry* const target = state.FindCollection(CollectionId(record_.target()));
    if (target == nullptr) return Aborted("the resharding was cancelled");
    const auto pattern = document::ShardKeyPattern::Parse(record_.new_key());
    for (const auto& [min, chunk] : target->chunks) {
      const auto report = reports.find(chunk.shard());
      const auto parts = report != reports.end() && report->second.ok()
                             ? PartsOf(*report->second, chunk.copy_id(), chunk.range())
                             : std::vector<const v1::OwnedChunk*>();
      if (parts.empty()) return Unavailable("shard ", chunk.shard(), " does not answer");
      const v1::Digest digest = SumOf(parts).documents();
      AddDigest(digest, proof->mutable_new_digest());
      if (pattern.ok() && pattern->is_spread_by_field() && digest.count() > 0 && min < document::KeysOfArrays().max)
        proof->set_has_arrays(true);
    }
    return absl::OkStatus();
  });
}

absl::StatusOr<v1::Digest> ReshardStep::Seal(uint64_t after_time, MonotonicTime deadline) {
  Questions seals = ForShardsOf(record_.target(), v1::ReshardEntry::SEAL);
  for (ReshardCalls::Question& seal : seals) {
    auto& step = std::get<v1::ReshardStep>(seal.request);
    step.set_after_time(after_time);
    calls_.Number(step.mutable_entry());
  }
  TERRANE_ASSIGN_OR_RETURN(const auto answers, calls_.Ask(seals, deadline));
  return SumOfAnswers(answers).digest;
}

}  // namespace terrane::metadata
