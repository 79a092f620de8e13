#include "proxy/changes/quiet_scopes.h"

#include <algorithm>

#include "absl/container/flat_hash_map.h"
#include "common/limits/change_scope.h"

namespace terrane::proxy {
namespace {

// What one answer says about each span of its source.
class WatchAnswer {
 public:
  WatchAnswer(bool is_of_catalog, const v1::WatchChangesRequest* question, const v1::WatchChangesResponse* answer)
      : is_of_catalog_(is_of_catalog), question_(*question), answer_(*answer) {
    for (const auto& watched : question_.collections()) asked_[watched.collection_id()] = watched.after();
    for (const auto& change : answer_.changed()) changed_[change.collection_id()] = change.time();
  }

  uint64_t LastChange(std::string_view scope, const QuietScopes::Span& span) const {
    uint64_t last = 0;
    if (is_of_catalog_) {
      for (const auto& change : answer_.changed()) {
        if (change.name().empty() || IsInScope(change.name(), scope)) last = std::max(last, change.time());
      }
      return last;
    }
    for (const uint32_t collection : span.collections) {
      if (const auto found = changed_.find(collection); found != changed_.end()) last = std::max(last, found->second);
    }
    return last;
  }

  // The span may be newer than the question.
  bool ShowsAllAfter(uint64_t time, const QuietScopes::Span& span) const {
    if (is_of_catalog_) return question_.after() <= time;
    return std::ranges::all_of(span.collections, [&](uint32_t collection) {
      const auto found = asked_.find(collection);
      return found != asked_.end() && found->second <= time;
    });
  }

 private:
  const bool is_of_catalog_;
  const v1::WatchChangesRequest& question_;
  const v1::WatchChangesResponse& answer_;
  absl::flat_hash_map<uint32_t, uint64_t> asked_;
  absl::flat_hash_map<uint32_t, uint64_t> changed_;
};

}  // namespace

uint64_t QuietScopes::Span::Until() const {
  uint64_t until = UINT64_MAX;
  for (const auto& [source, time] : closed) until = std::min(until, time);
  return until;
}

bool QuietScopes::Add(const std::string& scope, const v1::ChangeSourcesResponse& sources, uint64_t since,
                      uint64_t until, MonotonicTime now) {
  if (const auto known = spans_.find(scope); known != spans_.end()) {
    Span& span = known->second;
    if (until + 1 < span.since) return false;
    if (since <= span.Until() + 1) {
      span.since = std::min(span.since, since);
      for (auto& [source, time] : span.closed) time = std::max(time, until);
      return false;
    }
  }
  if (until < catalog_heard_) return false;
  Span span{.since = since, .closed = {{kCatalogSource, until}}, .collections = {}, .used = now};
  for (const std::string& shard : sources.shards()) span.closed[shard] = until;
  for (const auto& name : sources.names()) span.collections.push_back(name.collection_id());
  spans_.insert_or_assign(scope, std::move(span));
  return true;
}

const QuietScopes::Span* QuietScopes::Find(const std::string& scope, uint64_t from, MonotonicTime now) {
  const auto found = spans_.find(scope);
  if (found == spans_.end() || from < found->second.since || from > found->second.Until() + 1) return nullptr;
  found->second.used = now;
  return &found->second;
}

std::optional<v1::WatchChangesRequest> QuietScopes::Question(const std::string& source, uint64_t until) {
  std::optional<uint64_t> earliest;
  absl::flat_hash_map<uint32_t, uint64_t> after;
  for (const auto& [scope, span] : spans_) {
    const auto closed = span.closed.find(source);
    if (closed == span.closed.end()) continue;
    earliest = std::min(earliest.value_or(UINT64_MAX), closed->second);
    if (source == kCatalogSource) continue;
    for (const uint32_t collection : span.collections) {
      uint64_t& time = after.try_emplace(collection, UINT64_MAX).first->second;
      time = std::min(time, closed->second);
    }
  }
  if (!earliest) return std::nullopt;
  v1::WatchChangesRequest question;
  question.set_until(until);
  if (source == kCatalogSource) {
    // A question that waits leaves out what was heard already, or changes of other scopes would end it at once.
    if (until == 0) catalog_heard_ = std::max(catalog_heard_, *earliest);
    question.set_after(until == 0 ? catalog_heard_ : *earliest);
  }
  for (const auto& [collection, time] : after) {
    v1::WatchChangesRequest::Watched& watched = *question.add_collections();
    watched.set_collection_id(collection);
    watched.set_after(time);
  }
  return question;
}

QuietScopes::Ended QuietScopes::TakeAnswer(const std::string& source, const v1::WatchChangesRequest& question,
                                           const v1::WatchChangesResponse& answer) {
  const bool is_of_catalog = source == kCatalogSource;
  if (is_of_catalog && question.until() == 0) {
    for (const auto& change : answer.changed()) catalog_heard_ = std::max(catalog_heard_, change.time());
  }
  const WatchAnswer says(is_of_catalog, &question, &answer);
  Ended ended;
  for (auto& [scope, span] : spans_) {
    const auto closed = span.closed.find(source);
    if (closed == span.closed.end()) continue;
    // An earlier change may be a prepared one, whose commit this answer does not show yet. Then only a later answer counts.
    if (const uint64_t change = says.LastChange(scope, span); change > closed->second) {
      ended[scope] = change;
    } else if (change == 0 && question.until() > closed->second && says.ShowsAllAfter(closed->second, span)) {
      closed->second = question.until();
    }
  }
  for (const auto& [scope, change] : ended) spans_.erase(scope);
  return ended;
}

QuietScopes::Ended QuietScopes::TakeFailure(const std::string& source) {
  Ended ended;
  for (const auto& [scope, span] : spans_) {
    if (span.closed.contains(source)) ended[scope] = 0;
  }
  for (const auto& [scope, change] : ended) spans_.erase(scope);
  return ended;
}

void QuietScopes::ForgetUnused(MonotonicTime now) {
  if (now < next_look_) return;
  next_look_ = now + kKeptFor;
  std::erase_if(spans_, [now](const auto& one) { return one.second.used + kKeptFor < now; });
}

}  // namespace terrane::proxy
