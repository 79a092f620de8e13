#include "tools/cutover/mysql/gate.h"

#include <algorithm>
#include <map>
#include <set>
#include <thread>

#include "absl/strings/escaping.h"
#include "absl/strings/str_split.h"
#include "common/base/clock.h"
#include "common/base/status.h"
#include "tools/cutover/mysql/server_checks.h"
#include "tools/relational/sql_text.h"

namespace terrane::cutover {
namespace {

using relational::QuoteName;
using relational::Row;

constexpr std::chrono::seconds kGatePatience(2);
constexpr std::chrono::milliseconds kBetweenXaChecks(20);
constexpr std::string_view kGatePrefix = "terrane_gate_";

// The columns of ListTriggers.
constexpr size_t kTriggerName = 0, kTriggerTable = 1, kTriggerDefiner = 2;

bool HasTrigger(const std::vector<Row>& triggers, const std::string& name) {
  return std::any_of(triggers.begin(), triggers.end(), [&](const Row& row) { return row[kTriggerName] == name; });
}

}  // namespace

absl::StatusOr<std::vector<Row>> Gate::ListTriggers() {
  return mysql_.Query(StrCat(
      "SELECT TRIGGER_NAME, EVENT_OBJECT_TABLE, DEFINER FROM information_schema.TRIGGERS WHERE TRIGGER_SCHEMA = ",
      relational::TextLiteral(marker_.table().database), " ORDER BY ACTION_ORDER, TRIGGER_NAME"));
}

absl::Status Gate::InTheWay(std::string_view what) {
  const auto rows = mysql_.Query(
      "SELECT trx_mysql_thread_id, trx_started FROM information_schema.INNODB_TRX "
      "WHERE trx_mysql_thread_id <> CONNECTION_ID() ORDER BY trx_started LIMIT 5");
  std::vector<std::string> names;
  for (const Row& row : rows.value_or(std::vector<Row>()))
    names.push_back(StrCat("connection ", row[0].value_or(""), " since ", row[1].value_or("")));
  return MakeStatus(absl::StatusCode::kDeadlineExceeded, "open transactions in MySQL keep the tool from ", what,
                    names.empty() ? "" : ": ", relational::Joined(names, ", "));
}

// The application's statements queue up while this one waits for its table.
absl::Status Gate::Define(const std::string& sql) {
  TERRANE_RETURN_IF_ERROR(mysql_.Execute(StrCat("SET lock_wait_timeout = ", kGatePatience.count())));
  absl::Status status = mysql_.Execute(sql);
  if (mysql_.MissedLock()) status = InTheWay("changing triggers");
  status.Update(mysql_.Execute("SET lock_wait_timeout = 30"));
  return status;
}

std::string Gate::Prefix() const {
  return StrCat(kGatePrefix, marker_.tag(), "_");
}

Gate::Places Gate::WantedTriggers() const {
  Places places;
  for (const relational::TableShape* shape : model_.MappedTables()) {
    const std::string& table = shape->table.name.table;
    for (const char* const event : {"insert", "update", "delete"})
      places[StrCat(Prefix(), TagOf(table), "_", event)] = {table, event};
  }
  return places;
}

bool Gate::IsOnMappedTable(const Row& trigger) const {
  const std::vector<const relational::TableShape*> mapped = model_.MappedTables();
  return std::any_of(mapped.begin(), mapped.end(), [&](const relational::TableShape* shape) {
    return trigger[kTriggerTable] == shape->table.name.table;
  });
}

absl::StatusOr<bool> Gate::IsInstalled() {
  Places missing = WantedTriggers();
  TERRANE_ASSIGN_OR_RETURN(const std::vector<Row> triggers, ListTriggers());
  for (const Row& row : triggers) {
    const auto found = missing.find(row[kTriggerName].value_or(""));
    if (found != missing.end() && row[kTriggerTable] == found->second.first) missing.erase(found);
  }
  return missing.empty();
}

absl::Status Gate::CheckNoOtherGate() {
  TERRANE_ASSIGN_OR_RETURN(const std::vector<Row> triggers, ListTriggers());
  for (const Row& row : triggers) {
    const std::string name = row[kTriggerName].value_or("");
    if (name.starts_with(kGatePrefix) && !name.starts_with(Prefix()) && IsOnMappedTable(row)) {
      return FailedPrecondition("the table ", row[kTriggerTable].value_or(""), " has the trigger ", name,
                                " of another cutover. Only one cutover can switch a table");
    }
  }
  return absl::OkStatus();
}

absl::Status Gate::SetTriggers(bool wanted) {
  const std::string prefix = Prefix();
  Places missing = wanted ? WantedTriggers() : Places();
  TERRANE_ASSIGN_OR_RETURN(const std::vector<Row> triggers, ListTriggers());
  for (const Row& row : triggers) {
    const std::string name = row[kTriggerName].value_or("");
    if (!name.starts_with(prefix) || (wanted && name.starts_with(PrefixOfSaved()))) continue;
    // RENAME TABLE takes triggers along.
    if (const auto found = missing.find(name); found != missing.end() && row[kTriggerTable] == found->second.first) {
      missing.erase(found);
    } else {
      TERRANE_RETURN_IF_ERROR(Define("DROP TRIGGER " + QuoteName(name)));
    }
  }
  for (const auto& [name, place] : missing) {
    TERRANE_RETURN_IF_ERROR(
        Define(StrCat("CREATE TRIGGER ", QuoteName(name), " BEFORE ", place.second, " ON ", QuoteName(place.first),
                      " FOR EACH ROW BEGIN ", "DECLARE closed_by BIGINT DEFAULT 1; IF NOT (@terrane_cutover <=> 0x",
                      marker_.tag(), " + 0) THEN SELECT number INTO closed_by", marker_.FromGate(),
                      " LOCK IN SHARE MODE; IF closed_by <> 0 THEN SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = ",
                      "'terrane cutover: this table is closed; write to Terrane'; END IF; END IF; END")));
  }
  return absl::OkStatus();
}

absl::Status Gate::Close(int64_t cutover) {
  const MonotonicTime end = Clock::System()->Now() + kGatePatience;
  while (true) {
    absl::Status closed = marker_.SetGate(cutover);
    if (closed.ok()) break;
    if (!mysql_.MissedLock()) return closed;
    if (Clock::System()->Now() >= end) return InTheWay("closing the tables");
  }
  // A prepared XA transaction gives up its shared locks, and can still commit.
  while (true) {
    TERRANE_ASSIGN_OR_RETURN(const std::vector<Row> prepared, mysql_.Query("XA RECOVER"));
    if (prepared.empty()) return absl::OkStatus();
    if (Clock::System()->Now() >= end)
      return absl::DeadlineExceededError("MySQL has prepared XA transactions. XA RECOVER lists them");
    std::this_thread::sleep_for(kBetweenXaChecks);
  }
}

absl::StatusOr<std::vector<Row>> Gate::ListOwnTriggers() {
  TERRANE_ASSIGN_OR_RETURN(std::vector<Row> triggers, ListTriggers());
  std::erase_if(triggers, [&](const Row& row) {
    return row[kTriggerName].value_or("").starts_with(kGatePrefix) || !IsOnMappedTable(row);
  });
  return triggers;
}

absl::StatusOr<std::vector<SavedTrigger>> Gate::OwnTriggers() {
  TERRANE_ASSIGN_OR_RETURN(const std::vector<Row> triggers, ListOwnTriggers());
  TERRANE_ASSIGN_OR_RETURN(const Rights rights, Rights::Read(mysql_));
  std::vector<SavedTrigger> own;
  for (const Row& row : triggers) {
    const std::string name = row[kTriggerName].value_or(""), definer = row[kTriggerDefiner].value_or("");
    if (definer != rights.user && !rights.MayNameDefiner()) {
      const char* const needed = mysql_.IsMariadb() ? "SET USER"
                                 : definer.starts_with("root@")
                                     ? "SYSTEM_USER, SET_ANY_DEFINER (before 8.2: SET_USER_ID)"
                                     : "SET_ANY_DEFINER (before 8.2: SET_USER_ID)";
      return MakeStatus(absl::StatusCode::kPermissionDenied, "the trigger ", name, " belongs to ", definer,
                        ", so `back` could not create it again. In MySQL: GRANT ", needed, " ON *.* TO ",
                        rights.QuotedUser());
    }
    // The text must stay in the character set of the client that has created the trigger.
    TERRANE_RETURN_IF_ERROR(mysql_.Execute("SET character_set_results = binary"));
    const absl::StatusOr<std::vector<Row>> shown = mysql_.Query("SHOW CREATE TRIGGER " + QuoteName(name));
    TERRANE_RETURN_IF_ERROR(mysql_.Execute("SET NAMES utf8mb4"));
    TERRANE_RETURN_IF_ERROR(shown.status());
    const auto cell = [&](size_t column) { return shown->at(0).at(column).value_or(""); };
    own.push_back({.name = name, .sql_mode = cell(1), .definition = cell(2), .charset = cell(3), .collation = cell(4)});
  }
  return own;
}

absl::Status Gate::TryDefiners() {
  TERRANE_ASSIGN_OR_RETURN(const std::vector<Row> triggers, ListOwnTriggers());
  // If the tool dies in between, Install removes a trigger with this name.
  const std::string trial = QuoteName(StrCat(kGatePrefix, marker_.tag(), "_trial"));
  std::set<std::string> tried;
  for (const Row& row : triggers) {
    const Rights definer{row[kTriggerDefiner].value_or("")};
    if (!tried.insert(definer.user).second) continue;
    const absl::Status created =
        Define(StrCat("CREATE DEFINER = ", definer.QuotedUser(), " TRIGGER ", trial, " AFTER DELETE ON ",
                      QuoteName(row[kTriggerTable].value_or("")), " FOR EACH ROW BEGIN END"));
    if (absl::IsPermissionDenied(created))
      return Annotate(created, "`back` could not create the triggers of " + definer.user + " again");
    TERRANE_RETURN_IF_ERROR(created);
    TERRANE_RETURN_IF_ERROR(Define("DROP TRIGGER " + trial));
  }
  return absl::OkStatus();
}

absl::Status Gate::Drop(const std::vector<SavedTrigger>& triggers) {
  if (triggers.empty()) return absl::OkStatus();
  // The names come from the state in Terrane, which others may write.
  TERRANE_ASSIGN_OR_RETURN(const std::vector<Row> existing, ListOwnTriggers());
  for (const SavedTrigger& trigger : triggers) {
    if (HasTrigger(existing, trigger.name)) TERRANE_RETURN_IF_ERROR(Define("DROP TRIGGER " + QuoteName(trigger.name)));
  }
  return absl::OkStatus();
}

absl::Status Gate::Save(const std::vector<SavedTrigger>& triggers) {
  for (const SavedTrigger& trigger : triggers) TERRANE_RETURN_IF_ERROR(marker_.CheckVouched(trigger));
  const std::string text = absl::Base64Escape(EncodeTriggers(triggers)), wanted = PrefixOfSaved() + TagOf(text);
  TERRANE_ASSIGN_OR_RETURN(const std::vector<Row> existing, ListTriggers());
  for (const Row& row : existing) {
    const std::string name = row[kTriggerName].value_or("");
    if (name.starts_with(PrefixOfSaved()) && name != wanted)
      TERRANE_RETURN_IF_ERROR(Define("DROP TRIGGER " + QuoteName(name)));
  }
  if (triggers.empty() || HasTrigger(existing, wanted)) return absl::OkStatus();
  return Define(StrCat("CREATE TRIGGER ", QuoteName(wanted), " AFTER DELETE ON ",
                       QuoteName(model_.MappedTables().front()->table.name.table), " FOR EACH ROW IF FALSE THEN DO '",
                       text, "'; END IF"));
}

absl::StatusOr<std::vector<SavedTrigger>> Gate::Saved() {
  TERRANE_ASSIGN_OR_RETURN(const std::string user, mysql_.QueryCell("SELECT CURRENT_USER()"));
  TERRANE_ASSIGN_OR_RETURN(const std::vector<Row> existing, ListTriggers());
  for (const Row& row : existing) {
    const std::string name = row[kTriggerName].value_or("");
    if (!name.starts_with(PrefixOfSaved()) || row[kTriggerDefiner] != user) continue;
    TERRANE_ASSIGN_OR_RETURN(const std::vector<Row> shown, mysql_.Query("SHOW CREATE TRIGGER " + QuoteName(name)));
    const std::string definition = shown.at(0).at(2).value_or("");
    const std::vector<std::string> parts = absl::StrSplit(definition, '\'');
    const std::string text = parts.size() < 3 ? "" : parts[parts.size() - 2];
    std::string bson;
    if (name.ends_with(TagOf(text)) && absl::Base64Unescape(text, &bson)) return DecodeTriggers(bson);
  }
  return std::vector<SavedTrigger>();
}

absl::Status Gate::Restore(const std::vector<SavedTrigger>& triggers) {
  if (triggers.empty()) return absl::OkStatus();
  TERRANE_ASSIGN_OR_RETURN(const std::vector<Row> existing, ListTriggers());
  TERRANE_RETURN_IF_ERROR(mysql_.Execute("SET @terrane_mode = @@sql_mode"));
  for (const SavedTrigger& trigger : triggers) {
    if (HasTrigger(existing, trigger.name)) continue;
    TERRANE_RETURN_IF_ERROR(marker_.CheckVouched(trigger));
    // A trigger keeps the mode and the character set in which it was created.
    TERRANE_RETURN_IF_ERROR(
        mysql_.Execute(StrCat("SET sql_mode = ", relational::TextLiteral(trigger.sql_mode),
                              ", character_set_client = ", relational::TextLiteral(trigger.charset),
                              ", collation_connection = ", relational::TextLiteral(trigger.collation))));
    const absl::Status created = Define(trigger.definition);
    TERRANE_RETURN_IF_ERROR(mysql_.Execute("SET sql_mode = @terrane_mode, NAMES utf8mb4"));
    TERRANE_RETURN_IF_ERROR(Annotate(created, "trigger " + trigger.name));
  }
  return absl::OkStatus();
}

}  // namespace terrane::cutover
