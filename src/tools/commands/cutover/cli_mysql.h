// What `terrane import --from mysql://...` and `terrane cutover` share.
#pragma once

#include <memory>
#include <string>

#include "common/base/progress.h"
#include "tools/cli_command.h"
#include "tools/cutover/mysql/comparison.h"
#include "tools/json.h"

namespace terrane::tools {

// Without a password in the address or its option file, takes that of TERRANE_SOURCE_PASSWORD, or asks. The address
// keeps it for further connections.
absl::StatusOr<std::unique_ptr<cutover::Connection>> ConnectToMysql(relational::Address* address, bool may_ask = true);
// Its calls have the time that large batches need.
absl::StatusOr<std::unique_ptr<client::Client>> ConnectForBatches(const Cli& cli);

// "shop.orders  copying  [####------]  40 %  400,000 of ~1,000,000  41,300/s  ETA 15 s"
std::string RowsProgressText(const std::string& title, int64_t done, int64_t total, double rate);

// Shows how many rows are done, and fails after Ctrl-C. `line` must outlive the result.
std::function<absl::Status(int64_t)> ShowRows(ProgressLine& line, const std::string& title, int64_t estimate);

// Compares one collection and shows the progress. Ctrl-C ends it.
absl::StatusOr<cutover::Differences> CompareWithProgress(const Cli& cli, cutover::Sides sides, size_t collection,
                                                         cutover::ComparisonOptions options);
void PrintDifferences(const Cli& cli, const cutover::Differences& differences, std::string_view unit);
void AddDifferences(const cutover::Differences& differences, JsonObject* object);
std::string JsonStrings(std::vector<std::string> texts);

struct MysqlImport {
  std::string uri;
  std::string selection;  // DATABASE or DATABASE.TABLE in Terrane; empty: as in MySQL
  std::string mapping;    // a file; empty: one collection for each table
  bool replaces = false, compare_only = false;
  int64_t named = 20;
};
// Prints the results and returns the exit code.
absl::StatusOr<int> ImportFromMysql(Cli& cli, const MysqlImport& options);

}  // namespace terrane::tools
