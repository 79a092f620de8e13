#include "mongo/local_pipeline.h"

#include <utility>

#include "document/filter.h"
#include "query/run.h"

namespace terrane::mongo {
namespace {

constexpr size_t kMostResultBytes = size_t{256} << 20;

absl::Status RunChecked(std::string_view stages, int64_t now_ms, const std::function<absl::Status()>& wanted,
                        Documents* documents) {
  TERRANE_ASSIGN_OR_RETURN(const query::Pipeline pipeline, query::Pipeline::Parse(stages, now_ms));
  const Documents inputs = std::exchange(*documents, {});
  size_t bytes = 0;
  const auto check = [&] {
    return bytes <= kMostResultBytes
               ? wanted()
               : absl::ResourceExhaustedError("the results of this pipeline have more than 256 MiB");
  };
  query::Run run(pipeline, {.seed = Random::SystemSeed(), .check = check}, [&](std::string_view result) {
    bytes += result.size() + sizeof(std::string);
    if (bytes <= kMostResultBytes) documents->emplace_back(result);
  });
  for (const std::string& input : inputs) {
    if (run.wants_more()) TERRANE_RETURN_IF_ERROR(run.Add(input));
  }
  TERRANE_RETURN_IF_ERROR(run.Finish());
  return check();
}

}  // namespace

Task RunLocally(Command& command, std::string_view pipeline, Documents* documents) {
  const MonotonicTime deadline = command.DeadlineOr(command.shared.proxy.default_deadline);
  const auto wanted = [&] {
    if (command.cancelled()) return absl::CancelledError("the proxy is shutting down");
    return Clock::System()->Now() < deadline ? absl::OkStatus()
                                             : absl::DeadlineExceededError("the pipeline takes too long");
  };
  const std::function<absl::Status()> run = [&] {
    return RunChecked(pipeline, Clock::System()->Wall().count(), wanted, documents);
  };
  if (documents->empty()) co_return run();
  co_return co_await command.OnWorker(run);
}

absl::Status KeepMatches(std::string_view filter, Documents* documents) {
  if (filter.empty()) return absl::OkStatus();
  TERRANE_ASSIGN_OR_RETURN(const document::Filter parsed, document::Filter::Parse(filter));
  std::erase_if(*documents, [&](const std::string& one) { return !parsed.Matches(one); });
  return absl::OkStatus();
}

ArrayBuilder StagesOfFind(const v1::FindRequest& find) {
  ArrayBuilder stages;
  if (!find.filter().empty()) stages.Add(Builder().AppendDocument("$match", find.filter()));
  if (!find.sort().empty()) stages.Add(Builder().AppendDocument("$sort", find.sort()));
  if (find.skip() > 0) stages.Add(Object("$skip", find.skip()));
  if (find.limit() > 0) stages.Add(Object("$limit", find.limit()));
  return stages;
}

}  // namespace terrane::mongo
