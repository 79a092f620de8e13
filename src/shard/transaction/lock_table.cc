#include "shard/transaction/lock_table.h"

#include <xxhash.h>

#include <algorithm>
#include <functional>

#include "common/limits/transaction_limits.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

LockHolder LockHolder::Of(const v1::RetryId& transaction) {
  return {XXH3_64bits(transaction.session().data(), transaction.session().size()), transaction.statement()};
}

bool LockTable::Take(LockHolder holder, v1::Locking locking, CopyId copy, LatchName name, MonotonicTime now) {
  ReplaceEarlierOfSession(holder, name, now);
  const auto found = locks_.find(name);
  const bool is_own = found != locks_.end() && found->second.HasHolder() && found->second.holder == holder;
  if (found != locks_.end() && !is_own) return locking == v1::LOCKS_NOTHING && !found->second.StopsWrites();
  if (locking == v1::LOCKS_NOTHING) return true;
  Holding& holding = holders_[holder];
  if (holding.is_replaced) return false;
  if (!is_own) holding.names.push_back(name);
  holding.written_until = now + (locking == v1::LOCKS_FULLY ? kLockLease : kBriefLock);
  Lock& lock = locks_[name];
  lock = {holder, copy, locking, lock.is_claimed};
  return true;
}

void LockTable::ReplaceEarlierOfSession(LockHolder holder, LatchName name, MonotonicTime now) {
  const auto found = locks_.find(name);
  if (found == locks_.end() || found->second.written == v1::LOCKS_NOTHING) return;
  const LockHolder other = found->second.holder;
  if (other.session != holder.session || other.number >= holder.number) return;
  holders_.at(other).is_replaced = true;
  Drop(other, Part::kAll, now);
}

void LockTable::Claim(Ticket ticket, LockHolder holder, std::vector<LatchName> names, std::chrono::milliseconds length,
                      MonotonicTime now) {
  EndClaims(holder, now);
  std::ranges::sort(names, std::greater());
  names.erase(std::unique(names.begin(), names.end()), names.end());
  for (const LatchName name : names) ReplaceEarlierOfSession(holder, name, now);
  holders_[holder].claiming = ticket;
  waits_[ticket] = {now + kLongestWait, std::move(names), true, holder,
                    std::clamp(length, kShortestClaim, kLongestClaim)};
  Advance(ticket, now);
}

void LockTable::Advance(Ticket ticket, MonotonicTime now) {
  Wait& wait = waits_.at(ticket);
  for (; !wait.names.empty(); wait.names.pop_back()) {
    const auto [found, is_free] = locks_.try_emplace(wait.names.back(), Lock{wait.holder});
    Lock& lock = found->second;
    if (!is_free && (!lock.HasHolder() || lock.holder != wait.holder))
      return queues_[wait.names.back()].claims.push_back(ticket);
    if (is_free) holders_.at(wait.holder).names.push_back(wait.names.back());
    lock.is_claimed = true;
  }
  EndWait(ticket, now);
}

void LockTable::EndWait(Ticket ticket, MonotonicTime now) {
  const Wait wait = std::move(waits_.extract(ticket).mapped());
  due_.push_back(ticket);
  if (const auto queue = wait.names.empty() ? queues_.end() : queues_.find(wait.names.back()); queue != queues_.end()) {
    std::erase(queue->second.writes, ticket);
    if (wait.is_claim) std::erase(queue->second.claims, ticket);
    if (queue->second.writes.empty() && queue->second.claims.empty()) queues_.erase(queue);
  }
  if (!wait.is_claim) return;
  Holding& holding = holders_.at(wait.holder);
  holding.claiming = 0;
  holding.claimed_until = now + wait.length;
}

bool LockTable::MayCommit(LockHolder holder, LatchName name) const {
  const auto found = locks_.find(name);
  return found == locks_.end() || !found->second.StopsWrites() || found->second.holder == holder;
}

v1::ShardLocksResponse::State LockTable::Renew(LockHolder holder, MonotonicTime now, bool has_sent_all) {
  const auto found = holders_.find(holder);
  if (found == holders_.end() || found->second.written_until == MonotonicTime::max())
    return v1::ShardLocksResponse::UNKNOWN;
  if (found->second.is_replaced) return v1::ShardLocksResponse::REPLACED;
  found->second.written_until = now + kLockLease;
  if (has_sent_all) found->second.is_complete = true;
  return found->second.is_complete ? v1::ShardLocksResponse::HELD : v1::ShardLocksResponse::UNKNOWN;
}

void LockTable::DoubtAll() {
  for (auto& [holder, holding] : holders_) holding.is_complete = false;
}

void LockTable::EndClaims(LockHolder holder, MonotonicTime now) {
  Drop(holder, Part::kClaims, now);
}

void LockTable::End(LockHolder holder, MonotonicTime now) {
  if (const auto found = holders_.find(holder); found != holders_.end()) found->second.is_replaced = false;
  Drop(holder, Part::kAll, now);
}

