#include "metadata/reshard/reshard_calls.h"

#include <algorithm>
#include <deque>
#include <thread>

#include "common/base/status.h"

namespace terrane::metadata {
namespace {

constexpr size_t kQuestionsAtOnce = 64;
constexpr std::chrono::milliseconds kBetweenLooksForInterruption(20);
constexpr std::chrono::seconds kTimeForReshardCommit(10);

absl::Status Interrupted() {
  return absl::CancelledError("this node no longer leads");
}

}  // namespace

void ReshardCalls::Number(v1::ReshardEntry* entry) {
  entry->set_term(term_.value());
  entry->set_number(++memory_.numbers);
}

template <typename T>
absl::StatusOr<T> ReshardCalls::Await(const Waiting<absl::StatusOr<T>>& answer, MonotonicTime deadline) const {
  while (!interrupted_()) {
    if (auto got = answer.Wait(std::min<MonotonicTime>(deadline, Now() + kBetweenLooksForInterruption)))
      return *std::move(got);
    if (Now() >= deadline) return absl::DeadlineExceededError("no answer in time");
  }
  return Interrupted();
}

absl::StatusOr<std::vector<migration::StepAnswer>> ReshardCalls::Ask(const std::vector<Question>& questions,
                                                                     MonotonicTime deadline) {
  using Answer = absl::StatusOr<migration::StepAnswer>;
  std::vector<migration::StepAnswer> answers(questions.size());
  std::deque<std::pair<size_t, Waiting<Answer>>> asked;
  const auto send = [&](size_t i) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline - Now());
    const Waiting<Answer>& answer = asked.emplace_back(i, Waiting<Answer>()).second;
    node_.shards().Send(questions[i].shard, questions[i].request, std::max(left, std::chrono::milliseconds(1)),
                        [answer](Answer got) { answer.Set(std::move(got)); });
  };
  absl::Status first;
  for (size_t next = 0; next < questions.size() || !asked.empty(); asked.pop_front()) {
    while (next < questions.size() && asked.size() < kQuestionsAtOnce) send(next++);
    const size_t i = asked.front().first;
    // The call ends at the deadline by itself, and then names its shard.
    Answer answer = Await(asked.front().second, deadline + std::chrono::seconds(1));
    if (answer.ok()) {
      answers[i] = *std::move(answer);
    } else if (absl::IsUnavailable(answer.status()) && Now() + kBetweenLooksForInterruption < deadline) {
      TERRANE_RETURN_IF_ERROR(Sleep(kBetweenLooksForInterruption));
      send(i);
    } else {
      first.Update(answer.status());
    }
  }
  if (!first.ok()) return first;
  return answers;
}

absl::StatusOr<uint64_t> ReshardCalls::Commit(v1::MetadataCommand command) {
  const Waiting<absl::StatusOr<v1::CommandResult>> result;
  node_.Propose(term_, std::move(command),
                [result](absl::StatusOr<v1::CommandResult> applied) { result.Set(std::move(applied)); });
  TERRANE_ASSIGN_OR_RETURN(const v1::CommandResult applied, Await(result, Now() + kTimeForReshardCommit));
  TERRANE_RETURN_IF_ERROR(ToStatus(applied));
  return applied.revision();
}

absl::Status ReshardCalls::Sleep(std::chrono::nanoseconds length) const {
  for (const MonotonicTime end = Now() + length; Now() < end;) {
    if (interrupted_()) return Interrupted();
    std::this_thread::sleep_for(std::min<std::chrono::nanoseconds>(end - Now(), kBetweenLooksForInterruption));
  }
  return absl::OkStatus();
}

}  // namespace terrane::metadata
