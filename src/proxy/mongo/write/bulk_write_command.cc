// bulkWrite: inserts, updates and deletes in any collections. A cursor gives the result of each.
#include <utility>

#include "proxy/mongo/commands.h"
#include "proxy/mongo/monitoring/counting.h"
#include "proxy/mongo/read/expression_errors.h"
#include "proxy/mongo/read/reading.h"
#include "proxy/mongo/rehearsal/checks.h"
#include "proxy/mongo/sharding/config_writes.h"
#include "proxy/mongo/write/writing.h"

namespace terrane::mongo {
namespace {

// Operations that follow each other, and can run together.
struct BulkRun {
  std::string_view collection;
  Writes writes;
};

absl::StatusOr<std::vector<std::string_view>> ReadBulkCollections(Command& command) {
  std::vector<std::string_view> names;
  for (const std::string_view bson : command.Statements("nsInfo", "ops")) {
    Arguments info("bulkWrite.nsInfo", bson);
    info.Require("ns");
    const std::string_view name = names.emplace_back(info.Text("ns"));
    TERRANE_RETURN_IF_ERROR(info.Finish());
    TERRANE_RETURN_IF_ERROR(CheckNamespace(name));
    TERRANE_RETURN_IF_ERROR(command.Require(access::Need::On(name, access::action::kWrites, access::Need::Kind::kOne)));
  }
  return names;
}

absl::Status AddBulkOperation(std::string_view verb, Arguments& operation, Variables& variables, Writes* writes) {
  if (verb == "update") return AddUpdate(operation, {"filter", "updateMods", "constants"}, variables, writes);
  if (verb == "delete") return AddDelete(operation, "filter", operation.Flag("multi"), variables, writes);
  operation.Require("document");
  const std::string_view document = operation.Document("document");
  writes->statements.emplace_back().set_insert(std::string(document.empty() ? kEmptyDocument : document));
  return operation.Finish();
}

absl::Status ReadBulkRuns(Command& command, std::vector<BulkRun>* runs) {
  TERRANE_ASSIGN_OR_RETURN(const auto collections, ReadBulkCollections(command));
  TERRANE_RETURN_IF_ERROR(command.arguments.status());
  Variables variables(command.variables, &command.arguments);
  const std::vector<std::string_view> operations = command.Statements("ops", "nsInfo");
  for (size_t index = 0; index < operations.size(); ++index) {
    const std::string_view verb = FirstField(operations[index]).name;
    if (verb != "insert" && verb != "update" && verb != "delete")
      return Error(Code::kUnknownField, "field 'bulkWrite.ops.", index, "' must begin with insert, update or delete");
    Arguments operation("bulkWrite.ops", operations[index]);
    operation.Require(verb);
    const auto place = static_cast<size_t>(operation.Count(verb).value_or(0));
    TERRANE_RETURN_IF_ERROR(operation.status());
    if (place >= collections.size())
      return InvalidArgument("field 'bulkWrite.ops.", index, ".", verb, "' is ", place,
                             ", but nsInfo has no such element");
    if (runs->empty() || runs->back().collection != collections[place] ||
        runs->back().writes.statements[0].has_insert() != (verb == "insert")) {
      runs->emplace_back().collection = collections[place];
      runs->back().writes.first_index = index;
      runs->back().writes.in_index_order = command.FollowsMongoDb();
    }
    TERRANE_RETURN_IF_ERROR(AddBulkOperation(verb, operation, variables, &runs->back().writes));
  }
  for (BulkRun& run : *runs) AskForErrors(command, &run.writes);
  for (const BulkRun& run : *runs) TERRANE_RETURN_IF_ERROR(CheckRetryable(command, run.writes));
  return absl::OkStatus();
}

struct BulkOptions {
  bool ordered = true;
  bool errors_only = false;
  CursorOptions cursor;
};

absl::StatusOr<BulkOptions> ReadBulkWrite(Command& command, std::vector<BulkRun>* runs) {
  TERRANE_RETURN_IF_ERROR(ReadBulkRuns(command, runs));
  BulkOptions options{.ordered = command.arguments.Flag("ordered", true) || command.transaction != nullptr,
                      .errors_only = command.arguments.Flag("errorsOnly"),
                      .cursor = ReadCursorOptions(command, kMaxStatements)};
  command.ReadTimestampBypass();
  command.ReadBypass();
  TERRANE_RETURN_IF_ERROR(command.arguments.Finish());
  for (const BulkRun& run : *runs) TERRANE_RETURN_IF_ERROR(command.RequireWrite(run.collection, ActionsOf(run.writes)));
  return options;
}

class BulkAnswer {
 public:
  explicit BulkAnswer(bool errors_only) : errors_only_(errors_only) {}

