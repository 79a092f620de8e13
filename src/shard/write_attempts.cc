#include "shard/write_attempts.h"

#include <algorithm>
#include <utility>

namespace terrane::shard {

const WriteAttempts::LastSearch* WriteAttempts::Find(Statement statement) const {
  for (const Generation* const generation : {&newer_, &older_}) {
    if (const auto found = generation->searches.find(statement); found != generation->searches.end())
      return &found->second;
  }
  return nullptr;
}

WriteAttempts::Answer WriteAttempts::Search(Statement statement, uint64_t attempt, Term term,
                                            std::span<const Stay> stays, MonotonicTime now) {
  const MutexLock lock(mutex_);
  if (term < term_) return {};
  // Another thread may have read the clock later, and have come here earlier.
  now = latest_ = std::max(now, latest_);
  // Without the stays, all tickets are void and nothing is known of the past.
  if (std::exchange(term_, term) != term || stays_.size() > most_) stays_.clear();
  if (newer_.searches.size() >= most_) {
    std::swap(newer_, older_);
    newer_.searches.clear();
    newer_.began = now;
  }
  const LastSearch* const last = Find(statement);
  MonotonicTime since = last == nullptr ? older_.began : last->attempt == attempt ? last->alone_since : now;
  const uint64_t ticket = ++next_ticket_;
  newer_.searches[statement] = {attempt, ticket, since};
  for (const Stay stay : stays) since = std::max(since, stays_.try_emplace(stay, ticket, now).first->second.time);
  return {ticket, now - since, writes_.contains(statement)};
}

std::shared_ptr<WriteAttempts::Writing> WriteAttempts::BeginWrite(Statement statement,
                                                                  std::span<const uint64_t> tickets, Term term,
                                                                  Stay stay) {
  const MutexLock lock(mutex_);
  const LastSearch* const last = Find(statement);
  const auto first = stays_.find(stay);
  if (term != term_ || last == nullptr || !std::ranges::contains(tickets, last->ticket) || first == stays_.end() ||
      last->ticket < first->second.ticket)
    return nullptr;
  ++writes_[statement];
  return std::make_shared<Writing>(this, statement);
}

WriteAttempts::Writing::~Writing() {
  const MutexLock lock(attempts_.mutex_);
  if (--attempts_.writes_[statement_] == 0) attempts_.writes_.erase(statement_);
}

}  // namespace terrane::shard
