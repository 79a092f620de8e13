#include "shard/open_sessions.h"

#include <algorithm>
#include <utility>

#include "common/base/crc32c.h"

namespace terrane::shard {

OpenSessions::Part& OpenSessions::PartOf(std::string_view session) {
  return parts_[Crc32c(session) % parts_.size()];
}

OpenSessions::Name OpenSessions::NameOf(std::string_view session) {
  Name name{};
  session.copy(name.data(), name.size());
  return name;
}

void OpenSessions::Note(std::string_view session, int64_t first_open, MonotonicTime now) {
  if (first_open <= 0 || session.size() != sizeof(Name)) return;
  Part& part = PartOf(session);
  const Name name = NameOf(session);
  const MutexLock lock(part.mutex);
  if (part.sessions.size() >= kMost / parts_.size() && !part.sessions.contains(name)) return;
  Open& open = part.sessions[name];
  open.noted = now;
  if (first_open <= open.first) return;
  if (open.records >= kRecordsOfALargeWrite) {
    const MutexLock ended_lock(ended_mutex_);
    ended_[open.collection] += open.records;
  }
  open = {first_open, now};
}

void OpenSessions::NoteRecords(std::string_view session, CollectionId collection, int64_t records) {
  if (records == 0 || session.size() != sizeof(Name)) return;
  Part& part = PartOf(session);
  const MutexLock lock(part.mutex);
  const auto found = part.sessions.find(NameOf(session));
  if (found == part.sessions.end()) return;
  found->second.collection = collection;
  found->second.records += records;
}

std::map<CollectionId, int64_t> OpenSessions::TakeEnded() {
  const MutexLock lock(ended_mutex_);
  return std::exchange(ended_, {});
}

bool OpenSessions::HasEnded() {
  const MutexLock lock(ended_mutex_);
  return !ended_.empty();
}

int64_t OpenSessions::FirstOpen(std::string_view session) {
  if (session.size() != sizeof(Name)) return 0;
  Part& part = PartOf(session);
  const MutexLock lock(part.mutex);
  const auto found = part.sessions.find(NameOf(session));
  return found == part.sessions.end() ? 0 : found->second.first;
}

void OpenSessions::Forget(MonotonicTime before) {
  for (Part& part : parts_) {
    const MutexLock lock(part.mutex);
    absl::erase_if(part.sessions, [before](const auto& session) { return session.second.noted < before; });
  }
}

bool OpenSessions::empty() {
  return std::ranges::all_of(parts_, [](Part& part) {
    const MutexLock lock(part.mutex);
    return part.sessions.empty();
  });
}

}  // namespace terrane::shard
