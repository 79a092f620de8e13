// Executes a pipeline over documents that the caller reads:
//
//   Run run(pipeline, {}, [&](std::string_view document) { batch.emplace_back(document); });
//   while (run.wants_more() && read(&document)) TERRANE_RETURN_IF_ERROR(run.Add(document));
//   for (bool more = true; more && !full(batch);) {
//     TERRANE_ASSIGN_OR_RETURN(more, run.Next());
//   }
//
// Results come as soon as they are known: during Add if no stage needs all documents, and else from Next. Next gives
// them in small steps, so that a cursor can stop when its batch is full and continue later.
//
// Stages that contain pipelines, or read or write collections, end a run with an error. They need flow.h.
//
// After an error the run is over. Not thread-safe. Waits for nothing but temporary files, but one call may take long: a
// short document can contain a long array for $unwind, and the first Next sorts. `check` can end it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "document/limits.h"
#include "document/pipeline/pipeline.h"
#include "document/pipeline/spill.h"

namespace terrane::query {

// A run cannot pause within a call, and $unwind can multiply a document. A caller that holds more results than this must end
// the run with TooManyResults, because they would not fit into a message.
inline constexpr int64_t kMostResultsAtOnce = int64_t{63} << 20;
inline absl::Status TooManyResults() {
  return absl::ResourceExhaustedError(
      "the pipeline makes more than 63 MiB of results at once; remove large fields before $unwind");
}

struct RunSettings {
  // For all stages together. If they need more, the run ends with kResourceExhausted, which names stage and limit.
  int64_t max_memory_bytes = 100'000'000;
  // What $rand depends on. Each run should get another one.
  uint64_t seed = 0;
  // The caller has applied pipeline.filter() to the documents.
  bool is_filtered = false;
  // Asked now and then during long work. An error ends the run with it. Can be empty.
  std::function<absl::Status()> check;
  // Where stages that sort or group put what does not fit into memory. Null: nowhere.
  SpillSpace* spill = nullptr;
  // Of a result. Those of a shard's part of a pipeline go to other stages, so they only must fit into a message.
  size_t max_result_bytes = document::kMaxDocumentBytes;
};

class Run {
 public:
  // Gets each result. The document is valid during the call.
  using Sink = std::function<void(std::string_view document)>;

  Run(const Pipeline& pipeline, RunSettings settings, Sink sink);
  ~Run();
  Run(const Run&) = delete;
  Run& operator=(const Run&) = delete;

  // `document` must be validated (document/validate.h). Errors name the stage: an expression cannot be computed, there
  // is not enough memory, or a result is larger than a document may be.
  absl::Status Add(std::string_view document);

  // False: more documents would not change the results.
  bool wants_more() const;

  // How much all stages hold now.
  int64_t memory_bytes() const;

  // To be called after the last document, until it returns false: then all results are given.
  absl::StatusOr<bool> Next();
  // Gives all results at once.
  absl::Status Finish();

 private:
  struct Parts;
  std::unique_ptr<Parts> parts_;
};

}  // namespace terrane::query
