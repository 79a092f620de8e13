// What a cutover stores in Terrane: one document, which the tool writes after each round. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "document/value.h"
#include "relational/log_decoder.h"

namespace terrane::cutover {

// Stored as numbers.
enum class Phase { kFollowing = 0, kSwitching = 1, kSwitched = 2, kGoingBack = 3 };
std::string_view NameOf(Phase phase);

// A row that cannot become a document, or the other way round.
struct Problem {
  document::Value id;
  std::string reason;  // "orders.total: ..."
};

// A pass makes a collection equal. It first goes through all rows, and then through all documents.
struct Progress {
  enum class Step { kRows = 0, kDocuments = 1, kDone = 2 };
  static constexpr size_t kMostProblems = 1000;

  int64_t collection_id = 0;
  int64_t fingerprint = 0;  // of the shape
  Step step = Step::kRows;
  document::Value after;  // the `_id` of the last row; null at the start
  std::string token;      // continues the search for documents
  int64_t rows = 0, documents = 0, estimate = 0;
  bool again = false;  // another pass follows
  std::string reason = "first copy";
  bool indexed = false;
  std::map<std::string, Problem> problems;  // by the encoded `_id`
  bool more_problems = false;               // a pass must find them

  void Restart(std::string why);
  // Lets a running pass end first, so that frequent reasons cannot keep it from its end.
  void Redo(std::string why);
  void Report(document::ValueView id, std::string_view why);
  void Resolve(document::ValueView id);
};

// One of the application's triggers.
struct SavedTrigger {
  std::string name, sql_mode;
  std::string definition;  // in `charset`
  std::string charset, collation;
};

struct State {
  int64_t id = 0;     // random; tells this cutover from others with the same name
  int64_t rules = 0;  // fingerprint of the mapping; it must not change after the switch
  Phase phase = Phase::kFollowing;
  bool settled = false;              // the side that the phase opens is open
  bool marked = false;               // MySQL has the marker row
  relational::LogPosition position;  // of a marker. Without a file, the log must be joined anew
  int64_t number = 0;                // of that marker
  std::string token;                 // of Terrane's change stream
  bool stopped = false;              // the last tool has ended with no write on its way
  int64_t rounds = 0;
  int64_t equal_ms = 0;  // all changes before this time have been copied
  int64_t stored_ms = 0;
  int64_t rows_per_second = 0;  // of passes
  int64_t closed_ms = 0;        // when both sides were closed
  int64_t pause_ms = 0;         // how long they were closed the last time
  int64_t answered = 0;         // the id of the last wish that the tool has taken
  std::string refusal;          // why it was not fulfilled
  std::vector<SavedTrigger> triggers;
  std::map<std::string, Progress> collections;

  bool IsClosed() const { return phase == Phase::kSwitching || phase == Phase::kGoingBack; }
  bool CopiesToTerrane() const { return phase == Phase::kFollowing || phase == Phase::kSwitching; }
  bool HasPasses() const;
  // Describes one. Empty: there is none.
  std::string FirstProblem() const;
};

std::string EncodeState(const State& state);
// kDataLoss names the field that is missing or has another type.
absl::StatusOr<State> DecodeState(std::string_view bson);

}  // namespace terrane::cutover
