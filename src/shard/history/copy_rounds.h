// How far a replica has copied all old versions of a chunk from its former owner. Pure.
//
// Each round gets the changes that the one before could not have. The rounds begin with the move, and the first one that
// begins after the chunk's arrival is the last.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

class CopyRounds {
 public:
  CopyRounds() = default;
  // They have ended in an earlier process.
  explicit CopyRounds(uint64_t all_after) : state_(State::kDone), lacks_until_(all_after) {}

  // Whether a page should be asked for now.
  bool IsDue() const { return state_ == State::kDue; }
  // The former owner has answered the last request, or has not been asked yet.
  bool AreRunning() const { return state_ == State::kDue || state_ == State::kResting; }
  // Only the changes of the last moments are missing.
  bool AreClose() const { return AreRunning() && is_close_; }
  // The switch of the move should wait for them.
  bool AreBehind() const { return AreRunning() && !is_close_; }
  // Changes up to this time will not come.
  uint64_t lacks_until() const { return lacks_until_; }
  // Set when they have ended: the replica has each change after this time.
  std::optional<uint64_t> AllAfter() const;
  uint64_t bytes() const { return bytes_; }

  void Describe(terrane::v1::ReadHistoryRequest* request) const;
  // The page is stored.
  void NoteAnswer(const terrane::v1::ReadHistoryRequest& request, const absl::StatusOr<terrane::v1::ChunkHistory>& page,
                  uint64_t bytes);
  void NoteArrival();
  // Something waits for them.
  void Hurry();
  // Call it each second. `is_needed`: snapshots are in use, and may be older than the chunk's arrival.
  void Tick(bool is_needed);

 private:
  enum class State : uint8_t { kDue, kResting, kInterrupted, kUnneeded, kDone };
  static constexpr int kMostAwaitedRounds = 4;  // writes may be as fast as the copying
  static constexpr int kTicksAfterAnInterruption = 5;

  State state_ = State::kDue;
  bool has_arrived_ = false;
  bool is_last_ = false;  // the present round
  bool is_close_ = false;
  int rounds_ = 0;
  int ticks_ = 0;
  uint64_t bytes_ = 0;
  uint64_t lacks_until_ = 0;
  uint64_t has_until_ = 0;
  uint64_t round_until_ = 0;  // has_until_ after the present round
  std::string resume_;
};

}  // namespace terrane::shard
