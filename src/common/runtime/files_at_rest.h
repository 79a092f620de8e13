// What db.fsyncLock() means for the replicas of this process.
#pragma once

#include <atomic>
#include <cstdint>

namespace terrane {

// While a script copies the files of this process, it leaves out the writes that can wait: probes of the disk, notes of
// progress, cuts of the log, and files for peers. tar fails if a file changes while it reads it.
inline std::atomic<bool>& FilesAreAtRest() {
  static std::atomic<bool> at_rest{false};
  return at_rest;
}

// Only terrane-mongod has such a lock.
enum class MemberLock : uint8_t {
  kNone,
  kOfPrimary,    // the leaders of its shards hold all writes
  kOfSecondary,  // its replicas do not lead and take no entries, so the others go on without them
};

inline std::atomic<MemberLock>& LockOfThisMember() {
  static std::atomic<MemberLock> lock{MemberLock::kNone};
  return lock;
}

}  // namespace terrane
