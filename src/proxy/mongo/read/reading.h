// Starts finds and aggregations, and answers with their documents in batches.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string_view>

#include "proxy/mongo/command.h"

namespace terrane::mongo {

inline constexpr int64_t kUsualFirstBatch = 101;

struct CursorOptions {
  int64_t batch_size = kUsualFirstBatch;
  bool single_batch = false;
  bool never_expires = false;
  bool may_use_disk = true;  // this one and the next: for pipelines
  v1::SearchOptions search{};
};
// Reads the field `cursor` of the command: {batchSize}.
CursorOptions ReadCursorOptions(Command& command, int64_t usual_batch_size = kUsualFirstBatch);

// Each of these answers with the first batch of command.collection. A missing collection is an empty one.
Task AnswerWithFind(Command& command, const v1::FindRequest& find, const CursorOptions& options);
Task AnswerWithPipeline(Command& command, std::string_view pipeline, const CursorOptions& options);
Task AnswerWithDocuments(Command& command, Documents& documents, const CursorOptions& options);
// The pipeline reads these documents in place of command.collection.
Task AnswerWithPipelineOver(Command& command, Documents& documents, std::string_view pipeline,
                            const CursorOptions& options);

// Answers with the next batch of an open cursor.
Task AnswerWithMore(Command& command, int64_t id, int64_t batch_size);

// Runs a pipeline over command.collection to its end. BSONObjectTooLarge: the results do not fit into one answer.
Task ReadAll(Command& command, std::string_view pipeline, const CursorOptions& options, Documents* results);
// The same for any number of results, while `take` returns true. The collection must exist.
Task ReadEach(Command& command, std::string_view pipeline, const std::function<bool(std::string_view)>& take);
// The same for a taker that may wait.
Task ReadBatches(Command& command, std::string_view pipeline, const std::function<Task(const Batch&)>& take);

// For `atClusterTime` in the answer to a read at a snapshot.
Value SnapshotTimeOf(const Command& command);

// Sets the field `cursor` of the answer. `name`: firstBatch or nextBatch.
void AppendBatch(Command& command, std::string_view name, std::span<const std::string_view> documents, int64_t id);
void AppendBatch(Command& command, std::string_view name, const Documents& documents, int64_t id);

}  // namespace terrane::mongo
