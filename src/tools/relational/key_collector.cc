#include "tools/relational/key_collector.h"

#include <utility>

#include "absl/strings/numbers.h"
#include "common/base/strings.h"
#include "tools/relational/statements.h"

namespace terrane::relational {
namespace {

constexpr size_t kBytesAroundAKey = 64, kBytesAroundACell = 32;

struct LoggedKey {
  bool readable = true;
  std::optional<Key> key;  // nullopt: a column is NULL
};

// The image after an update may lack the columns that have not changed. `earlier` has them.
LoggedKey KeyOfImage(const Table& table, const std::vector<size_t>& columns, const LogTable& logged,
                     const LogImage& image, const LogImage* earlier) {
  if (image.size() < table.columns.size()) return {false};
  Key key;
  for (const size_t column : columns) {
    const LogCell& cell = image[column].present || earlier == nullptr ? image[column] : (*earlier)[column];
    if (cell.null) return {};
    std::optional<std::string> text;
    if (cell.present) text = CellOfLog(table.columns[column], logged.columns[column], cell.bytes);
    if (!text) return {false};
    key.push_back(*std::move(text));
  }
  return {true, std::move(key)};
}

bool HasSameBytes(const std::vector<size_t>& columns, const LogImage& before, const LogImage& after) {
  for (const size_t i : columns) {
    if (i >= after.size()) return false;
    if (after[i].present &&
        (!before[i].present || before[i].null != after[i].null || before[i].bytes != after[i].bytes))
      return false;
  }
  return true;
}

}  // namespace

void LoggedChanges::Add(size_t watch, Key key) {
  size_t size = kBytesAroundAKey;
  for (const std::string& cell : key) size += kBytesAroundACell + cell.size();
  if (keys[watch].insert(std::move(key)).second) bytes += size;
}

void LoggedChanges::Add(LoggedChanges other) {
  for (auto& [watch, set] : other.keys) {
    while (!set.empty()) Add(watch, std::move(set.extract(set.begin()).value()));
  }
  collections.merge(other.collections);
  definitions = definitions || other.definitions;
}

KeyCollector::KeyCollector(const Model& model, TableName marker_table, std::string name, size_t memory)
    : model_(model), marker_table_(std::move(marker_table)), name_(std::move(name)), memory_(memory) {
  for (size_t i = 0; i < model.shapes.size(); ++i) {
    const Shape& shape = model.shapes[i];
    watches_.push_back({shape.root.table.name, shape.root.key, i});
    for (const Embedding& embedding : shape.embedded) watches_.push_back({embedding.rows.table.name, embedding.by, i});
  }
  for (size_t i = 0; i < model.cascades.size(); ++i) {
    const Cascade& cascade = model.cascades[i];
    watches_.push_back({cascade.parent, cascade.parent_columns, cascade.collection, i});
  }
}

LoggedChanges KeyCollector::Take() {
  open_was_taken_ = open_was_taken_ || open_.bytes > 0 || !open_.collections.empty();
  committed_.Add(std::exchange(open_, {}));
  return std::exchange(committed_, {});
}

void KeyCollector::OnTransaction(const LogPosition& start) {
  committed_.Add(std::exchange(open_, {}));
  open_was_taken_ = false;
  transaction_ = start;
}

bool KeyCollector::Wants(const TableName& table) const {
  return table == marker_table_ || model_.tables.contains(table);
}

void KeyCollector::OnRow(const LogTable& table, const LogImage* before, const LogImage* after) {
  if (table.name == marker_table_ && before != nullptr && after != nullptr) ReadMarker(table, *before, *after);
  for (size_t i = 0; i < watches_.size(); ++i) {
    if (watches_[i].table == table.name) Collect(i, table, before, after);
  }
}

// The table begins with the columns `name` and `number`.
void KeyCollector::ReadMarker(const LogTable& table, const LogImage& before, const LogImage& after) {
  if (before.size() < 2 || before[0].bytes != name_ || !after[1].present) return;
  const auto number = [&](const LogImage& image) {
    int64_t value = 0;
    const Column column{.kind = Kind::kInteger};
    return absl::SimpleAtoi(CellOfLog(column, table.columns[1], image[1].bytes).value_or(""), &value) ? value : 0;
  };
  if (number(before) != number(after)) marker_ = {number(before), number(after), transaction_};
}

void KeyCollector::Collect(size_t number, const LogTable& table, const LogImage* before, const LogImage* after) {
  const Watch& watch = watches_[number];
  if (watch.cascade) {
    const Cascade& cascade = model_.cascades[*watch.cascade];
    // An insert may replace a row that a cascade has deleted. Then nothing else shows that its children are gone.
    const bool acts = before == nullptr  ? cascade.via && cascade.obstacle.empty()
                      : after == nullptr ? cascade.on_delete
                                         : cascade.on_update && !HasSameBytes(watch.columns, *before, *after);
    if (!acts) return;
    if (!cascade.obstacle.empty()) return open_.Add(number, {});
  }
  for (const LogImage* const image : {before, after}) {
    if (image == nullptr) continue;
    LoggedKey found = KeyOfImage(model_.tables.at(watch.table), watch.columns, table, *image, before);
    if (!found.readable)
      return OnUnreadableRows(watch.table, "a row lacks its key, or has other columns than the table");
    if (found.key) open_.Add(number, *std::move(found.key));
  }
}

void KeyCollector::OnUnreadableRows(const TableName& table, std::string_view why) {
  open_.definitions = true;
  for (const size_t collection : model_.AffectedBy(table))
    open_.collections.try_emplace(collection,
                                  StrCat("the log does not name the changed rows of ", table.table, ": ", why));
}

void KeyCollector::OnStatement(std::string_view database, std::string_view sql) {
  const LoggedStatement statement = JudgeStatement(database, sql);
  using Effect = LoggedStatement::Effect;
  if (statement.effect == Effect::kXaEnd) return Prepare(statement.xid);
  if (statement.effect == Effect::kXaCommit) return Commit(statement.xid);
  if (statement.effect == Effect::kXaRollback) prepared_.erase(statement.xid);
  for (const auto& [name, table] : model_.tables) {
    if (!statement.MayChange(name)) continue;
    open_.definitions = true;
    const std::string why = statement.effect == Effect::kData
                                ? StrCat("the log has ", statement.verb, " as a statement, not as rows")
                                : StrCat("the log has ", statement.verb, " for the table ", name.table);
    for (const size_t collection : model_.AffectedBy(name)) open_.collections.try_emplace(collection, why);
  }
}

void KeyCollector::OnOnePhaseCommit() {
  Commit(last_xid_);
}

void KeyCollector::AddEverything(const std::string& why, LoggedChanges* changes) const {
  for (size_t i = 0; i < model_.shapes.size(); ++i) changes->collections.try_emplace(i, why);
}

void KeyCollector::Prepare(const std::string& xid) {
  size_t held = open_.bytes;
  for (const auto& [other, changes] : prepared_) held += changes.bytes;
  last_xid_ = xid;
  LoggedChanges& changes = prepared_[xid] = std::exchange(open_, {});
  if (!open_was_taken_ && held <= memory_) return;
  changes = {.definitions = true};
  AddEverything("an XA transaction has changed too many rows to remember", &changes);
}

void KeyCollector::Commit(const std::string& xid) {
  auto found = prepared_.extract(xid);
  if (found.empty())
    return AddEverything("an XA transaction was prepared before the tool began to read the log", &committed_);
  committed_.Add(std::move(found.mapped()));
}

}  // namespace terrane::relational
