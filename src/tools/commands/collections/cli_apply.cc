// terrane apply
#include "common/limits/transaction_limits.h"
#include "common/runtime/process.h"
#include "net/rpc/transaction_errors.h"
#include "tools/bulk_operation.h"
#include "tools/commands/data/cli_write.h"
#include "tools/formats/document_reader.h"
#include "tools/interrupt.h"
#include "tools/json.h"

namespace terrane::tools {
namespace {

struct AtomicInput {
  std::vector<v1::ApplyOperation> operations;
  std::vector<int64_t> lines;  // where each begins
};

absl::StatusOr<AtomicInput> ReadAtomicInput(const WriteArguments& arguments) {
  TERRANE_ASSIGN_OR_RETURN(const formats::InputFile file, formats::OpenInput(arguments.document, {}));
  AtomicInput input;
  size_t bytes = 0;
  while (true) {
    TERRANE_ASSIGN_OR_RETURN(const std::optional<formats::FoundDocument> found, file.documents->Next());
    if (!found) break;
    TERRANE_RETURN_IF_ERROR(found->refused);
    const int64_t line = found->place.line;
    TERRANE_ASSIGN_OR_RETURN(v1::ApplyOperation one, ReadApplyOperation(found->text, line, found->place.column));
    if (one.collection().empty()) one.set_collection(arguments.collection);
    if (one.collection().empty())
      return InvalidArgument("line ", line, ": the operation has no \"collection\", and --collection is not given");
    bytes += one.operation().ByteSizeLong();
    if (input.operations.size() == kWholeCommitDocuments || bytes > kWholeCommitBytes) {
      return InvalidArgument("line ", line, ": a transaction has at most ", Count(kWholeCommitDocuments),
                             " operations and ", kWholeCommitBytes >> 20,
                             " MiB. Divide the file, or use `terrane bulk`, which is not atomic");
    }
    input.operations.push_back(std::move(one));
    input.lines.push_back(line);
  }
  if (input.operations.empty()) return InvalidArgument("there are no operations");
  return input;
}

// Names the line instead of the number of the operation.
absl::Status AtLine(const absl::Status& error, const AtomicInput& input) {
  const std::optional<v1::ErrorDetail> detail = rpc::DetailOf(error);
  const auto operation = static_cast<size_t>(detail ? detail->operation() : 0);
  const std::string prefix = StrCat("operation ", operation, ": ");
  if (operation == 0 || operation > input.lines.size() || !MessageOf(error).starts_with(prefix)) return error;
  const bool says_so = MessageOf(error).find("nothing was written") != std::string_view::npos;
  return MakeStatus(error.code(), says_so ? "" : "nothing was written: ", "line ", input.lines[operation - 1], ": ",
                    MessageOf(error).substr(prefix.size()));
}

absl::StatusOr<int> RunApply(Cli& cli, const WriteArguments& arguments) {
  TERRANE_ASSIGN_OR_RETURN(const AtomicInput input, ReadAtomicInput(arguments));
  const InterruptWatch watch;
  TERRANE_ASSIGN_OR_RETURN(const client::CallOptions call, WriteCall(cli, arguments));
  TERRANE_ASSIGN_OR_RETURN(const std::unique_ptr<client::Client> client, cli.Connect());
  const absl::StatusOr<v1::ApplyResponse> sums = client->Apply(input.operations, call);
  if (rpc::IsUnanswered(sums.status())) return WriteFailed(cli, *client, sums.status(), arguments, call);
  if (!sums.ok()) return AtLine(sums.status(), input);
  const auto operations = static_cast<int64_t>(input.operations.size());
  if (cli.json) {
    cli.Line(JsonObject()
                 .Add("operations", operations)
                 .Add("inserted", sums->inserted())
                 .Add("matched", sums->matched())
                 .Add("modified", sums->modified())
                 .Add("deleted", sums->deleted())
                 .Finish());
  } else {
    cli.Line(StrCat("committed ", Plural(operations, "operation"), ": inserted ", Count(sums->inserted()), ", matched ",
                    Count(sums->matched()), ", modified ", Count(sums->modified()), ", deleted ",
                    Count(sums->deleted())));
  }
  return kExitOk;
}

}  // namespace

void AddApplyCommand(Command& root, Cli& cli) {
  auto apply = std::make_shared<WriteArguments>();
  Command& command =
      AddCommand(root, cli, "apply", "Write all changes of a file in one transaction, or none", apply, RunApply);
  command.ListedAs("Insert documents; run the operations of a file");
  command.Example("terrane apply transfer.ndjson");
  command
      .Add("file", &apply->document,
           "JSON as for terrane bulk, for example {\"collection\": \"bank.accounts\", \"deleteOne\": {\"filter\": "
           "{\"_id\": 1}}}. "
           "With \"mustMatch\": true, an operation that neither finds nor inserts a document refuses all; - reads "
           "standard input")
      .Required();
  command.Add("--collection", &apply->collection, "For the operations that name none").Type("NAME");
  AddRetryOption(command, *apply);
}

}  // namespace terrane::tools
