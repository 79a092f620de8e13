// The document of a cutover in DATABASE.terrane_cutover. It has the state, the number of the tool that may write it, and
// what a command wishes that tool to do. Calls block; writes are durable on return.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "client/client.h"
#include "tools/cutover/source_link.h"

namespace terrane::cutover {

struct Record {
  int64_t tool = 0;
  Wish wish;
  State state;
  std::string trouble;  // why a tool could not go on
  int64_t trouble_ms = 0;
  bool gave_up = false;  // the tool has ended with that trouble
};

// Positive, with room to count on.
int64_t RandomNumber();

// For the tool's own collections, and those of tables. A new one is unsharded.
absl::Status EnsureCollection(client::Client& terrane, const std::string& name);

class RecordStore {
 public:
  RecordStore(client::Client& terrane, const Source::Names& names);

  // kNotFound: the cutover has not begun, or is finished.
  absl::StatusOr<Record> Read();
  // Gives the caller a greater number than any tool before, and than `least`. Forgets the wish, because its command may
  // have ended long ago. Without `may_begin`, kNotFound as above.
  absl::StatusOr<Record> TakeOver(bool may_begin, int64_t least);
  // Returns the present wish. kAborted: another tool has taken over.
  absl::StatusOr<Wish> Store(int64_t tool, const State& state);
  absl::Status SetWish(Wish wish);
  absl::Status SetTrouble(int64_t tool, std::string_view why, bool gives_up);
  // For a source that has no lock. The count grows while the tool runs, and is 0 when it has ended or there is no record.
  absl::Status SendHeartbeat(int64_t tool, bool ends);
  absl::StatusOr<int64_t> ReadHeartbeat();
  absl::Status Remove();

 private:
  absl::StatusOr<Record> Decode(const absl::StatusOr<std::optional<std::string>>& found) const;

  client::Client& terrane_;
  const std::string collection_, name_, system_, filter_;
};

}  // namespace terrane::cutover
