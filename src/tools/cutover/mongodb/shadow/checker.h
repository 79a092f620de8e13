// Asks Terrane whether it would refuse the application's writes and other commands. Neither side runs them.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "tools/cutover/mongodb/shadow/command.h"
#include "tools/cutover/mongodb/shadow/shadow.h"

namespace terrane::cutover::mongodb {

struct CheckReport {
  int64_t calls = 0;
  int64_t sent = 0;
  int64_t judged = 0;
  int64_t refusals = 0;
  std::string depth = "none";  // else "options", or that of terraneCheck
  std::string refused;         // the first cause
  int64_t code = 0;            // of that cause
  std::string not_judged;      // why; empty if a call was judged
  bool is_of_admin = false;    // so it may come from any client of the server, such as a monitoring agent
};

// Not thread-safe.
class CommandChecker {
 public:
  // `terrane` is connected to the port for MongoDB's drivers, and outlives it. `samples`: of each shape.
  CommandChecker(MongoConnection& terrane, int64_t samples) : terrane_(terrane), samples_(samples) {}

  // An error means that Terrane is away.
  absl::Status Check(const ShadowCommand& command);

  const std::map<std::string, CheckReport>& shapes() const { return shapes_; }
  // Of shapes beyond Shadow::kMostShapes.
  int64_t left_out() const { return left_out_; }
  bool has_met_old_proxy() const { return has_met_old_proxy_; }
  // There were updates or deletes, but MongoDB has recorded none of their statements.
  bool misses_statements() const { return has_changes_ && !has_statements_; }

 private:
  MongoConnection& terrane_;
  const int64_t samples_;
  std::map<std::string, CheckReport> shapes_;
  int64_t left_out_ = 0;
  bool has_met_old_proxy_ = false, has_changes_ = false, has_statements_ = false;
};

}  // namespace terrane::cutover::mongodb
