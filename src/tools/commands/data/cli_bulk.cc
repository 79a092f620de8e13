// terrane bulk
#include <algorithm>

#include "common/base/progress.h"
#include "common/runtime/process.h"
#include "document/extended_json.h"
#include "tools/bulk_operation.h"
#include "tools/commands/data/cli_write.h"
#include "tools/formats/document_reader.h"
#include "tools/interrupt.h"
#include "tools/json.h"

namespace terrane::tools {
namespace {

// How much of the file is in memory and sent at once.
constexpr size_t kPartOperations = 5000;
constexpr size_t kPartSize = 8 << 20;

struct BulkArguments {
  WriteArguments write;
  bool unordered = false;
};

// The next operations of a file, and the lines where they begin.
struct BulkInput {
  std::vector<v1::BulkOperation> operations;
  std::vector<int64_t> lines;
};

absl::StatusOr<BulkInput> ReadOperations(formats::DocumentReader& reader) {
  BulkInput part;
  size_t bytes = 0;
  while (part.operations.size() < kPartOperations && bytes < kPartSize) {
    TERRANE_ASSIGN_OR_RETURN(const std::optional<formats::FoundDocument> found, reader.Next());
    if (!found) break;
    TERRANE_RETURN_IF_ERROR(found->refused);
    TERRANE_ASSIGN_OR_RETURN(v1::BulkOperation operation,
                             ReadBulkOperation(found->text, found->place.line, found->place.column));
    bytes += operation.ByteSizeLong();
    part.operations.push_back(std::move(operation));
    part.lines.push_back(found->place.line);
  }
  return part;
}

// What was done so far, in all parts.
class BulkReport {
 public:
  BulkReport(const Cli& cli, std::string_view collection)
      : cli_(cli), collection_(collection), line_(cli.err, cli.err_is_terminal, !cli.json) {}

  void Progress(const client::BulkWriteResult& part) {
    line_.Update(StrCat(collection_, "  ", Plural(done_ + static_cast<int64_t>(part.results.size()), "operation")));
  }
  void Add(const client::BulkWriteResult& part, const BulkInput& input) {
    done_ += static_cast<int64_t>(part.results.size());
    inserted_ += part.inserted;
    matched_ += part.matched;
    modified_ += part.modified;
    deleted_ += part.deleted;
    for (const v1::BulkResult& result : part.results) {
      if (result.code() == 0) continue;
      const int64_t line = input.lines[static_cast<size_t>(result.index())];
      ++errors_;
      only_wrong_input_ = only_wrong_input_ && result.code() == static_cast<int>(absl::StatusCode::kInvalidArgument);
      if (cli_.json) {
        error_objects_.push_back(JsonObject()
                                     .Add("line", line)
                                     .Add("code", static_cast<int>(result.code()))
                                     .Add("message", result.message())
                                     .Finish());
      } else {
        line_.Keep(StrCat("error: line ", line, ": ", result.message()));
      }
    }
  }
  int64_t done() const { return done_; }
  int64_t errors() const { return errors_; }

  int Print() const {
    if (cli_.json) {
      cli_.Line(JsonObject()
                    .Add("operations", done_)
                    .Add("inserted", inserted_)
                    .Add("matched", matched_)
                    .Add("modified", modified_)
                    .Add("deleted", deleted_)
                    .AddRaw("errors", JsonArray(error_objects_))
                    .Finish());
    } else {
      cli_.Line(StrCat(Plural(done_, "operation"), ": inserted ", Count(inserted_), ", matched ", Count(matched_),
                       ", modified ", Count(modified_), ", deleted ", Count(deleted_),
                       errors_ > 0 ? StrCat(", failed ", Count(errors_)) : ""));
    }
    if (errors_ == 0) return kExitOk;
    return only_wrong_input_ ? kExitUsage : kExitFailure;
  }

 private:
  const Cli& cli_;
  const std::string_view collection_;
  ProgressLine line_;
  int64_t done_ = 0, inserted_ = 0, matched_ = 0, modified_ = 0, deleted_ = 0, errors_ = 0;
  bool only_wrong_input_ = true;
  std::vector<std::string> error_objects_;
};

absl::StatusOr<int> RunBulk(Cli& cli, const BulkArguments& arguments) {
  TERRANE_ASSIGN_OR_RETURN(const formats::InputFile input, formats::OpenInput(arguments.write.document, {}));
  const InterruptWatch watch;
  TERRANE_ASSIGN_OR_RETURN(const client::CallOptions call, WriteCall(cli, arguments.write));
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  BulkReport report(cli, arguments.write.collection);
  const auto failed = [&report](const absl::Status& status) {
    return report.done() == 0 ? status : Annotate(status, StrCat("after ", Plural(report.done(), "operation")));
  };
  client::BulkWriteOptions options{.unordered = arguments.unordered,
                                   .idle_deadline = cli.Deadline(),
                                   .durable = call.durable,
                                   .retry = call.retry,
                                   .progress = [&](const client::BulkWriteResult& part) { report.Progress(part); },
                                   .cancelled = call.cancelled};
  while (true) {
    const absl::StatusOr<BulkInput> part = ReadOperations(*input.documents);
    if (!part.ok()) return failed(part.status());
    if (part->operations.empty() && report.done() == 0) return InvalidArgument("there are no operations");
    if (part->operations.empty()) return report.Print();
    const auto result = client->BulkWrite(arguments.write.collection, part->operations, options);
    if (!result.ok()) return WriteFailed(cli, *client, failed(result.status()), arguments.write, call);
    report.Add(*result, *part);
    if (report.errors() > 0 && !arguments.unordered) return report.Print();
    options.retry->set_statement(options.retry->statement() + static_cast<int64_t>(part->operations.size()));
  }
}

}  // namespace

void AddBulkCommand(Command& root, Cli& cli) {
  auto bulk = std::make_shared<BulkArguments>();
  Command& command = AddCommand(root, cli, "bulk", "Insert, update and delete as a file says", bulk, RunBulk);
  command.ListedAs("Insert documents; run the operations of a file");
  command.Example("terrane bulk shop.orders changes.ndjson --unordered");
  command.Add("collection", &bulk->write.collection, kCollectionHelp).Required();
  command
      .Add("file", &bulk->write.document,
           "JSON, for example {\"updateOne\": {\"filter\": {\"_id\": 1}, \"update\": {\"$inc\": {\"n\": 1}}}}. Others: "
           "insert, updateMany, replaceOne, deleteOne, deleteMany; - reads standard input")
      .Required();
  command.Add("--unordered", &bulk->unordered,
              "Do all operations, in any order, which is much faster. Otherwise the first error ends the command");
  AddWriteOptions(command, bulk->write);
}

}  // namespace terrane::tools
