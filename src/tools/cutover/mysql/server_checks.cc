#include "tools/cutover/mysql/server_checks.h"

#include <fnmatch.h>

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "common/base/status.h"
#include "common/base/units.h"
#include "tools/relational/sql_text.h"

namespace terrane::cutover {
namespace {

using relational::Lower;
using relational::Row;
using relational::TableName;
using Level = Finding::Level;

// File, position, binlog_do_db, binlog_ignore_db.
absl::StatusOr<Row> StatusOfLog(Connection& mysql) {
  auto rows = mysql.Query("SHOW MASTER STATUS");
  if (absl::IsFailedPrecondition(rows.status())) rows = mysql.Query("SHOW BINARY LOG STATUS");  // since MySQL 8.4
  TERRANE_RETURN_IF_ERROR(rows.status());
  if (rows->empty()) return FailedPrecondition("MySQL keeps no binary log");
  return rows->front();
}

bool ListHas(const relational::Cell& list, const std::string& name) {
  const std::vector<std::string> names = absl::StrSplit(list.value_or(""), ',');
  return std::find(names.begin(), names.end(), name) != names.end();
}

void CheckVariables(Variables variables, std::vector<Finding>* findings) {
  if (variables["log_bin"] != "on") {
    findings->push_back({Level::kBeforeRun, "the server keeps no binary log",
                         "add log_bin, server_id=1 and binlog_format=ROW to its option file, and restart it"});
  }
  const std::pair<const char*, const char*> needed[] = {{"binlog_format", "ROW"},
                                                        {"binlog_row_image", "FULL"},
                                                        {"binlog_order_commits", "ON"},
                                                        {"binlog_row_value_options", ""}};
  for (const auto& [name, value] : needed) {
    const auto found = variables.find(name);
    if (found == variables.end() || found->second == Lower(value)) continue;
    findings->push_back(
        {Level::kBeforeRun, StrCat(name, " is ", absl::AsciiStrToUpper(found->second)),
         StrCat("SET GLOBAL ", name, " = '", value, "'; -- also in the option file; then reconnect the application")});
  }
  double seconds = static_cast<double>(NumberOf(variables["binlog_expire_logs_seconds"]));
  if (seconds == 0) seconds = 86'400 * std::strtod(variables["expire_logs_days"].c_str(), nullptr);
  findings->push_back({Level::kNote, seconds == 0
                                         ? "the server keeps its log until it is purged"
                                         : StrCat("the server keeps its log for ", FormatMillis(1000 * seconds),
                                                  ". After a longer stop, the tool compares all rows")});
  if (variables["basedir"].starts_with("/rdsdbbin")) {
    findings->push_back({Level::kNote, "Amazon RDS deletes the log as soon as it can, unless it is told otherwise",
                         "CALL mysql.rds_set_configuration('binlog retention hours', 72);"});
  }
}

// Reads GRANT RIGHT, ... ON PLACE TO ...
void ReadGrant(std::string_view sql, Rights* rights) {
  const std::vector<relational::Token> tokens = relational::Tokenize(sql);
  if (tokens.empty() || !tokens[0].Is("grant")) return;
  std::vector<std::string> names(1);
  size_t at = 1;
  for (; at < tokens.size() && !tokens[at].Is("on"); ++at) {
    if (tokens[at].Is(",")) {
      names.emplace_back();
    } else {
      StrAppend(&names.back(), names.back().empty() ? "" : " ", Lower(tokens[at].text));
    }
  }
  if (at + 3 < tokens.size())
    rights->granted[StrCat(tokens[at + 1].text, ".", tokens[at + 3].text)].insert(names.begin(), names.end());
}

// The database of a grant is a pattern of LIKE.
bool GrantCovers(const std::string& place, const TableName& table) {
  if (place == "*.*") return true;
  const std::string pattern = absl::StrReplaceAll(place, {{"\\_", "_"}, {"\\%", "%"}, {"_", "?"}, {"%", "*"}});
  return !table.database.empty() && (place == table.Text() || fnmatch(pattern.c_str(), table.Text().c_str(), 0) == 0);
}

class RightsCheck {
 public:
  RightsCheck(Rights rights, std::vector<Finding>* findings) : rights_(std::move(rights)), findings_(*findings) {}

  // `place` is that of the GRANT that would help.
  void Need(Level level, const std::vector<std::string>& names, const std::vector<TableName>& tables,
            const std::string& place) {
    std::vector<std::string> missing;
    for (const std::string& name : names) {
      if (!std::all_of(tables.begin(), tables.end(),
                       [&](const TableName& table) { return rights_.Has(Lower(name), table); }))
        missing.push_back(name);
    }
    if (missing.empty()) return;
    const std::string list = relational::Joined(missing, ", ");
    findings_.push_back({level, StrCat("the user lacks ", list),
                         StrCat("GRANT ", list, " ON ", place, " TO ", rights_.QuotedUser(), ";")});
  }

