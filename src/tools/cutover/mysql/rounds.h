// One round copies the changes since the last one in the direction of the phase, tries problem rows again, and does a
// part of the passes. It changes the state only in memory. If the state is not stored, the next tool repeats the round.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "common/base/clock.h"
#include "tools/cutover/failed_builds.h"
#include "tools/cutover/mysql/change_feed.h"
#include "tools/cutover/mysql/collections.h"
#include "tools/cutover/mysql/log_follower.h"
#include "tools/cutover/mysql/to_mysql.h"

namespace terrane::cutover {

// Not thread-safe. After an error, make a new one from the stored state.
class Rounds {
 public:
  Rounds(Sides sides, const relational::Mapping& mapping, Marker* marker, State* state, Tell tell);

  // Creates the collections, and asks for passes where the mapping has changed. Writes no document.
  absl::Status Prepare();
  // Returns whether all changes before the call were copied. See LogFollower for errors.
  absl::StatusOr<bool> Run();
  // The next round tries the problem rows again. Usually that happens once a second.
  void HurryProblems() { next_retry_ = {}; }

 private:
  absl::Status PrepareCollection(size_t collection, std::optional<int64_t> id);
  Copier& copier() { return state_.CopiesToTerrane() ? static_cast<Copier&>(to_terrane_) : to_mysql_; }
  Progress& ProgressOf(size_t collection) { return state_.collections[sides_.model.shapes[collection].collection]; }
  void RedoAll(const std::string& why);
  absl::StatusOr<bool> ReadFeed();
  absl::Status CheckMysqlAfterSwitch();
  absl::Status CheckModelAfterSwitch();
  absl::Status CheckModelAfterRerun();
  absl::Status RetryProblems();
  absl::Status StepPasses();
  absl::Status BuildIndexes();
  absl::Status BuildIndexesOf(size_t collection);
  void TellOnce(const std::string& text);
  void TellOfPasses();

  const Sides sides_;
  const relational::Mapping& mapping_;
  Marker& marker_;
  State& state_;
  const Tell tell_;
  ChangeFeed feed_;
  ToTerrane to_terrane_;
  ToMysql to_mysql_;
  std::optional<LogFollower> log_;
  FailedBuilds failed_builds_;  // by collection
  bool forgives_lost_token_;
  int64_t model_checked_for_ = state_.answered;  // the id of a wish
  MonotonicTime next_retry_{}, next_note_{}, next_model_check_{}, last_passes_ = Clock::System()->Now();
  std::map<std::string, std::string> told_passes_;  // the reason, by collection
  std::set<std::string> told_;
};

}  // namespace terrane::cutover