void LockTable::Drop(LockHolder holder, Part part, MonotonicTime now) {
  const auto found = holders_.find(holder);
  if (found == holders_.end()) return;
  Holding& holding = found->second;
  if (part != Part::kWritten) {
    if (holding.claiming != 0) EndWait(holding.claiming, now);
    holding.claimed_until = MonotonicTime::max();
  }
  if (part != Part::kClaims) holding.is_complete = false;
  // A replaced holder stays for the rest of its lease, so that its proxy learns of it.
  if (part != Part::kClaims && !holding.is_replaced) holding.written_until = MonotonicTime::max();
  std::vector<LatchName> freed;
  std::erase_if(holding.names, [&](LatchName name) {
    Lock& lock = locks_.at(name);
    if (part != Part::kWritten) lock.is_claimed = false;
    if (part != Part::kClaims) lock.written = v1::LOCKS_NOTHING;
    if (lock.HasHolder() && !lock.StopsWrites()) WakeWrites(name, now);
    if (!lock.HasHolder()) freed.push_back(name);
    return !lock.HasHolder();
  });
  if (holding.names.empty() && holding.claiming == 0 && !holding.is_replaced) holders_.erase(found);
  for (const LatchName name : freed) {
    if (WakeWrites(name, now)) {
      turns_[name] = now + kTurnOfWrites;
    } else {
      PassOn(name, now);
    }
  }
}

bool LockTable::WakeWrites(LatchName name, MonotonicTime now) {
  const auto queue = queues_.find(name);
  if (queue == queues_.end() || queue->second.writes.empty()) return false;
  for (const Ticket ticket : std::exchange(queue->second.writes, {})) EndWait(ticket, now);
  return true;
}

void LockTable::PassOn(LatchName name, MonotonicTime now) {
  locks_.erase(name);
  const auto queue = queues_.find(name);
  if (queue == queues_.end()) return;
  const Ticket next = queue->second.claims.front();
  queue->second.claims.pop_front();
  if (queue->second.claims.empty()) queues_.erase(queue);
  Advance(next, now);
}

bool LockTable::Pass(LatchName name, MonotonicTime now) {
  const auto found = locks_.find(name);
  if (found == locks_.end()) return true;
  if (found->second.HasHolder()) return !found->second.StopsWrites();
  turns_.erase(name);
  PassOn(name, now);
  return true;
}

void LockTable::Await(Ticket ticket, LatchName name, MonotonicTime now) {
  const auto found = locks_.find(name);
  if (found == locks_.end() || !found->second.StopsWrites()) return due_.push_back(ticket);
  waits_[ticket] = {now + kLongestWait, {name}};
  queues_[name].writes.push_back(ticket);
}

std::vector<LockHolder> LockTable::WritersIn(CopyId copy) const {
  const auto is_written = [&](LatchName name) {
    const Lock& lock = locks_.at(name);
    return lock.written == v1::LOCKS_FULLY && lock.copy == copy;
  };
  std::vector<LockHolder> writers;
  for (const auto& [holder, holding] : holders_) {
    if (std::ranges::any_of(holding.names, is_written)) writers.push_back(holder);
  }
  return writers;
}

v1::HandedLocks LockTable::HandOver(CopyId copy, const std::string& shard) {
  v1::HandedLocks handed;
  for (auto& [holder, holding] : holders_) {
    v1::HandedLocks::Holder one;
    for (const LatchName name : holding.names) {
      const Lock& lock = locks_.at(name);
      if (lock.written == v1::LOCKS_FULLY && lock.copy == copy) one.add_names(name - PartOfCopy(copy));
    }
    if (one.names().empty()) continue;
    one.set_session(holder.session);
    one.set_number(holder.number);
    *handed.add_holders() = std::move(one);
    if (std::ranges::count(holding.handed_to, shard) == 0) holding.handed_to.push_back(shard);
  }
  return handed;
}

std::vector<std::string> LockTable::HandedTo(LockHolder holder) const {
  const auto found = holders_.find(holder);
  return found == holders_.end() ? std::vector<std::string>() : found->second.handed_to;
}

void LockTable::Expire(MonotonicTime now) {
  while (!waits_.empty() && waits_.begin()->second.until <= now) EndWait(waits_.begin()->first, now);
  std::vector<std::pair<LockHolder, Part>> over;
  for (auto& [holder, holding] : holders_) {
    if (holding.claimed_until <= now) over.emplace_back(holder, Part::kClaims);
    if (holding.written_until > now) continue;
    holding.is_replaced = false;
    over.emplace_back(holder, Part::kWritten);
  }
  for (const auto& [holder, part] : over) Drop(holder, part, now);
  std::erase_if(turns_, [&](const auto& turn) {
    if (turn.second <= now) PassOn(turn.first, now);
    return turn.second <= now;
  });
}

void LockTable::Clear() {
  std::vector<Ticket> due = TakeDue();
  for (const auto& [ticket, wait] : waits_) due.push_back(ticket);
  *this = {};
  due_ = std::move(due);
}

}  // namespace terrane::shard
