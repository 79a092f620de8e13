// Lowers the priority of threads that copy and hash data for moves, so that requests come first.
#pragma once

namespace terrane::shard {

// How many threads work side by side for one move, or for one sort of indexes.
int ThreadsOfOneJob();

// Lowers the priority of the calling thread until it calls ChoosePriority. Cheap to call again. Do not call it on a thread
// that a switch waits for (reading the oplog, fencing, completing): on a busy machine it would wait for the very
// requests that wait for the switch.
void YieldToRequests();

enum class Priority {
  // The thread does its IdleWork only on cores that have nothing else to do. If it gets less than a tenth of a core, it has
  // kLow for some seconds. So has a process that may not return from idle cores (RLIMIT_NICE below 15).
  kIdleCores,
  kLow,  // as after YieldToRequests
  // The thread gets as much of a busy core as one that serves requests. It has kLow if RLIMIT_NICE is below 20.
  kAsRequests,
};
// For the calling thread. Call it after each small piece of work, because with kIdleCores it lets waiting threads run first.
void ChoosePriority(Priority priority);

// Marks work that may wait for an idle core. Calls of gRPC are no such work: other calls wait for its locks, and a thread
// that it starts would inherit the priority. `IdleWork(false)` excepts them.
class IdleWork {
 public:
  explicit IdleWork(bool is = true);
  ~IdleWork();
  IdleWork(const IdleWork&) = delete;
  IdleWork& operator=(const IdleWork&) = delete;

 private:
  const bool was_;
};

}  // namespace terrane::shard
