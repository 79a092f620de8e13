#include "proxy/mongo/read/local_pipeline.h"

#include <utility>

#include "document/filter.h"
#include "document/pipeline/flow.h"
#include "proxy/mongo/sharding/config_collections.h"

namespace terrane::mongo {
namespace {

constexpr size_t kMostResultBytes = size_t{256} << 20;

absl::Status RunChecked(const query::Pipeline& pipeline, const query::MemoryCollections& inputs,
                        const std::function<absl::Status()>& wanted, Documents* results) {
  query::Flow flow(pipeline, {.seed = Random::SystemSeed(), .check = wanted}, &inputs);
  for (size_t bytes = 0; bytes <= kMostResultBytes;) {
    std::string result;
    TERRANE_ASSIGN_OR_RETURN(const query::Pulled pulled, flow.Pull(&result));
    if (pulled == query::Pulled::kEnd) return wanted();
    bytes += result.size() + sizeof(std::string);
    results->push_back(std::move(result));
  }
  return absl::ResourceExhaustedError("the results of this pipeline have more than 256 MiB");
}

// Adds the other collections of the database `config` that the pipeline reads.
Task ReadOtherConfig(Command& command, const query::Pipeline& pipeline, query::MemoryCollections* inputs) {
  const std::string own = command.collection;
  const std::vector<std::string> names = pipeline.OtherCollections();
  absl::Status status;
  for (size_t i = 0; i < names.size() && status.ok(); ++i) {
    command.collection = StrCat("config.", names[i]);
    Documents& documents = (*inputs)[names[i]];
    status = co_await ReadConfig(command, &documents);
  }
  command.collection = own;
  co_return status;
}

}  // namespace

Task RunLocally(Command& command, std::string_view pipeline, Documents* documents) {
  const MonotonicTime deadline = command.DeadlineOr(command.shared.proxy.default_deadline);
  const auto wanted = [&] {
    if (command.cancelled()) return absl::CancelledError("the proxy is shutting down");
    return Clock::System()->Now() < deadline ? absl::OkStatus()
                                             : absl::DeadlineExceededError("the pipeline takes too long");
  };
  const absl::StatusOr<query::Pipeline> parsed = query::Pipeline::Parse(pipeline, Clock::System()->Wall().count());
  if (!parsed.ok()) co_return parsed.status();
  const bool has_input = !documents->empty();
  query::MemoryCollections inputs;
  inputs[""] = std::exchange(*documents, {});
  if (IsConfig(command.collection)) TERRANE_CO_RETURN_IF_ERROR(co_await ReadOtherConfig(command, *parsed, &inputs));
  const std::function<absl::Status()> run = [&] { return RunChecked(*parsed, inputs, wanted, documents); };
  if (!has_input && parsed->keeps_documents()) co_return run();
  co_return co_await command.OnWorker(run);
}

absl::Status KeepMatches(std::string_view filter, Documents* documents) {
  if (filter.empty()) return absl::OkStatus();
  TERRANE_ASSIGN_OR_RETURN(const document::Filter parsed, document::Filter::Parse(filter));
  absl::Status status;
  std::erase_if(*documents, [&](const std::string& one) {
    const absl::StatusOr<bool> matches = status.ok() ? parsed.Selects(one) : status;
    status = matches.status();
    return !matches.value_or(false);
  });
  return status;
}

ArrayBuilder StagesOfFind(const v1::FindRequest& find) {
  ArrayBuilder stages;
  if (!find.filter().empty()) stages.Add(Builder().AppendDocument("$match", find.filter()));
  if (!find.sort().empty()) stages.Add(Builder().AppendDocument("$sort", find.sort()));
  if (find.skip() > 0) stages.Add(Object("$skip", find.skip()));
  if (find.limit() > 0) stages.Add(Object("$limit", find.limit()));
  return stages;
}

std::string StagesOfCount(const v1::FindRequest& find) {
  return StagesOfFind(find).Add(Object("$count", "n")).Finish();
}

}  // namespace terrane::mongo
