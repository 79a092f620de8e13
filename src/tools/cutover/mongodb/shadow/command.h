// A write or another command that an application has sent to MongoDB, rebuilt from the log or the profiler. Pure.
//
// MongoDB records a write without its statements. A mongod adds one entry for each update or delete, without the options.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "tools/cutover/mongodb/plan.h"

namespace terrane::cutover::mongodb {

// For an entry of the log or the profiler. Servers pass commands on in another form, and $merge makes updates.
bool ComesFromServer(std::string_view entry);

struct ShadowCommand {
  // What MongoDB has recorded. Harmless values stand for the rest.
  enum class Part { kWhole, kStatement, kOptionsOfInsert, kOptionsOfChange };

  std::string database;
  std::string command;  // BSON. It must never be sent by itself
  std::string shape;    // equal for commands that differ only in their data, of which it shows none
  Part part = Part::kWhole;
  bool has_failed = false;  // in MongoDB

  // `entry` is a document of the profiler, or `attr` of a line of the log. nullopt: a server has sent the command, or it
  // is for something that the plan does not cover.
  static std::optional<ShadowCommand> Of(std::string_view entry, const Plan& plan);

  bool lacks_statements() const { return part == Part::kOptionsOfInsert || part == Part::kOptionsOfChange; }
};

}  // namespace terrane::cutover::mongodb
