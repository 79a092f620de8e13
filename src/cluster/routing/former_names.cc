#include "cluster/routing/former_names.h"

#include <algorithm>
#include <chrono>
#include <iterator>

#include "cluster/routing/retry_records.h"

namespace terrane::routing {

void FormerNames::Add(const v1::WatchEvent& event) {
  if (event.former_names().empty()) return;
  // A proxy without writes never learns the time otherwise.
  ForgetBefore(WallTime(event.former_names().rbegin()->until_ms()) - std::chrono::hours(1));
  const WriterLock lock(mutex_);
  for (const v1::FormerName& record : event.former_names()) {
    if (!known_.emplace(record.collection_id(), record.revision()).second) continue;
    const auto former = std::make_shared<Former>();
    former->record = record;
    all_.push_back(former);
    OfName& of_name = names_[record.name()];  // removed shards have the empty name
    ++of_name.count;
    if (record.ending() == v1::FormerName::SHARD_REMOVED) {
      const v1::SessionList& lost = record.lost();
      for (int i = 0; i < std::min(lost.names_size(), lost.last_numbers_size()); ++i)
        of_name.sessions.emplace(lost.names(i), std::pair(former, lost.last_numbers(i)));
    } else {
      if (record.ending() != v1::FormerName::RENAMED) ends_[CollectionId(record.collection_id())] = former;
      of_name.unlisted.push_back(former);
    }
    last_until_ms_ = std::max(last_until_ms_.load(), record.until_ms());
  }
  if (!all_.empty()) first_until_ms_ = all_.front()->record.until_ms();
}

void FormerNames::ForgetBefore(WallTime now) {
  if (first_until_ms_ >= now.count()) return;
  const auto has_expired = [now](const auto& session) { return session.second.first->record.until_ms() < now.count(); };
  const WriterLock lock(mutex_);
  for (; !all_.empty() && all_.front()->record.until_ms() < now.count(); all_.pop_front()) {
    const v1::FormerName& record = all_.front()->record;
    known_.erase({record.collection_id(), record.revision()});
    if (record.ending() != v1::FormerName::RENAMED) ends_.erase(CollectionId(record.collection_id()));
    const auto found = names_.find(record.name());
    OfName& of_name = found->second;
    std::erase(of_name.unlisted, all_.front());
    if (--of_name.count == 0) {
      names_.erase(found);
    } else if (of_name.sessions.size() > 2 * of_name.sessions_after_cleaning) {
      std::erase_if(of_name.sessions, has_expired);
      of_name.sessions_after_cleaning = of_name.sessions.size();
    }
  }
  first_until_ms_ = all_.empty() ? INT64_MAX : all_.front()->record.until_ms();
}

bool FormerNames::Has(std::string_view name, WallTime now) const {
  if (last_until_ms_ < now.count()) return false;
  const ReaderLock lock(mutex_);
  return names_.contains(name);
}

std::vector<FormerNames::Shared> FormerNames::ToSearch(std::string_view name, const v1::RetryId& first, WallTime now) {
  ForgetBefore(now);
  if (last_until_ms_ < now.count()) return {};
  const ReaderLock lock(mutex_);
  const auto found = names_.find(name);
  if (found == names_.end()) return {};
  std::vector<Shared> formers;
  if (MayBeLostLocked(first.session(), first.statement())) {
    std::ranges::copy_if(all_, std::back_inserter(formers),
                         [name](const Shared& one) { return one->record.name() == name; });
    return formers;
  }
  formers = found->second.unlisted;
  for (auto [one, end] = found->second.sessions.equal_range(NameOfSession(first.session())); one != end; ++one) {
    const auto& [former, last_number] = one->second;
    if (first.statement() <= last_number && former->record.until_ms() >= now.count()) formers.push_back(former);
  }
  return formers;
}

FormerNames::Shared FormerNames::EndOf(CollectionId collection) const {
  const ReaderLock lock(mutex_);
  const auto found = ends_.find(collection);
  return found == ends_.end() ? nullptr : found->second;
}

bool FormerNames::MayBeLost(std::string_view session, int64_t number) const {
  const ReaderLock lock(mutex_);
  return MayBeLostLocked(session, number);
}

bool FormerNames::MayBeLostLocked(std::string_view session, int64_t number) const {
  const auto removals = names_.find("");
  if (removals == names_.end()) return false;
  const auto [first, end] = removals->second.sessions.equal_range(NameOfSession(session));
  return std::any_of(first, end, [number](const auto& one) { return number <= one.second.second; });
}

bool FormerNames::LacksSessions(const Former& former) const {
  const ReaderLock lock(mutex_);
  const auto found = names_.find(former.record.name());
  return found != names_.end() && std::ranges::count(found->second.unlisted, &former, &Shared::get) > 0;
}

void FormerNames::SetSessions(const Shared& former, const std::vector<v1::SessionList>& lists) {
  std::unordered_map<uint64_t, int64_t> last_numbers;
  for (const v1::SessionList& list : lists) {
    for (int i = 0; i < std::min(list.names_size(), list.last_numbers_size()); ++i) {
      int64_t& last = last_numbers[list.names(i)];
      last = std::max(last, list.last_numbers(i));
    }
  }
  const WriterLock lock(mutex_);
  const auto found = names_.find(former->record.name());
  if (found == names_.end() || std::erase(found->second.unlisted, former) == 0) return;
  for (const auto& [session, last] : last_numbers) found->second.sessions.emplace(session, std::pair(former, last));
}

}  // namespace terrane::routing
