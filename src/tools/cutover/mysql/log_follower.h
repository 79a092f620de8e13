// Reads MySQL's log from marker to marker, and copies what it names.
//
// The log shows a commit before SELECT does. But all commits before the marker's are visible once the marker's UPDATE has
// returned. So the follower never reads past the marker.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "tools/cutover/mysql/marker.h"
#include "tools/cutover/mysql/to_terrane.h"
#include "tools/relational/key_collector.h"

namespace terrane::cutover {

// Not thread-safe. After an error, make a new one.
class LogFollower {
 public:
  // `between` is called after each part of a long round.
  LogFollower(Sides sides, const relational::Mapping& mapping, Marker* marker, ToTerrane* copier, State* state,
              std::function<absl::Status()> between);

  // Copies all changes that were committed before the call, and advances the position in the state. Where the log cannot
  // be trusted, it asks for passes.
  //   kDataLoss  the log cannot be read from the state's position
  //   kAborted   a table has other columns now, so the model is out of date
  absl::Status CatchUp();

 private:
  absl::Status Connect();
  absl::StatusOr<relational::LoggedMarker> ReadUntil(int64_t number);
  absl::Status Copy(relational::LoggedChanges changes);
  absl::Status ConvertToUtf8(const relational::Watch& watch, std::vector<relational::Key>* keys);
  void RedoAll(const std::string& why);

  const Sides sides_;
  const relational::Mapping& mapping_;
  Marker& marker_;
  ToTerrane& copier_;
  State& state_;
  const std::function<absl::Status()> between_;
  std::unique_ptr<Connection> log_;
  relational::LogDecoder decoder_;
  relational::KeyCollector collector_;
  std::optional<int64_t> last_number_;  // nullopt: the stored marker comes first
};

}  // namespace terrane::cutover
