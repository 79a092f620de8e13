// Decides whether transactions that read lists and append to them had snapshot isolation. Pure.
//
// They had if their starts and commits can be put in one order, in which each transaction reads what was committed
// before its start plus its own appends, and no two committed ones that overlap append to the same list. The final lists
// give the order of all appends, so the checker needs no search: it looks for a cycle (Cerone and Gotsman, "Analysing
// Snapshot Isolation"). Real time and sessions play no part.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace terrane::testing {

using ListValues = std::vector<int64_t>;

struct ListAccess {
  std::string list;
  bool appends = false;
  ListValues values;  // what it has appended, or the whole list as it has read it
};

// What the client was told.
enum class TransactionOutcome { kUnknown, kCommitted, kAborted };

struct ListTransaction {
  std::string name;
  TransactionOutcome outcome = TransactionOutcome::kUnknown;
  std::vector<ListAccess> accesses;  // the reads of an aborted transaction must show a snapshot too
};

struct ListHistory {
  std::vector<ListTransaction> transactions;      // they append no value twice to one list
  std::map<std::string, ListValues> final_lists;  // after all transactions; empty ones may be left out
};

// Describes the first anomaly, and begins with its kind: "lost append: ...". Empty: there is none.
std::string FindIsolationAnomaly(const ListHistory& history);

}  // namespace terrane::testing
