// The database that an application leaves. The phases of session.h know it only through these two classes.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "client/client.h"
#include "tools/cutover/state.h"

namespace terrane::cutover {

// Gives a person one sentence.
using Tell = std::function<void(const std::string&)>;

// What a session lends to its link. All of it outlives the link's use.
struct SessionParts {
  int64_t tool = 0;  // the number of this tool
  State* state = nullptr;
  std::function<absl::Status()> store;  // makes the state durable
  Tell tell;
};

// One session's hold on the source. It has the lock of the cutover until it is destroyed. Not thread-safe. Every call
// may be repeated, also by a later tool.
//
// kDeadlineExceeded, kPermissionDenied and kFailedPrecondition of a step towards the other side mean that the open side
// can simply stay open.
class Link {
 public:
  virtual ~Link() = default;

  // The greatest number in a write gate of the cutover's collections. A new tool needs a greater one.
  virtual absl::StatusOr<int64_t> GreatestGateNumber() = 0;
  // Whether the source has the fence of forced_back.h against this cutover. Then no other call may follow.
  virtual absl::StatusOr<bool> WasForcedBack(const State& state) = 0;
  // The first of the following calls. Writes no document.
  virtual absl::Status Prepare(SessionParts parts) = 0;
  // From now on the source refuses earlier tools. `wish` is what this session was started for; a missing marker does
  // not stop kRerun and kFinish.
  virtual absl::Status Claim(Wish::Kind wish) = 0;

  // Copies in the direction of the phase, and does a part of the passes. Returns whether all changes before the call
  // were copied. The session stores the state afterwards.
  virtual absl::StatusOr<bool> Round() = 0;
  // The next round tries the problems again.
  virtual void HurryProblems() = 0;

  // Checks and prepares as much as it can while the source is open.
  virtual absl::Status PrepareSwitch() = 0;
  // When it returns, each write of the application has either taken effect or never will.
  virtual absl::Status Close() = 0;
  // Both sides are closed and equal, and Terrane is about to open.
  virtual absl::Status EndSwitch() = 0;
  // After the switch: whether the source still refuses writes, and the step that makes it do so.
  virtual absl::StatusOr<bool> IsStillClosed() = 0;
  virtual absl::Status KeepClosed() = 0;
  // Whether the source can lose data after the switch without the tool seeing it. Then passes precede the way back.
  virtual bool MayChangeUnseen() const = 0;
  // Both sides are closed and equal, and the source is about to open.
  virtual absl::Status EndWayBack() = 0;
  virtual absl::Status Open() = 0;
  // Removes what the tool has put into the source. A closed source stays closed.
  virtual absl::Status Finish(bool is_switched) = 0;

  // What the session's last error means for the next session.
  virtual absl::Status Explain(const absl::Status& failure) { return failure; }
};

// Not thread-safe.
class Source {
 public:
  struct Names {
    std::string system;    // State::source
    std::string cutover;   // its name
    std::string database;  // of Terrane; it has the record
    int64_t rules = 0;     // equal for files that copy the same
  };

  virtual ~Source() = default;

  virtual const Names& names() const = 0;
  // kFailedPrecondition: the file does not fit this state.
  virtual absl::Status Check(const State& state) const = 0;
  // kAlreadyExists: another tool still has the lock after that time.
  virtual absl::StatusOr<std::unique_ptr<Link>> Lock(int wait_seconds) = 0;
  virtual absl::StatusOr<bool> IsToolRunning() = 0;
  // Closes the cutover's collections to the application and to earlier tools, or opens them. Works while the source is
  // away. See SetTerraneGates for errors.
  virtual absl::Status SetGates(const State& state, int64_t tool, bool closed) = 0;
};

}  // namespace terrane::cutover
