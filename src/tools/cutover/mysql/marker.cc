#include "tools/cutover/mysql/marker.h"

#include <xxhash.h>

#include "absl/strings/str_format.h"
#include "common/base/status.h"
#include "tools/cutover/mysql/catalog.h"
#include "tools/relational/sql_text.h"

namespace terrane::cutover {

std::string TagOf(std::string_view text) {
  return absl::StrFormat("%08x", XXH32(text.data(), text.size(), 0));
}

Marker::Marker(Connection& mysql, const relational::Mapping& mapping)
    : mysql_(mysql),
      table_{mapping.source.database, relational::kCutoverTable},
      name_(mapping.name),
      tag_(TagOf(table_.Quoted() + name_)) {}

std::string Marker::WhereRow(bool gate) const {
  return StrCat(" WHERE name = ", relational::BytesLiteral(gate ? "gate of " + name_ : name_));
}

std::string Marker::FromGate() const {
  return StrCat(" FROM ", table_.Quoted(), WhereRow(/*gate=*/true));
}

absl::Status Marker::Lock(int wait_seconds) {
  TERRANE_RETURN_IF_ERROR(mysql_.Execute(
      StrCat("SET wait_timeout = 60, innodb_lock_wait_timeout = 1, @terrane_cutover = 0x", tag_, " + 0")));
  TERRANE_ASSIGN_OR_RETURN(const std::string got,
                           mysql_.QueryCell(StrCat("SELECT GET_LOCK('terrane_", tag_, "', ", wait_seconds, ")")));
  return got == "1" ? absl::OkStatus()
                    : absl::AlreadyExistsError(StrCat("another tool is running the cutover ", name_));
}

absl::Status Marker::SeizeLock() {
  constexpr int kAttempts = 30;  // the server first rolls the connection's transaction back
  absl::Status locked = Lock(/*wait_seconds=*/0);
  for (int attempt = 0; attempt < kAttempts && absl::IsAlreadyExists(locked); ++attempt) {
    TERRANE_ASSIGN_OR_RETURN(const std::string holder,
                             mysql_.QueryCell(StrCat("SELECT IS_USED_LOCK('terrane_", tag_, "')")));
    // It also fails if the connection has just ended.
    const absl::Status killed = holder.empty() ? absl::OkStatus() : mysql_.Execute(StrCat("KILL ", NumberOf(holder)));
    locked = Lock(/*wait_seconds=*/1);
    if (!locked.ok() && !killed.ok() && attempt > 0)
      return Annotate(killed, "ending the connection of the running tool");
  }
  TERRANE_RETURN_IF_ERROR(locked);
  // The caller may wait for Terrane meanwhile.
  return mysql_.Execute("SET wait_timeout = 3600");
}

absl::StatusOr<bool> Marker::IsLocked() {
  TERRANE_ASSIGN_OR_RETURN(const std::string is_free,
                           mysql_.QueryCell(StrCat("SELECT IS_FREE_LOCK('terrane_", tag_, "')")));
  return is_free != "1";
}

absl::Status Marker::Create() {
  const absl::Status found = LoadTable(mysql_, table_).status();
  if (!absl::IsNotFound(found)) TERRANE_RETURN_IF_ERROR(found);
  if (!found.ok()) {
    TERRANE_RETURN_IF_ERROR(mysql_.Execute(StrCat("CREATE TABLE IF NOT EXISTS ", table_.Quoted(),
                                                  " (name VARBINARY(80) PRIMARY KEY, number BIGINT NOT NULL, tool "
                                                  "BIGINT NOT NULL, written DATETIME(3)) ENGINE = InnoDB")));
  }
  for (const bool gate : {false, true}) {
    TERRANE_ASSIGN_OR_RETURN(const std::string there,
                             mysql_.QueryCell(StrCat("SELECT 1 FROM ", table_.Quoted(), WhereRow(gate))));
    if (!there.empty()) continue;
    TERRANE_RETURN_IF_ERROR(
        mysql_.Execute(StrCat("INSERT INTO ", table_.Quoted(), " VALUES (",
                              relational::BytesLiteral(gate ? "gate of " + name_ : name_), ", 0, 0, NULL)")));
  }
  return absl::OkStatus();
}

absl::StatusOr<Marker::Rows> Marker::Read() {
  const auto rows = mysql_.Query(StrCat("SELECT (SELECT number FROM ", table_.Quoted(), WhereRow(/*gate=*/false),
                                        "), (SELECT number", FromGate(), ")"));
  if (absl::IsFailedPrecondition(rows.status()) || (rows.ok() && !(rows->at(0)[0] && rows->at(0)[1]))) {
    return FailedPrecondition("MySQL has lost the rows of this cutover in ", table_.Text(),
                              ". If this is the right server, run: terrane cutover rerun FILE");
  }
  TERRANE_RETURN_IF_ERROR(rows.status());
  return Rows{NumberOf(rows->at(0)[0]), NumberOf(rows->at(0)[1])};
}

absl::Status Marker::Claim(int64_t tool) {
  tool_ = tool;
  return mysql_.Execute(StrCat("UPDATE ", table_.Quoted(), " SET tool = ", tool, WhereRow(/*gate=*/false)));
}

absl::Status Marker::Write(int64_t number) {
  TERRANE_RETURN_IF_ERROR(
      mysql_.Execute(StrCat("UPDATE ", table_.Quoted(), " SET number = ", number, ", written = NOW(3)",
                            WhereRow(/*gate=*/false), " AND tool = ", tool_)));
  return mysql_.Matched() == 1 ? absl::OkStatus() : Aborted("the marker row no longer has this tool's number");
}

absl::Status Marker::SetGate(int64_t closed_by) {
  return mysql_.Execute(
      StrCat("UPDATE ", table_.Quoted(), " SET number = ", closed_by, ", written = NOW(3)", WhereRow(/*gate=*/true)));
}

// An SQL expression. It is longer than the name of any other row.
std::string Marker::NameOfHashRow(const SavedTrigger& trigger) const {
  const std::string text =
      StrCat(trigger.sql_mode, "\n", trigger.charset, "\n", trigger.collation, "\n", trigger.definition);
  return StrCat("CAST(CONCAT('trigger ", tag_, "', SHA2(", relational::BytesLiteral(text), ", 256)) AS BINARY)");
}

absl::Status Marker::Vouch(const SavedTrigger& trigger) {
  return mysql_.Execute(
      StrCat("INSERT IGNORE INTO ", table_.Quoted(), " VALUES (", NameOfHashRow(trigger), ", 0, 0, NULL)"));
}

absl::Status Marker::CheckVouched(const SavedTrigger& trigger) {
  TERRANE_ASSIGN_OR_RETURN(const std::string there, mysql_.QueryCell(StrCat("SELECT 1 FROM ", table_.Quoted(),
                                                                            " WHERE name = ", NameOfHashRow(trigger))));
  if (!there.empty()) return absl::OkStatus();
  return FailedPrecondition("the stored text of the trigger ", trigger.name,
                            " is not the one that MySQL had. Create the trigger by hand, and try again");
}

absl::StatusOr<bool> Marker::HasVouched() {
  TERRANE_ASSIGN_OR_RETURN(
      const std::string there,
      mysql_.QueryCell(StrCat("SELECT 1 FROM ", table_.Quoted(), " WHERE name LIKE 'trigger ", tag_, "%' LIMIT 1")));
  return !there.empty();
}

absl::Status Marker::ForgetVouched() {
  return mysql_.Execute(StrCat("DELETE FROM ", table_.Quoted(), " WHERE name LIKE 'trigger ", tag_, "%'"));
}

absl::Status Marker::WriteCopied(Copied copied) {
  return mysql_.Execute(StrCat("REPLACE INTO ", table_.Quoted(), " VALUES ('copied ", tag_, "', ", copied.until_ms,
                               ", ", copied.cutover, ", NOW(3))"));
}

absl::StatusOr<Marker::Copied> Marker::ReadCopied() {
  TERRANE_ASSIGN_OR_RETURN(const auto rows, mysql_.Query(StrCat("SELECT tool, number FROM ", table_.Quoted(),
                                                                " WHERE name = 'copied ", tag_, "'")));
  return rows.empty() ? Copied() : Copied{NumberOf(rows[0][0]), NumberOf(rows[0][1])};
}

absl::Status Marker::SetForcedBack(int64_t cutover) {
  TERRANE_RETURN_IF_ERROR(mysql_.Execute(StrCat("INSERT IGNORE INTO ", table_.Quoted(), " VALUES ('forced back ", tag_,
                                                " ", cutover, "', 0, 0, NOW(3))")));
  return SetGate(-1);
}

absl::StatusOr<bool> Marker::WasForcedBack(int64_t cutover) {
  const absl::StatusOr<std::string> there = mysql_.QueryCell(
      StrCat("SELECT 1", FromGate(), " AND number < 0 OR name = 'forced back ", tag_, " ", cutover, "' LIMIT 1"));
  if (!there.ok() && absl::IsNotFound(LoadTable(mysql_, table_).status())) return false;
  TERRANE_RETURN_IF_ERROR(there.status());
  return !there->empty();
}

absl::Status Marker::Remove(bool keep_gate) {
  TERRANE_RETURN_IF_ERROR(ForgetVouched());
  TERRANE_RETURN_IF_ERROR(mysql_.Execute(
      StrCat("DELETE FROM ", table_.Quoted(), WhereRow(/*gate=*/false), " OR name = 'copied ", tag_, "'")));
  return keep_gate ? absl::OkStatus() : mysql_.Execute("DELETE" + FromGate());
}

}  // namespace terrane::cutover
