// Makes documents equal to their rows, and follows the cascades that the log does not show.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tools/cutover/document_writer.h"
#include "tools/cutover/mysql/pass.h"

namespace terrane::cutover {

// Not thread-safe. Problem rows, and the need for a pass, go into the state.
class ToTerrane final : public Copier {
 public:
  struct Options {
    bool replaces = true;
    bool deletes = true;  // also needed for cascades, and for unique values that rows have swapped
    // Hears of each write that has changed a document.
    std::function<void(size_t collection, document::ValueView id)> changed;
  };
  ToTerrane(Sides sides, State* state, Options options)
      : sides_(sides), state_(*state), options_(std::move(options)), reader_(sides, /*dropped=*/false) {}

  absl::Status Sync(size_t collection, const Ids& ids) override;
  // Rows of the cascade's parent had these values when they were deleted or changed.
  absl::Status SyncChildren(size_t cascade, const std::vector<relational::Key>& values);

  int64_t written() const { return written_; }
  int64_t zero_dates() const { return zero_dates_; }

 private:
  Progress& ProgressOf(size_t collection) { return state_.collections[sides_.model.shapes[collection].collection]; }
  absl::Status InOneSnapshot(const std::function<absl::Status()>& body);
  absl::Status SyncInSnapshot(size_t collection, std::span<const document::Value> ids, int depth);
  absl::Status FollowFrom(size_t collection, const Ids& ids, int depth);
  absl::Status Follow(size_t cascade, std::span<const relational::Key> values, int depth);
  absl::StatusOr<Ids> FindChildren(const relational::Cascade& cascade, const std::vector<relational::Key>& values);
  absl::Status WriteBatch(size_t collection, std::vector<Pair>& pairs);
  absl::Status Write(size_t collection, std::vector<DocumentWrite>* writes);

  const Sides sides_;
  State& state_;
  const Options options_;
  PairReader reader_;
  std::set<std::pair<size_t, relational::Key>> followed_;  // in this snapshot, by cascade
  int64_t written_ = 0, zero_dates_ = 0;
};

}  // namespace terrane::cutover
