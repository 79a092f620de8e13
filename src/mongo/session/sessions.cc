#include "mongo/session/sessions.h"

#include "mongo/protocol/errors.h"

namespace terrane::mongo {

absl::StatusOr<Revision> Sessions::Advance(std::string_view session, const Arrival& arrival) {
  std::lock_guard lock(mutex_);
  if (last_.size() >= kMost && !last_.contains(ToAbsl(session))) return Revision();
  Last& last = last_[ToAbsl(session)];
  if (arrival.number < last.arrival.number) {
    return Error(Code::kTransactionTooOld, "txnNumber ", arrival.number, " is less than the last one of this session, ",
                 last.arrival.number);
  }
  // A driver that uses the connection again has waited for the last answer, and has begun this write afterwards.
  if (arrival.number > last.arrival.number && arrival.connection == last.arrival.connection)
    last.sent_after = last.arrival.routes;
  last.arrival = arrival;
  return last.sent_after;
}

void Sessions::End(std::string_view session) {
  std::lock_guard lock(mutex_);
  last_.erase(ToAbsl(session));
}

void Sessions::Expire(MonotonicTime now) {
  std::lock_guard lock(mutex_);
  absl::erase_if(last_, [now](const auto& entry) { return now - entry.second.arrival.at > kLifetime; });
}

}  // namespace terrane::mongo
