// Judges the statements in the binary log. They change tables without naming rows. Pure.
#pragma once

#include <set>
#include <string>
#include <string_view>

#include "tools/relational/table.h"

namespace terrane::relational {

struct LoggedStatement {
  enum class Effect {
    kNone,        // it changes no row and no column, like COMMIT, GRANT or CREATE INDEX
    kDefinition,  // ALTER, RENAME, TRUNCATE and the like: it changes the tables that it names
    kData,        // through triggers and views, it may change any table of the databases that it names
    kXaEnd,
    kXaCommit,
    kXaRollback,
  };
  Effect effect = Effect::kNone;
  std::string xid;
  std::string verb;            // for messages, which must not show the statement's data: "ALTER"
  std::set<TableName> tables;  // all its names that could be tables, in lower case
  std::set<std::string> databases;

  bool MayChange(const TableName& table) const;
};

// `database` is the default one of the statement's session.
LoggedStatement JudgeStatement(std::string_view database, std::string_view sql);

}  // namespace terrane::relational
