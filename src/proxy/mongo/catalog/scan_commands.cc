// validate and dataSize, which read all documents of a collection or of a range.

#include "proxy/mongo/admin.h"
#include "proxy/mongo/catalog/sizes.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/read/reading.h"

namespace terrane::mongo {

namespace {

// The number and the bytes of the matches.
Task MeasureMatches(Command& command, const std::string& filter, Size* size) {
  const std::string stages =
      ArrayBuilder()
          .Add(Builder().AppendDocument("$match", filter))
          .Add(Object("$group", Object("_id", 0)
                                    .Append("n", Object("$sum", 1))
                                    .Append("bytes", Object("$sum", Object("$bsonSize", "$$ROOT")))))
          .Finish();
  const CursorOptions options;
  Documents results;
  TERRANE_CO_RETURN_IF_ERROR(co_await ReadAll(command, stages, options, &results));
  for (const std::string& sums : results) {
    size->documents = FindDirect(sums, "n").value_or(ValueView()).ToInt64().value_or(0);
    size->bytes = FindDirect(sums, "bytes").value_or(ValueView()).ToInt64().value_or(0);
  }
  co_return absl::OkStatus();
}

// Compares the fields of `bound`, one after the other, with its values.
Builder BeyondBound(std::string_view op, std::string_view bound) {
  ArrayBuilder fields, values;
  for (const Field& field : Fields(bound)) {
    fields.Add(StrCat("$", field.name));
    values.Add(field.value);
  }
  return Object(op, ArrayBuilder().Add(fields).Add(Object("$literal", values)));
}

}  // namespace

Task Validate(Command& command) {
  command.ReadCollection();
  command.arguments.Ignore(
      {"full", "metadata", "checkBSONConformance", "background", "scandata"});  // it always checks all
  command.arguments.Refuse({"repair"});
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  CollectionSizes sizes;
  TERRANE_CO_RETURN_IF_ERROR(co_await MeasureCollection(command, &sizes));
  std::vector<std::string> findings;
  v1::VerifyCollectionRequest verify;
  verify.set_collection(command.collection);
  TERRANE_CO_RETURN_IF_ERROR(co_await ListFindings(command, verify, &findings));
  Size invalid;
  ArrayBuilder warnings, errors;
  if (const auto options = KnownOptions(command);
      !options->validator().empty() && options->validation_level() != v1::CollectionOptions::OFF) {
    const std::string filter = Object("$nor", ArrayBuilder().AddDocument(options->validator())).Finish();
    const absl::Status counted = co_await MeasureMatches(command, filter, &invalid);
    if (!counted.ok() && !absl::IsInvalidArgument(counted)) co_return counted;
    // The error of an expression quotes its operand.
    const bool may_read = command.account().grants.Allow(access::Need::On(command.collection, access::action::kFind));
    if (!counted.ok()) {
      warnings.Add(StrCat("the validator fails for a document: ",
                          may_read ? MessageOf(counted) : "the details need the action find"));
    }
  }
  if (invalid.documents > 0) warnings.Add("some documents do not match the validator");
  for (const std::string& finding : findings) errors.Add(finding);
  Builder& reply = command.reply;
  reply.Append("ns", command.collection).Append("nNonCompliantDocuments", Narrow(invalid.documents));
  reply.Append("nrecords", Narrow(sizes.total.documents)).Append("nIndexes", Narrow(std::ssize(sizes.indexes)));
  // Findings are sentences, which do not tell what else is sound.
  if (findings.empty()) {
    Builder details;
    for (const v1::Index& index : sizes.indexes) details.Append(index.name(), Object("valid", true));
    reply.Append("nInvalidDocuments", 0).Append("indexDetails", details).Append("corruptRecords", ArrayBuilder());
    reply.Append("extraIndexEntries", ArrayBuilder()).Append("missingIndexEntries", ArrayBuilder());
  }
  reply.Append("valid", findings.empty())
      .Append("repaired", false)
      .Append("warnings", warnings)
      .Append("errors", errors);
  co_return absl::OkStatus();
}

Task DataSize(Command& command) {
  Arguments& arguments = command.arguments;
  command.collection = arguments.Text(command.name);
  arguments.Fail(CheckNamespace(command.collection));
  const std::string_view min = arguments.Document("min"), max = arguments.Document("max");
  arguments.Document("keyPattern");  // the bounds name their fields
  const bool estimate = arguments.Flag("estimate");
  if (min.empty() != max.empty()) arguments.Fail(Error(Code::kBadValue, "dataSize needs both min and max, or neither"));
  TERRANE_CO_RETURN_IF_ERROR(arguments.Finish());
  CollectionSizes sizes;
  const absl::Status status = co_await MeasureCollection(command, &sizes);
  if (!status.ok() && !IsMissingCollection(status)) co_return status;
  if (!min.empty()) {
    const std::string filter =
        Object("$expr", Object("$and", ArrayBuilder().Add(BeyondBound("$gte", min)).Add(BeyondBound("$lt", max))))
            .Finish();
    sizes.total = {};
    TERRANE_CO_RETURN_IF_ERROR(co_await MeasureMatches(command, filter, &sizes.total));
  }
  command.reply.Append("size", sizes.total.bytes).Append("numObjects", sizes.total.documents);
  command.reply.Append("millis", (Clock::System()->Now() - command.began) / std::chrono::milliseconds(1))
      .Append("estimate", estimate);
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