  void Add(const BulkRun& run, const WriteTally& tally) {
    for (size_t i = 0; i < tally.outcomes().size() && (errors_ == 0 || !tally.ordered()); ++i) {
      const v1::BulkOperation& statement = run.writes.statements[i];
      const WriteTally::Outcome& outcome = tally.outcomes()[i];
      const int64_t documents = Count(statement, outcome);
      if (errors_only_ && outcome.error.ok()) continue;
      Builder result =
          Object("ok", outcome.error.ok() ? 1.0 : 0.0).Append("idx", static_cast<int32_t>(run.writes.first_index + i));
      if (!outcome.error.ok()) AppendError(outcome.error, run.collection, statement.insert(), &result);
      result.Append("n", Narrow(documents));
      if (statement.has_update() || statement.has_replace()) result.Append("nModified", Narrow(outcome.modified));
      if (!outcome.upserted_id.empty()) result.AppendDocument("upserted", outcome.upserted_id);
      results_.push_back(result.Finish());
    }
  }

  void AppendSums(Builder* reply) const {
    reply->Append("nErrors", Narrow(errors_)).Append("nInserted", Narrow(inserted_));
    reply->Append("nMatched", Narrow(matched_)).Append("nModified", Narrow(modified_));
    reply->Append("nUpserted", Narrow(upserted_)).Append("nDeleted", Narrow(deleted_));
  }
  Documents& results() { return results_; }

 private:
  // Returns how many documents the statement has met.
  int64_t Count(const v1::BulkOperation& statement, const WriteTally::Outcome& outcome) {
    if (!outcome.error.ok()) {
      ++errors_;
      return 0;
    }
    if (statement.has_insert() || !outcome.upserted_id.empty()) {
      ++(statement.has_insert() ? inserted_ : upserted_);
      return 1;
    }
    (statement.has_remove() ? deleted_ : matched_) += outcome.documents;
    modified_ += outcome.modified;
    return outcome.documents;
  }

  const bool errors_only_;
  Documents results_;
  int64_t errors_ = 0;
  int64_t inserted_ = 0;
  int64_t matched_ = 0;
  int64_t modified_ = 0;
  int64_t upserted_ = 0;
  int64_t deleted_ = 0;
};

}  // namespace

Task BulkWrite(Command& command) {
  std::vector<BulkRun> runs;
  TERRANE_CO_ASSIGN_OR_RETURN(const BulkOptions options, ReadBulkWrite(command, &runs));
  BulkAnswer answer(options.errors_only);
  for (const BulkRun& run : runs) {
    command.collection = run.collection;
    WriteTally tally(run.collection, options.ordered);
    tally.KeepOutcomes(run.writes.statements.size());
    const CountedWrites counted(command, run.writes, tally);
    const auto write = ShowsCluster(command) ? WriteConfig : RunWrites;
    TERRANE_CO_RETURN_IF_ERROR(co_await write(command, run.writes, &tally));
    answer.Add(run, tally);
    if (tally.stopped() && command.transaction != nullptr) command.transaction->Fail(tally.first_error());
    if (tally.stopped()) break;
  }
  command.collection = "admin.$cmd.bulkWrite";
  answer.AppendSums(&command.reply);
  co_return co_await AnswerWithDocuments(command, answer.results(), options.cursor);
}

absl::Status CheckBulkWrite(Command& command, CheckDepth* depth) {
  std::vector<BulkRun> runs;
  TERRANE_RETURN_IF_ERROR(ReadBulkWrite(command, &runs).status());
  for (const BulkRun& run : runs) {
    command.collection = run.collection;
    TERRANE_RETURN_IF_ERROR(CheckPlans(command, run.writes, depth));
  }
  return absl::OkStatus();
}

}  // namespace terrane::mongo
