// Carries out all moves that have not ended. Runs on the leader of the metadata service. NextStep decides what to do;
// this class does it.
//
// A single thread ("coord") does the work. Answers from shards, changed records and timers wake it, and it looks at the
// move that they concern. Nothing but the records survives a change of leader: the next coordinator continues from them
// (trap T43). What this one has sent by then is refused where it arrives, because stage or attempt no longer match.
//
// limits.h has the settings for operators. One more is for tests:
//   test.pause_at               stops a move. The value is a stage, whose deadline still holds, or:
//                                 "fencing.complete"     after F
//                                 "fencing.read_fence"   after F and K
//                                 "fencing.commit"       after F, K and G, before the commit
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/clock.h"
#include "common/base/ids.h"
#include "migration/limits.h"
#include "migration/metadata_gateway.h"
#include "migration/shard_gateway.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::migration {

inline constexpr std::string_view kPauseAtSetting = "test.pause_at";

class CoordinatorLoop;

// Thread-safe. Only Stop blocks. Both gateways must outlive this object.
class Coordinator {
 public:
  Coordinator(Clock* clock, MetadataGateway* metadata, ShardGateway* shards);
  // Stops.
  ~Coordinator();

  // This node leads in `term` and may propose. Begins to work on every active move.
  void StartLeading(Term term);
  // This node no longer leads. Forgets everything.
  void StopLeading();
  // Call this when these records were written or removed.
  void RecordsChanged(std::vector<uint64_t> ids);
  // Call this when a setting has changed.
  void SettingsChanged();

  // What a move is doing at this moment; nullopt if this node is not working on it. The coordinator sees a committed
  // record a little later than the caller. Until then, there are only the counts.
  std::optional<v1::MigrationProgress> Progress(const v1::Migration& record) const;
  // When its verification or its build of indexes last got further; nullopt if this node has not seen that.
  std::optional<MonotonicTime> LastProgress(MigrationId id) const;

  // After it returns, no gateway is called any more. May be called twice.
  void Stop();

 private:
  class Host;
  std::shared_ptr<Host> host_;
  std::shared_ptr<CoordinatorLoop> loop_;
};

}  // namespace terrane::migration
