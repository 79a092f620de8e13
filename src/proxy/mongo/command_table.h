// The commands that the gateway knows, with their functions and rights.
#pragma once

#include <string_view>
#include <vector>

#include "proxy/mongo/command.h"
#include "proxy/mongo/rights.h"

namespace terrane::mongo {

inline constexpr unsigned kStable = 1;      // part of version 1 of MongoDB's stable API
inline constexpr unsigned kReads = 2;       // changes nothing, so it can end when its client has gone
inline constexpr unsigned kRetryable = 4;   // may have a txnNumber
inline constexpr unsigned kSequences = 8;   // may have documents beside it
inline constexpr unsigned kStatement = 16;  // may be a statement of a transaction
inline constexpr unsigned kSnapshot = 32;   // may read at a snapshot outside of a transaction
inline constexpr unsigned kOfAdmin = 64;    // runs only on the database admin

struct KnownCommand {
  std::string_view name;
  Task (*run)(Command&);
  Right right;
  unsigned traits = 0;
  Kind kind = Kind::kCommand;
};

// Null: the gateway has no such command.
const KnownCommand* LookUp(std::string_view name);

// The names of all commands that work.
std::vector<std::string_view> CommandNames();

}  // namespace terrane::mongo
