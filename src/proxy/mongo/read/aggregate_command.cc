// aggregate, with the stages that only drivers and their tools use.
#include <algorithm>

#include "cluster/access/needs.h"
#include "document/pipeline/pipeline.h"
#include "document/pipeline/search_stages.h"
#include "document/pipeline_target.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/collations.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/monitoring/report_stages.h"
#include "proxy/mongo/read/change_stream.h"
#include "proxy/mongo/read/find_options.h"
#include "proxy/mongo/read/reading.h"
#include "proxy/mongo/rehearsal/checks.h"
#include "proxy/mongo/variables.h"

namespace terrane::mongo {
namespace {

// Returns the stages that the query engine runs. Sets `report` if the first stage makes documents of its own.
absl::StatusOr<std::string> TranslateStages(std::string_view given, Field* report) {
  const std::vector<std::string_view> known = query::StageNames();
  ArrayBuilder stages;
  for (const Field& element : Fields(given)) {
    if (element.value.type() != Type::kDocument)
      return Error(Code::kTypeMismatch, "Each element of the 'pipeline' array must be an object");
    if (static_cast<size_t>(stages.size()) > query::kMaxStages) break;  // the engine refuses them
    const Field stage = FirstField(element.value.AsDocument());
    if (stage.element.size() + kEmptyDocument.size() != element.value.bytes().size()) {
      return Error(Code::kBadValue, "A pipeline stage specification object must contain exactly one field.");
    }
    if (IsReportStage(stage.name)) {
      if (stages.size() > 0 || !report->name.empty())
        return Error(Code::kBadValue, stage.name, " is only valid as the first stage in a pipeline");
      *report = stage;
    } else if (std::find(known.begin(), known.end(), stage.name) != known.end()) {
      stages.Add(element.value);
    } else {
      TERRANE_RETURN_IF_ERROR(Annotate(query::RefuseSearchStage(stage.name), stage.name));
      return Error(Code::kUnrecognizedStage, "Unrecognized pipeline stage name: '", stage.name, "'");
    }
  }
  return stages.Finish();
}

// Checks that the command may read what its pipeline joins, and write to the target of $out or $merge. Sets `target`.
absl::Status CheckOtherCollections(Command& command, std::string_view stages, std::string* target) {
  const access::Require require = [&command](const access::Need& need) { return command.Require(need); };
  // Without a collection, the command itself has needed only a login.
  if (command.value.IsNumber()) {
    const absl::StatusOr<query::Pipeline> pipeline = query::Pipeline::Parse(stages, /*now_ms=*/1);
    TERRANE_RETURN_IF_ERROR(pipeline.status());
    if (pipeline->makes_documents()) {
      TERRANE_RETURN_IF_ERROR(
          require({access::action::kFind, command.request.database, "", access::Need::Kind::kSomewhere}));
    }
  }
  // Wide grants would skip the checks, from which the audit log learns the collections.
  const access::Grants none;
  const access::Grants& known = command.shared.proxy.guard->audits_access() ? none : command.account().grants;
  TERRANE_RETURN_IF_ERROR(
      access::CheckPipeline(known, command.collection, stages, command.call().waivers().validator, require));
  const std::optional<Field> stage = document::WritingStage(stages);
  if (!stage) return absl::OkStatus();
  if (Arguments("readConcern", command.arguments.Document("readConcern")).Text("level") == "linearizable")
    return Error(Code::kInvalidOptions, stage->name, " cannot be used with the readConcern level linearizable");
  const absl::StatusOr<document::PipelineTarget> named = document::TargetOf(*stage);
  if (!named.ok()) return Annotate(named.status(), stage->name);
  *target = named->FullName(command.collection);
  TERRANE_RETURN_IF_ERROR(CheckNewName(*target));
  command.only_reads = command.transaction != nullptr;
  return absl::OkStatus();
}

bool BeginsWithDocuments(std::string_view stages) {
  const ValueView first = FirstField(stages).value;
  return first.type() == Type::kDocument && FirstField(first.AsDocument()).name == "$documents";
}

std::string AfterSort(const std::string& sort, const std::string& stages) {
  if (sort.empty() || BeginsWithDocuments(stages)) return stages;
  ArrayBuilder all;
  all.Add(Builder().AppendDocument("$sort", sort));
  for (const Field& stage : Fields(stages)) all.Add(stage.value);
  return all.Finish();
}

Task RunStages(Command& command, const Field& report, const std::string& stages, AskedCollation collation,
               const CursorOptions& options) {
  std::string sort = SortOfHint(command.arguments);
  TERRANE_CO_RETURN_IF_ERROR(co_await OpenForNaturalOrder(command, &sort));
  const std::string collated = WithCollation(collation, AfterSort(sort, stages));
  Documents documents;
  if (!report.name.empty()) {
    if (command.transaction != nullptr)
      co_return Error(Code::kOperationNotSupportedInTransaction, report.name, " cannot run at a snapshot");
    TERRANE_CO_RETURN_IF_ERROR(co_await Report(command, report, &documents));
    co_return co_await AnswerWithPipelineOver(command, documents, collated, options);
  }
  if (command.value.IsNumber() != BeginsWithDocuments(stages)) {
    co_return Error(Code::kInvalidNamespace,
                    command.value.IsNumber() ? "{aggregate: 1} is not valid for this pipeline; a collection is required"
                                             : "$documents can only be run with {aggregate: 1}");
  }
  co_return co_await AnswerWithPipeline(command, collated, options);
}

// Returns the pipeline.
absl::StatusOr<std::string> ReadAggregate(Command& command, CursorOptions* options, AskedCollation* collation) {
  Arguments& arguments = command.arguments;
  const bool of_database = command.value.IsNumber();
  if (of_database) {
    command.collection = StrCat(command.request.database, proxy::kWithoutCollection);
  } else {
    command.ReadCollection();
  }
  arguments.Require("pipeline");
  std::string given = Variables(command.variables, &arguments).InPipeline(arguments.Array("pipeline"));
  *options = ReadCursorOptions(command);
  options->may_use_disk = MayUseDisk(arguments);
  options->search = ReadSearchOptions(command, arguments);
  command.ReadBypass();
  *collation = ReadCollation(arguments);
  TERRANE_RETURN_IF_ERROR(arguments.Finish());
  return given;
}

}  // namespace

Task Aggregate(Command& command) {
  Arguments& arguments = command.arguments;
  if (command.transaction != nullptr) arguments.Refuse({"explain"});
  if (command.transaction == nullptr && arguments.Flag("explain")) co_return co_await Explain(command);
  CursorOptions options;
  AskedCollation collation;
  TERRANE_CO_ASSIGN_OR_RETURN(const std::string given, ReadAggregate(command, &options, &collation));
  if (IsChangeStream(given)) co_return co_await OpenChangeStream(command, given, collation, options);
  Field report;
  const absl::StatusOr<std::string> stages = TranslateStages(given, &report);
  if (!stages.ok()) co_return stages.status();
  std::string target;
  TERRANE_CO_RETURN_IF_ERROR(CheckOtherCollections(command, *stages, &target));
  const absl::Status status = co_await RunStages(command, report, *stages, collation, options);
  // The error for a duplicate names this collection.
  if (!status.ok() && !target.empty()) command.collection = target;
  co_return status;
}

absl::Status CheckAggregate(Command& command, CheckDepth* depth) {
  command.arguments.Flag("explain");
  CursorOptions options;
  AskedCollation collation;
  TERRANE_ASSIGN_OR_RETURN(const std::string given, ReadAggregate(command, &options, &collation));
  if (IsChangeStream(given)) return CheckChangeStream(command, given);
  Field report;
  TERRANE_ASSIGN_OR_RETURN(const std::string stages, TranslateStages(given, &report));
  if (!report.name.empty()) *depth = CheckDepth::kName;  // it reads its options as it runs
  std::string target;
  TERRANE_RETURN_IF_ERROR(CheckOtherCollections(command, stages, &target));
  return CheckStages(command, WithCollation(collation, stages));
}

}  // namespace terrane::mongo
