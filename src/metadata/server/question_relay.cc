#include "metadata/server/question_relay.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace terrane::metadata {

void QuestionRelay::Add(const void* stream, uint64_t name, std::string endpoint, Send send) {
  const MutexLock lock(mutex_);
  proxies_[name] = {stream, std::move(endpoint), std::move(send), /*is_silent=*/name == 0};
}

void QuestionRelay::Remove(const void* stream) {
  const MutexLock lock(mutex_);
  std::erase_if(proxies_, [stream](const auto& entry) { return entry.second.stream == stream; });
  changed_.notify_all();
}

bool QuestionRelay::AwaitsAny(const Round& round) const {
  return std::ranges::any_of(round.missing, [this](const auto& missing) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    const auto proxy = proxies_.find(missing.first);
    return proxy != proxies_.end() && !proxy->second.is_silent;
  });
}

v1::ProxyAnswers QuestionRelay::Ask(v1::ProxyQuestion question, std::chrono::nanoseconds patience) {
  Round round;
  std::vector<Send> sends;
  MutexLock lock(mutex_);
  question.set_id(++last_id_);
  rounds_[question.id()] = &round;
  for (const auto& [name, proxy] : proxies_) {
    if (name == question.asker()) continue;
    round.missing[name] = proxy.endpoint;
    if (name != 0) sends.push_back(proxy.send);
  }
  lock.unlock();
  for (const Send& send : sends) send(question);
  lock.lock();
  const bool timed_out =
      !changed_.wait_for(lock, patience, [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return !AwaitsAny(round); });
  rounds_.erase(question.id());
  for (const auto& [name, endpoint] : round.missing) {
    round.answers.add_silent(endpoint);
    if (const auto proxy = proxies_.find(name); timed_out && proxy != proxies_.end()) proxy->second.is_silent = true;
  }
  return std::move(round.answers);
}

void QuestionRelay::Answer(const v1::ProxyAnswer& answer) {
  constexpr size_t kMostBytesOfRound = size_t{56} << 20;  // all answers must fit into one message
  const size_t bytes = answer.ByteSizeLong();
  const MutexLock lock(mutex_);
  if (const auto proxy = proxies_.find(answer.answerer()); proxy != proxies_.end()) proxy->second.is_silent = false;
  const auto found = rounds_.find(answer.question());
  if (found == rounds_.end()) return;
  Round& round = *found->second;
  const auto awaited = round.missing.extract(answer.answerer());
  if (awaited.empty()) return;
  v1::ProxyAnswer& kept = *round.answers.add_answers();
  if (round.bytes + bytes <= kMostBytesOfRound) {
    kept = answer;
    round.bytes += bytes;
  } else {
    kept.set_truncated(true);
  }
  kept.set_endpoint(awaited.mapped());
  changed_.notify_all();
}

}  // namespace terrane::metadata
