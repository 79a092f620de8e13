// The document of a cutover in DATABASE.terrane_cutover. It has the state, the number of the tool that may write it, and
// what a command wishes that tool to do. Calls block; writes are durable on return.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "client/client.h"
#include "cutover/state.h"
#include "relational/mapping.h"

namespace terrane::cutover {

struct Wish {
  // Stored as numbers.
  enum class Kind { kNone = 0, kSwitch = 1, kBack = 2, kRerun = 3, kFinish = 4, kBackAtOnce = 5 };
  Kind kind = Kind::kNone;
  int64_t id = 0;  // random
};

struct Record {
  int64_t tool = 0;
  Wish wish;
  State state;
};

// Positive, with room to count on.
int64_t RandomNumber();

// kFailedPrecondition: the mapping is meant for another cutover, or has changed after the switch. With another mapping,
// the way back would take missing fields for deleted values.
absl::Status CheckMappingOf(const State& state, const relational::Mapping& mapping);

class RecordStore {
 public:
  RecordStore(client::Client& terrane, const relational::Mapping& mapping);

  // kNotFound: the cutover has not begun, or is finished.
  absl::StatusOr<Record> Read();
  // Gives the caller a greater number than any tool before, and than `least`. Forgets the wish, because its command may
  // have ended long ago. Without `may_begin`, kNotFound as above.
  absl::StatusOr<Record> TakeOver(bool may_begin, int64_t least);
  // Returns the present wish. kAborted: another tool has taken over.
  absl::StatusOr<Wish> Store(int64_t tool, const State& state);
  absl::Status SetWish(Wish wish);
  absl::Status Remove();

 private:
  absl::StatusOr<Record> Decode(const absl::StatusOr<std::optional<std::string>>& found) const;

  client::Client& terrane_;
  const std::string collection_, name_, filter_;
};

}  // namespace terrane::cutover
