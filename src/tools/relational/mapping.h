// The mapping file, which says how tables become collections (docs/operations/mysql.md). Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "tools/relational/address.h"
#include "tools/relational/table.h"

namespace terrane::relational {

// The tool's own table in MySQL, and its own collections in Terrane.
inline constexpr char kCutoverTable[] = "terrane_cutover";
inline constexpr char kCountersCollection[] = "terrane_counters";

struct FieldRule {
  std::string column;
  std::string name;  // empty: the column is dropped
  std::string type;  // empty: the natural one
  bool utf8_bytes = false, same_spelling = false;
};

struct TableRule {
  std::string table;
  std::vector<FieldRule> fields;
  // What `plan` has seen. Only `try` uses these two, because it has no server to ask.
  std::vector<Column> columns;
  std::vector<std::string> key;
};

struct EmbedRule {
  std::string field;
  TableRule rows;
  std::vector<std::string> by;  // its columns that hold the parent's key
  bool one = false;             // a document instead of an array
};

struct CollectionRule {
  std::string collection;
  TableRule rows;
  std::vector<EmbedRule> embed;
};

struct Mapping {
  Address source;
  std::string name;      // of the cutover; by default that of MySQL's database
  std::string database;  // in Terrane, of all collections
  std::string time_zone = "UTC";
  std::vector<CollectionRule> collections;
};

// kInvalidArgument names the place in the file and what was expected there.
absl::StatusOr<Mapping> ParseMapping(std::string_view json);
// The text of the file, with a few lines for each table.
std::string MappingText(const Mapping& mapping);
// Equal for mappings that make the same documents of the same tables. The address and what `plan` has seen do not count.
int64_t FingerprintOfRules(Mapping mapping);

// Reads "UTC", "+01:00" or "Europe/Berlin".
absl::StatusOr<absl::TimeZone> ParseTimeZone(const std::string& name);

// The tables as the file itself describes them.
absl::StatusOr<Tables> DescribedTables(const Mapping& mapping);

}  // namespace terrane::relational
