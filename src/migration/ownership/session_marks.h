// The marks of sessions whose earlier retry records a shard has removed (docs/internals/retries.md).
//
// A mark says that its session has gone on to later statements. That is true on every shard, so marks may be copied anywhere
// and at any time, and the greater one wins. They are stored like the retry records of storage::kCopyOfShard.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "storage/apply_batch.h"
#include "storage/read_view.h"
#include "terrane/v1/shard.pb.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::shard {

// Without a mark, the result has only zeros.
absl::StatusOr<terrane::v1::SessionMark> MarkOf(const storage::ReadView& view, std::string_view session);
// When the last mark of the shard expires; 0: it has none.
absl::StatusOr<int64_t> ExpiryOfAllMarks(const storage::ReadView& view);
// WRITE_TOO_OLD: the view may lack the statement's record, although it has run. An empty session passes.
absl::Status CheckNotEnded(const storage::ReadView& view, std::string_view session, int64_t statement);
// `from`: empty, or `next` of the page before.
absl::StatusOr<terrane::v1::MarksPage> ReadMarks(const storage::ReadView& view, std::string_view from);
// Whether `mark` refuses all that `other` does, and for as long.
bool Covers(const terrane::v1::SessionMark& mark, const terrane::v1::SessionMark& other);

// Collects the marks of a log entry. For the apply thread.
class NewMarks {
 public:
  void Add(std::string_view session, int64_t first_open, int64_t expires_ms);
  // For a change with the retry record of this statement.
  void AddIfEnded(const terrane::v1::Change& change, std::string_view session, int64_t statement) {
    if (change.ended_until_ms() != 0) Add(session, statement + 1, change.ended_until_ms());
  }
  absl::Status Store(storage::ApplyBatch* batch) const;

 private:
  std::map<std::string, terrane::v1::SessionMark, std::less<>> marks_;
};
absl::Status RemoveMarkIfExpired(std::string_view session, int64_t before_ms, storage::ApplyBatch* batch);

}  // namespace terrane::shard
