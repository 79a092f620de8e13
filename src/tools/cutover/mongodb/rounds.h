// One round copies the changes since the last one in the direction of the phase, follows the schema, does a part of the
// passes, and tries problem documents again. If the state is not stored afterwards, the next tool repeats the round.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "tools/cutover/mongodb/changes.h"
#include "tools/cutover/mongodb/mongodb_side.h"
#include "tools/cutover/mongodb/passes.h"
#include "tools/cutover/mongodb/schema_mirror.h"
#include "tools/cutover/mongodb/series_changes.h"

namespace terrane::cutover::mongodb {

// Not thread-safe. After an error, make a new one from the stored state.
class Rounds {
 public:
  // All outlive it.
  Rounds(client::Client& client, Deployment mongodb, MongoConnection& impatient, const Plan& plan, Marker& marker,
         const SessionParts& parts);

  // Asks for passes where an operator has opened a collection. kAborted: this tool's number no longer closes it.
  absl::Status CheckGates();
  // Returns whether all changes before the call were copied.
  absl::StatusOr<bool> Run();
  void HurryProblems() { next_retry_ = {}; }
  // Reads both catalogs, and mirrors them.
  absl::Status LookAtSchema();
  // Of the plan's users; they count like those of the schema.
  void SetOtherObstacles(std::vector<std::string> obstacles) { other_obstacles_ = std::move(obstacles); }

  // MongoDB should take no write after this time of its cluster. Afterwards `late_write` describes one that it has taken.
  void ExpectSilence(int64_t time);
  const std::string& late_write() const { return late_write_; }

 private:
  std::optional<Copier> CopierOf(const std::string& name);
  absl::StatusOr<bool> ReadMongodb();
  absl::StatusOr<bool> ReadTerrane();
  absl::Status LosePosition(std::string* token, const std::string& why);
  absl::Status Apply(const Changes& changes, bool of_mongodb);
  // A stream continues after its last read. The state keeps the old position until the changes of time series are copied.
  const std::string& PositionIn(bool of_mongodb) const;
  void Advance(bool of_mongodb, const std::string& token);
  // Returns whether they are copied. `has_read_all`: the streams have no further changes.
  absl::StatusOr<bool> CopySeries(bool has_read_all);
  absl::Status KeepForeignWrites(const Copier& copier, const Ids& ids);
  absl::Status Sync(const std::string& name, const Ids& ids);
  absl::Status Mirror(bool reads_mongodb);
  absl::Status RetryProblems();
  void TellOfNews();

  client::Client& client_;
  const Plan& plan_;
  Marker& marker_;
  const SessionParts& parts_;
  State& state_;
  MongodbSide mongodb_side_;
  const std::unique_ptr<Side> terrane_side_;
  KnownSide mongodb_{mongodb_side_}, terrane_{*terrane_side_};
  MongodbChanges changes_;
  Passes passes_;
  std::map<std::string, SeriesChanges> series_;  // by collection; not copied yet
  std::optional<std::string> read_until_;        // in the stream of the open side, if that is ahead of the state
  MonotonicTime next_series_{};
  bool has_mirrored_ = false;
  MonotonicTime next_retry_{}, next_mirror_{}, next_mongodb_catalog_{};
  int64_t silent_after_ = 0;
  std::string late_write_;
  std::vector<std::string> other_obstacles_, told_obstacles_;
  std::map<std::string, std::string> told_passes_;  // the reason, by collection
  int64_t told_foreign_writes_;
  MonotonicTime next_foreign_news_{};
};

}  // namespace terrane::cutover::mongodb
