// Collects from the binary log what a round has to read again: keys of changed rows, parents of cascades, and whole
// collections. It also watches the marker row. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tools/relational/log_decoder.h"
#include "tools/relational/model.h"

namespace terrane::relational {

// Columns whose values in the log name documents: directly, or as the parent of a cascade.
struct Watch {
  TableName table;
  std::vector<size_t> columns;
  size_t collection = 0;
  std::optional<size_t> cascade;
};

struct LoggedChanges {
  std::map<size_t, std::set<Key>> keys;       // by the number of the watch. Text is in its column's character set
  std::map<size_t, std::string> collections;  // that must be made equal, with the reason
  bool definitions = false;                   // a table may have other columns now
  size_t bytes = 0;                           // of the keys in memory

  void Add(size_t watch, Key key);
  void Add(LoggedChanges other);
};

// An update of the marker row. Each writes a new random number.
struct LoggedMarker {
  int64_t before = 0, number = 0;
  LogPosition position;  // of its transaction
};

class KeyCollector final : public LogListener {
 public:
  // `name` is that of the marker row. A transaction's keys beyond `memory` bytes are handed out before its end.
  KeyCollector(const Model& model, TableName marker_table, std::string name, size_t memory);

  const std::vector<Watch>& watches() const { return watches_; }
  bool IsFull() const { return committed_.bytes + open_.bytes >= memory_; }
  // All since the last call.
  LoggedChanges Take();
  // The marker of the last event, if it had one.
  std::optional<LoggedMarker> TakeMarker() { return std::exchange(marker_, std::nullopt); }
  // While this is true, a new reader must begin where it sees their rows again.
  bool HasPreparedTransactions() const { return !prepared_.empty(); }

  void OnTransaction(const LogPosition& start) override;
  bool Wants(const TableName& table) const override;
  void OnRow(const LogTable& table, const LogImage* before, const LogImage* after) override;
  void OnUnreadableRows(const TableName& table, std::string_view why) override;
  void OnStatement(std::string_view database, std::string_view sql) override;
  void OnOnePhaseCommit() override;

 private:
  void ReadMarker(const LogTable& table, const LogImage& before, const LogImage& after);
  void Collect(size_t number, const LogTable& table, const LogImage* before, const LogImage* after);
  void AddEverything(const std::string& why, LoggedChanges* changes) const;
  void Prepare(const std::string& xid);
  void Commit(const std::string& xid);

  const Model& model_;
  const TableName marker_table_;
  const std::string name_;
  const size_t memory_;
  std::vector<Watch> watches_;
  LogPosition transaction_;
  LoggedChanges committed_, open_;  // of earlier transactions, and of the running one
  bool open_was_taken_ = false;
  // The log has the rows of an XA transaction at its PREPARE, but SELECT shows them only after its COMMIT.
  std::map<std::string, LoggedChanges> prepared_;
  std::string last_xid_;
  std::optional<LoggedMarker> marker_;
};

}  // namespace terrane::relational
