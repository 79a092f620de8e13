#include "proxy/mongo/session/sessions.h"

#include <utility>

#include "common/base/crc32c.h"
#include "net/rpc/scram.h"
#include "proxy/mongo/protocol/errors.h"

namespace terrane::mongo {
namespace {

Session::Bytes SessionBytes(std::string_view text) {
  Session::Bytes bytes{};
  text.copy(bytes.data(), bytes.size());
  return bytes;
}

}  // namespace

Builder Session::Lsid() const {
  return Object("id", Value::Binary({id.data(), id.size()}, /*subtype=*/4))
      .Append("uid", Value::Binary(rpc::Sha256(user)));
}

Sessions::Part& Sessions::PartOf(const Session::Bytes& key) {
  return parts_[Crc32c(std::string_view(key.data(), key.size())) % parts_.size()];
}

template <typename Change>
void Sessions::IfKnown(std::string_view name, const Change& change) {
  const Session::Bytes key = SessionBytes(name);
  if (name.size() != key.size()) return;
  Part& part = PartOf(key);
  const MutexLock lock(part.mutex);
  if (const auto found = part.sessions.find(key); found != part.sessions.end()) change(found->second);
}

void Sessions::Use(std::string_view name, std::string_view lsid, std::string_view user, bool has_number,
                   MonotonicTime now) {
  const Session::Bytes key = SessionBytes(name);
  Part& part = PartOf(key);
  const MutexLock lock(part.mutex);
  if (const auto found = part.sessions.find(key); found != part.sessions.end()) {
    found->second.used = now;
  } else if (part.sessions.size() < (has_number ? kMost : kMost / 2) / parts_.size()) {
    part.sessions[key] = {
        .id = SessionBytes(FindDirect(lsid, "id")->AsBinary()), .user = std::string(user), .used = now};
  }
}

absl::StatusOr<Revision> Sessions::Advance(std::string_view name, const Session::Arrival& arrival) {
  absl::StatusOr<Revision> sent_after = Revision();
  IfKnown(name, [&](Session& session) {
    if (arrival.number < session.last.number) {
      sent_after = Error(Code::kTransactionTooOld, "txnNumber ", arrival.number,
                         " is less than the last one of this session, ", session.last.number);
      return;
    }
    // A driver that uses the connection again has waited for the last answer, and has begun this write afterwards.
    if (arrival.number > session.last.number && arrival.connection == session.last.connection)
      session.sent_after = session.last.routes;
    session.last = arrival;
    sent_after = session.sent_after;
  });
  return sent_after;
}

void Sessions::BeginTransaction(std::string_view name, int32_t connection, MonotonicTime now) {
  IfKnown(name, [&](Session& session) {
    session.transaction_began = now;
    session.connection = connection;
  });
}

std::optional<MonotonicTime> Sessions::EndTransaction(std::string_view name) {
  std::optional<MonotonicTime> began;
  IfKnown(name, [&](Session& session) { began = std::exchange(session.transaction_began, std::nullopt); });
  return began;
}

void Sessions::End(std::string_view name) {
  const Session::Bytes key = SessionBytes(name);
  Part& part = PartOf(key);
  const MutexLock lock(part.mutex);
  part.sessions.erase(key);
}

void Sessions::Expire(MonotonicTime now) {
  for (Part& part : parts_) {
    const MutexLock lock(part.mutex);
    absl::erase_if(part.sessions, [now](const auto& entry) { return now - entry.second.used > kLifetime; });
  }
}

std::optional<Session> Sessions::Find(std::string_view name) {
  std::optional<Session> found;
  IfKnown(name, [&](const Session& session) { found = session; });
  return found;
}

void Sessions::ForEach(const std::function<void(std::string_view name, const Session&)>& visit) {
  for (Part& part : parts_) {
    MutexLock lock(part.mutex);
    const std::vector<std::pair<Session::Bytes, Session>> copies(part.sessions.begin(), part.sessions.end());
    lock.unlock();
    for (const auto& [key, session] : copies) visit({key.data(), key.size()}, session);
  }
}

int64_t Sessions::size() {
  int64_t sum = 0;
  for (Part& part : parts_) {
    const MutexLock lock(part.mutex);
    sum += std::ssize(part.sessions);
  }
  return sum;
}

}  // namespace terrane::mongo
