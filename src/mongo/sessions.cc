#include "mongo/sessions.h"

#include "mongo/errors.h"

namespace terrane::mongo {

absl::Status Sessions::Advance(std::string_view session, int64_t number, MonotonicTime now) {
  std::lock_guard lock(mutex_);
  if (last_.size() >= kMost && !last_.contains(ToAbsl(session))) return absl::OkStatus();
  Last& last = last_[ToAbsl(session)];
  if (number < last.number) {
    return Error(Code::kTransactionTooOld, "txnNumber ", number, " is less than the last one of this session, ",
                 last.number);
  }
  last = {number, now};
  return absl::OkStatus();
}

void Sessions::End(std::string_view session) {
  std::lock_guard lock(mutex_);
  last_.erase(ToAbsl(session));
}

void Sessions::Expire(MonotonicTime now) {
  std::lock_guard lock(mutex_);
  absl::erase_if(last_, [now](const auto& entry) { return now - entry.second.at > kLifetime; });
}

}  // namespace terrane::mongo
