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
#include "tools/relational/log_decoder.h"

namespace terrane::cutover {

inline constexpr char kMysql[] = "MySQL", kMongodb[] = "MongoDB";

// Stored as numbers.
enum class Phase { kFollowing = 0, kSwitching = 1, kSwitched = 2, kGoingBack = 3 };
std::string_view NameOf(Phase phase);

// What a command asks of the tool.
struct Wish {
  // Stored as numbers.
  enum class Kind { kNone = 0, kSwitch = 1, kBack = 2, kRerun = 3, kFinish = 4, kBackAtOnce = 5 };
  Kind kind = Kind::kNone;
  int64_t id = 0;  // random
};

// A row or document that the other side does not take.
struct Problem {
  document::Value id;
  std::string reason;  // "orders.total: ..."
};

// What a pass has still to read of a part of a collection. Null stands for the collection's beginning or end.
struct Range {
  document::Value from, until;
};

// A pass makes a collection equal. It first goes through all rows, and then through all documents. For a MongoDB, it first
// goes through the open side, and then through the closed one.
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

  // Only for a MongoDB.
  int64_t source_id = 0;      // changes when the collection is created anew there
  bool was_empty = false;     // the closed side, when this pass began
  std::vector<Range> ranges;  // of this step; empty: it has not begun
  std::vector<std::string>
      indexes;             // the names of those that the open side has had, while the closed side may have them
  std::string renamed_to;  // the tool may have given the closed side's collection this name; empty: it has not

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
  int64_t id = 0;  // random; tells this cutover from others with the same name
  std::string source = kMysql;
  int64_t rules = 0;  // fingerprint of the mapping; it must not change after the switch
  Phase phase = Phase::kFollowing;
  bool settled = false;              // the side that the phase opens is open
  bool marked = false;               // the source has the marker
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
  std::vector<std::string> obstacles;  // of a switch or a way back, each with its remedy
  bool forced_back = false;            // see forced_back.h; the phase then only tells whether Terrane was open

  // Only for a MongoDB.
  std::string source_token;        // of its change stream
  int64_t gate = 0;                // the number of the last tool that has set Terrane's gates
  std::vector<std::string> users;  // that were copied
  int64_t foreign_writes = 0;      // that MongoDB has taken after the switch
  std::string last_foreign_write;
  bool slowed = false;  // the passes, because the open side answers slowly

  bool IsClosed() const { return phase == Phase::kSwitching || phase == Phase::kGoingBack; }
  bool CopiesToTerrane() const { return phase == Phase::kFollowing || phase == Phase::kSwitching; }
  // For messages.
  const char* Unit() const { return source == kMysql ? "row" : "document"; }
  const char* NameOfFile() const { return source == kMysql ? "mapping" : "plan"; }
  bool HasPasses() const;
  void RestartPasses(const std::string& why);
  // Describes an obstacle or a problem. Empty: there is none.
  std::string FirstProblem() const;
  // After the switch, the source has each write that Terrane took before this time. 0: this state cannot promise that.
  int64_t CopiedBackMs() const;
};

std::string EncodeState(const State& state);
// kDataLoss names the field that is missing or has another type.
absl::StatusOr<State> DecodeState(std::string_view bson);

std::string EncodeTriggers(const std::vector<SavedTrigger>& triggers);
absl::StatusOr<std::vector<SavedTrigger>> DecodeTriggers(std::string_view bson);

}  // namespace terrane::cutover
