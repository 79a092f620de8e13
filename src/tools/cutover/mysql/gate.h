// Closes MySQL's tables to the application. Three triggers on each table read the gate row with a shared lock. So one
// UPDATE of that row waits for all transactions that have written, and closes all tables at once.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "tools/cutover/mysql/marker.h"
#include "tools/cutover/state.h"
#include "tools/relational/model.h"

namespace terrane::cutover {

// Not thread-safe. Every call may be repeated. kDeadlineExceeded: open transactions were in the way for two seconds; the
// message names them.
class Gate {
 public:
  Gate(Connection& mysql, Marker& marker, const relational::Model& model)
      : mysql_(mysql), marker_(marker), model_(model) {}

  // Afterwards exactly the mapped tables have the gate's triggers.
  absl::Status Install() { return SetTriggers(/*wanted=*/true); }
  absl::Status Uninstall() { return SetTriggers(/*wanted=*/false); }
  absl::Status Close(int64_t cutover);
  absl::StatusOr<bool> IsInstalled();
  // kFailedPrecondition: a mapped table has the triggers of another cutover. Both would write to its rows.
  absl::Status CheckNoOtherGate();

  // The application's triggers on the mapped tables. They would run a second time on the way back.
  // kPermissionDenied: this user could not create one of them again.
  absl::StatusOr<std::vector<SavedTrigger>> OwnTriggers();
  // Creates and drops an empty trigger for each user who has triggers. Grants alone do not tell whether that is allowed.
  absl::Status TryDefiners();
  absl::Status Drop(const std::vector<SavedTrigger>& triggers);
  // Creates only those for which the marker vouches.
  absl::Status Restore(const std::vector<SavedTrigger>& triggers);
  // Keeps exactly these in MySQL, for a way back without Terrane. Their text becomes a constant in a further trigger that
  // does nothing. Unlike a row, that names its author, so the application cannot give the tool other SQL to run.
  absl::Status Save(const std::vector<SavedTrigger>& triggers);
  // What this user has saved.
  absl::StatusOr<std::vector<SavedTrigger>> Saved();

 private:
  // Table and event, by the trigger's name.
  using Places = std::map<std::string, std::pair<std::string, const char*>>;

  std::string Prefix() const;
  std::string PrefixOfSaved() const { return Prefix() + "saved_"; }
  Places WantedTriggers() const;
  bool IsOnMappedTable(const relational::Row& trigger) const;
  absl::Status SetTriggers(bool wanted);
  absl::StatusOr<std::vector<relational::Row>> ListTriggers();
  absl::StatusOr<std::vector<relational::Row>> ListOwnTriggers();
  absl::Status Define(const std::string& sql);
  absl::Status InTheWay(std::string_view what);

  Connection& mysql_;
  Marker& marker_;
  const relational::Model& model_;
};

}  // namespace terrane::cutover