 private:
  const Rights rights_;
  std::vector<Finding>& findings_;
};

}  // namespace

absl::StatusOr<Rights> Rights::Read(Connection& mysql) {
  Rights rights;
  TERRANE_ASSIGN_OR_RETURN(rights.user, mysql.QueryCell("SELECT CURRENT_USER()"));
  TERRANE_ASSIGN_OR_RETURN(const std::vector<Row> rows, mysql.Query("SHOW GRANTS"));
  for (const Row& row : rows) ReadGrant(row[0].value_or(""), &rights);
  return rights;
}

bool Rights::Has(const std::string& right, const TableName& table) const {
  return std::any_of(granted.begin(), granted.end(), [&](const auto& entry) {
    const auto& [place, names] = entry;
    // MariaDB has another name for this right.
    const bool has_other_name = right == "replication client" && names.contains("binlog monitor");
    return GrantCovers(place, table) && (names.contains(right) || names.contains("all privileges") || has_other_name);
  });
}

bool Rights::MayNameDefiner() const {
  return Has("super") || Has("set user") || Has("set_user_id") || Has("set_any_definer");
}

std::string Rights::QuotedUser() const {
  const size_t at = user.rfind('@');
  return StrCat(relational::QuoteName(user.substr(0, at)), "@", relational::QuoteName(user.substr(at + 1)));
}

absl::StatusOr<Variables> ReadVariables(Connection& mysql) {
  TERRANE_ASSIGN_OR_RETURN(
      const std::vector<Row> rows,
      mysql.Query("SHOW GLOBAL VARIABLES WHERE Variable_name LIKE 'binlog%' OR Variable_name LIKE 'log_bin%' OR "
                  "Variable_name IN ('expire_logs_days', 'basedir')"));
  Variables variables;
  for (const Row& row : rows) variables[Lower(row[0].value_or(""))] = Lower(row[1].value_or(""));
  return variables;
}

absl::StatusOr<relational::LogPosition> EndOfLog(Connection& mysql) {
  TERRANE_ASSIGN_OR_RETURN(const Row status, StatusOfLog(mysql));
  return relational::LogPosition{status[0].value_or(""), NumberOf(status[1])};
}

absl::StatusOr<std::vector<Finding>> CheckLog(Connection& mysql, const relational::Model& model) {
  std::vector<Finding> findings;
  TERRANE_ASSIGN_OR_RETURN(const Variables variables, ReadVariables(mysql));
  CheckVariables(variables, &findings);
  // Other checks explain a missing log or right.
  const absl::StatusOr<Row> log = StatusOfLog(mysql);
  if (absl::IsUnavailable(log.status())) return log.status();
  std::set<std::string> hidden;
  for (const auto& [name, table] : model.tables) {
    if (table.engine != "InnoDB") {
      findings.push_back({Level::kBeforeRun,
                          StrCat("table ", name.table, " uses ", table.engine, ", which has no snapshots"),
                          StrCat("ALTER TABLE ", name.Quoted(), " ENGINE = InnoDB;")});
    }
    if (!log.ok()) continue;
    const bool is_logged =
        (*log)[2].value_or("").empty() ? !ListHas((*log)[3], name.database) : ListHas((*log)[2], name.database);
    if (!is_logged && hidden.insert(name.database).second) {
      findings.push_back({Level::kBeforeRun, "the log leaves out the database " + name.database,
                          "change binlog_do_db or binlog_ignore_db in the server's option file, and restart it"});
    }
  }
  return findings;
}

absl::StatusOr<std::vector<Finding>> CheckRights(Connection& mysql, const relational::Model& model,
                                                 const std::string& database) {
  TERRANE_ASSIGN_OR_RETURN(const Rights rights, Rights::Read(mysql));
  TERRANE_ASSIGN_OR_RETURN(Variables variables, ReadVariables(mysql));
  std::vector<Finding> findings;
  RightsCheck check(rights, &findings);
  std::vector<TableName> mapped;
  for (const relational::TableShape* shape : model.MappedTables()) mapped.push_back(shape->table.name);
  const TableName marker{database, relational::kCutoverTable};
  const std::string all_tables = relational::QuoteName(database) + ".*";
  check.Need(Level::kBeforeRun, {"SELECT"}, mapped, all_tables);
  check.Need(Level::kBeforeRun, {"REPLICATION SLAVE", "REPLICATION CLIENT"}, {{}}, "*.*");
  check.Need(Level::kBeforeRun, {"CREATE", "SELECT", "INSERT", "UPDATE", "DELETE"}, {marker}, marker.Quoted());
  check.Need(Level::kBeforeSwitch, {"TRIGGER", "INSERT", "UPDATE", "DELETE"}, mapped, all_tables);
  check.Need(Level::kBeforeSwitch, {"PROCESS"}, {{}}, "*.*");
  if (absl::IsPermissionDenied(mysql.Execute("XA RECOVER")) ||
      (!mysql.IsMariadb() && variables.contains("binlog_row_metadata")))
    check.Need(Level::kBeforeSwitch, {"XA_RECOVER_ADMIN"}, {{}}, "*.*");
  if (variables["log_bin_trust_function_creators"] == "off" && !rights.Has("super")) {
    findings.push_back({Level::kBeforeSwitch, "only users with SUPER may create triggers",
                        "SET GLOBAL log_bin_trust_function_creators = 1;"});
  }
  return findings;
}

}  // namespace terrane::cutover
