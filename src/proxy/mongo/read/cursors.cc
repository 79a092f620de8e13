#include "proxy/mongo/read/cursors.h"

#include <algorithm>
#include <utility>

#include "common/limits/transaction_limits.h"
#include "proxy/mongo/protocol/errors.h"

namespace terrane::mongo {

Cursor::~Cursor() {
  if (results != nullptr) results->Abandon(absl::CancelledError());
}

absl::StatusOr<int64_t> Cursors::Add(std::shared_ptr<Cursor> cursor, MonotonicTime now) {
  const MutexLock lock(mutex_);
  if (entries_.size() >= kMost) {
    return Error(Code::kExceededMemoryLimit, "this proxy has ", kMost,
                 " open cursors; close those that are not read to their end");
  }
  int64_t id = 0;
  // JavaScript turns smaller numbers into doubles.
  while (id == 0 || entries_.contains(id)) id = random_.Between(int64_t{1} << 54, INT64_MAX);
  if (cursor->in_transaction) of_transactions_.emplace(cursor->session, id);
  const std::weak_ptr<Results> results = cursor->results;
  entries_[id] = {std::move(cursor), now, {.opened = now}, results};
  ++opened_;
  return id;
}

absl::StatusOr<std::shared_ptr<Cursor>> Cursors::Borrow(int64_t id, std::string_view collection,
                                                        std::string_view user) {
  const MutexLock lock(mutex_);
  const auto found = entries_.find(id);
  if (found == entries_.end()) return Error(Code::kCursorNotFound, "cursor id ", id, " not found");
  Entry& entry = found->second;
  if (entry.cursor->user != user) return Error(Code::kUnauthorized, "cursor id ", id, " belongs to another user");
  if (entry.cursor->collection != collection) {
    return Error(Code::kUnauthorized, "cursor id ", id, " belongs to ", entry.cursor->collection, ", not to ",
                 collection);
  }
  if (!std::exchange(entry.idle_since, std::nullopt))
    return Error(Code::kCursorInUse, "cursor id ", id, " is already in use");
  return entry.cursor;
}

void Cursors::GiveBack(int64_t id, MonotonicTime now) {
  const MutexLock lock(mutex_);
  if (const auto found = entries_.find(id); found != entries_.end()) found->second.idle_since = now;
}

bool Cursors::AwaitsChanges(int64_t id) {
  const MutexLock lock(mutex_);
  const auto found = entries_.find(id);
  return found != entries_.end() && (found->second.cursor->changes != nullptr || found->second.cursor->tail != nullptr);
}

bool Cursors::IsChangeStream(int64_t id) {
  const MutexLock lock(mutex_);
  const auto found = entries_.find(id);
  return found != entries_.end() && found->second.cursor->changes != nullptr;
}

bool Cursors::Kill(int64_t id, std::optional<std::string_view> user) {
  MutexLock lock(mutex_);
  if (const auto found = entries_.find(id); user && found != entries_.end() && found->second.cursor->user != *user)
    return false;
  const auto removed = entries_.extract(id);
  if (removed.empty()) return false;
  of_transactions_.erase({removed.mapped().cursor->session, id});
  lock.unlock();
  if (const std::shared_ptr<Results> results = removed.mapped().results.lock(); results && !removed.mapped().idle_since)
    results->Abandon(Error(Code::kCursorKilled, "cursor id ", id, " was killed"));
  return true;
}

void Cursors::RemoveIf(const std::function<bool(const Entry&)>& condition) {
  std::map<int64_t, Entry> removed;
  const MutexLock lock(mutex_);
  for (auto next = entries_.begin(); next != entries_.end();) {
    const auto entry = next++;
    if (!condition(entry->second)) continue;
    of_transactions_.erase({entry->second.cursor->session, entry->first});
    removed.insert(entries_.extract(entry));
  }
}

void Cursors::KillIf(const std::function<bool(const Cursor&)>& condition) {
  RemoveIf([&](const Entry& entry) { return condition(*entry.cursor); });
}

void Cursors::KillOfTransaction(std::string_view session) {
  std::map<int64_t, Entry> removed;
  const MutexLock lock(mutex_);
  auto next = of_transactions_.lower_bound({std::string(session), 0});
  for (; next != of_transactions_.end() && next->first == session; next = of_transactions_.erase(next))
    removed.insert(entries_.extract(next->second));
}

void Cursors::Expire(MonotonicTime now) {
  RemoveIf([this, now](const Entry& entry) {
    mutex_.AssumeHeld();
    std::chrono::milliseconds limit = idle_time;
    if (entry.cursor->never_expires) limit = std::max<std::chrono::milliseconds>(limit, kLongestIdleTime);
    if (entry.cursor->in_transaction) limit = kTransactionLifetime;
    const bool expires = entry.idle_since && now - *entry.idle_since > limit;
    if (expires) ++expired_;
    return expires;
  });
}

bool Cursors::AnyUsedSince(MonotonicTime time) {
  const MutexLock lock(mutex_);
  return std::ranges::any_of(entries_, [time](const auto& one) {
    const Entry& entry = one.second;
    return entry.cursor->changes == nullptr && entry.cursor->tail == nullptr && entry.idle_since.value_or(time) >= time;
  });
}

void Cursors::NoteOrigin(int64_t id, std::string command, bool awaits) {
  const MutexLock lock(mutex_);
  const auto found = entries_.find(id);
  if (found == entries_.end()) return;
  found->second.history.command = std::move(command);
  found->second.history.awaits = awaits;
}

void Cursors::NoteBatch(int64_t id, int64_t documents) {
  const MutexLock lock(mutex_);
  const auto found = entries_.find(id);
  if (found == entries_.end()) return;
  ++found->second.history.batches;
  found->second.history.documents += documents;
}

std::optional<Cursors::Facts> Cursors::FactsOf(int64_t id) {
  const MutexLock lock(mutex_);
  const auto found = entries_.find(id);
  if (found == entries_.end()) return std::nullopt;
  const Cursor& cursor = *found->second.cursor;
  return Facts{.collection = cursor.collection,
               .session = cursor.session,
               .user = cursor.user,
               .never_expires = cursor.never_expires,
               .is_change_stream = cursor.changes != nullptr,
               .tails = cursor.tail != nullptr,
               .idle_since = found->second.idle_since,
               .history = found->second.history};
}

std::vector<int64_t> Cursors::IdleIds() {
  const MutexLock lock(mutex_);
  std::vector<int64_t> ids;
  for (const auto& [id, entry] : entries_) {
    if (entry.idle_since) ids.push_back(id);
  }
  return ids;
}

Cursors::Counts Cursors::Count() {
  const MutexLock lock(mutex_);
  Counts counts{.opened = opened_, .expired = expired_, .open = std::ssize(entries_)};
  for (const auto& [id, entry] : entries_) {
    if (!entry.idle_since) ++counts.borrowed;
    if (entry.cursor->never_expires) ++counts.never_expiring;
  }
  return counts;
}

}  // namespace terrane::mongo
