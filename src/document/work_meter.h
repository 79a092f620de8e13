// Counts the memory of requests while their results grow, and ends those for which the process has no room.
//
//   return Metered([&] { return Compute(document); });    // kResourceExhausted: there was no room
//
// A piece of work parses a request, or computes something from one document. The allocator counts what its thread takes
// meanwhile, so no operator reports sizes. WorkMeter::Check stands where all operators pass: where they read a container,
// write an element or evaluate a node. It leaves the work by an exception, which only Metered catches. So no code between
// them can mistake the refusal for a result.
//
// Metered work must be pure, and whatever it was changing must be discarded after an error. Outside of it, and in a
// process without WorkLimits, nothing is ever refused.
#pragma once

#include <cstdint>
#include <new>
#include <utility>

#include "absl/status/status.h"

namespace terrane::document {

// What the host knows about the memory of the process. Thread-safe.
class MemoryGauge {
 public:
  // All bytes that a thread has ever allocated and freed. The allocator changes them unknown to the compiler.
  struct Counters {
    const volatile uint64_t* allocated = nullptr;
    const volatile uint64_t* freed = nullptr;
  };
  virtual ~MemoryGauge() = default;
  virtual Counters OfThisThread() = 0;
  // Whether the process may grow by so much. This also sees the results that wait for the log or for a client.
  virtual bool HasRoomFor(int64_t bytes) = 0;
};

struct WorkLimits {
  MemoryGauge* gauge = nullptr;  // null: there are no limits
  int64_t bytes_of_one = 0;
  int64_t bytes_of_all = 0;  // beyond it, the larger pieces of work end
};
// Call it while no other thread works.
void SetWorkLimits(const WorkLimits& limits);

enum class WorkKind {
  kRequest,
  kOnLoop,  // others wait for this thread, so long work ends with ErrorKind::kNeedsWorker
  kStored,  // a log entry or a stored schema, which must mean the same on each replica: no limit of requests holds
};

class WorkMeter {
 public:
  // Throws if the metered work of this thread must end. Never call it from a destructor, or through another library.
  static void Check() {
    if (running != nullptr && *running->counters_.allocated >= running->next_review_) running->Review();
  }
  // Whether that work has done more than a loop should.
  static bool IsLong();

  WorkMeter(const WorkMeter&) = delete;

 private:
  friend class WorkScope;
  template <typename Work>
  friend auto Metered(const Work& work) -> decltype(work());
  struct Refusal : std::bad_alloc {
    explicit Refusal(absl::Status why) : status(std::move(why)) {}
    absl::Status status;
  };

  WorkMeter();
  ~WorkMeter();
  void Review();
  void SetShare(int64_t bytes);

  static inline thread_local WorkMeter* running = nullptr;
  MemoryGauge::Counters counters_;
  uint64_t first_allocated_ = 0;
  uint64_t first_freed_ = 0;
  uint64_t next_review_ = 0;
  int64_t granted_ = 0;  // the most for which the process had room
  int64_t share_ = 0;    // of bytes_of_all
};

// Says what this thread works for while the object lives.
class WorkScope {
 public:
  explicit WorkScope(WorkKind kind)
      : outer_kind_(std::exchange(current, kind)), outer_meter_(std::exchange(WorkMeter::running, nullptr)) {}
  ~WorkScope() {
    current = outer_kind_;
    WorkMeter::running = outer_meter_;
  }
  WorkScope(const WorkScope&) = delete;
  static bool Is(WorkKind kind) { return current == kind; }

 private:
  static inline thread_local WorkKind current = WorkKind::kRequest;
  const WorkKind outer_kind_;
  WorkMeter* const outer_meter_;
};

// `work` returns a Status or a StatusOr. Within other metered work, it counts and ends as a part of that.
template <typename Work>
auto Metered(const Work& work) -> decltype(work()) {
  if (WorkMeter::running != nullptr) return work();
  WorkMeter meter;
  try {
    return work();
  } catch (const WorkMeter::Refusal& refusal) {
    return refusal.status;
  }
}

}  // namespace terrane::document
