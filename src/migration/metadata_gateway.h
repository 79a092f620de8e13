// Lets the coordinator read and change the metadata service. src/metadata implements it.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/ids.h"
#include "migration/next_step.h"

namespace terrane::migration {

// Thread-safe. Reads return the state that this node has applied: committed, but perhaps not the newest. That is
// enough. A step that is based on an old record is refused where it arrives.
class MetadataGateway {
 public:
  virtual ~MetadataGateway() = default;

  // All moves that have not ended.
  virtual std::vector<v1::Migration> ActiveMigrations() = 0;
  virtual std::optional<v1::Migration> FindMigration(MigrationId id) = 0;
  // Names, keys and endpoints that a move needs; kNotFound if its collection is gone.
  virtual absl::StatusOr<MoveContext> ContextOf(const v1::Migration& record) = 0;
  // The value of a setting, or "" for the default.
  virtual std::string Setting(const std::string& name) = 0;

  // Proposes a command in `term`. Calls `done` once, on any thread. The result is that of the applied command, whose
  // `code` may be a refusal. kUnavailable: the command will never be applied. kAborted: it may or may not be applied;
  // the record will tell (trap T07: do not take this for a failure).
  virtual void Propose(Term term, v1::MetadataCommand command,
                       std::function<void(absl::StatusOr<v1::CommandResult>)> done) = 0;
};

}  // namespace terrane::migration
