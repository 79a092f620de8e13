// Updates compute a new document from an old one. They work as in MongoDB. Errors name what is not supported.
//
// Operators: $set $unset $inc $mul $min $max $bit $rename $push (with $each, $position, $sort, $slice) $addToSet (with
// $each) $pop $pull $pullAll $currentDate $setOnInsert. An update without operators replaces the whole document.
//
// In paths, a.$ is the element of `a` that met the filter, a.$[] all elements, and a.$[x] those that match the array
// filter {x: ..} as they were before the update.
//
// Fields that the update does not name keep their place and their bytes. New fields come last, in the order of their
// paths (numbers by value). Immutable after Parse, cheap to copy, thread-safe, never blocks.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "document/filter.h"

namespace terrane::document {

class Collation;
struct UpdatePlan;

// Returns a later timestamp with each call.
using NextTimestamp = std::function<Value()>;

class Update {
 public:
  // `array_filters` are BSON filters such as {x: {$gt: 2}} or {"x.count": {$gt: 2}} for $[x]. kInvalidArgument names
  // operator and path: the operator is unknown, the operand has the wrong type, a part of the path is empty, one path
  // lies in another ("updating the path 'a.b' would create a conflict at 'a'"), or an array filter is missing or not
  // used.
  static absl::StatusOr<Update> Parse(std::string_view bson, std::span<const std::string> array_filters = {},
                                      const Collation* collation = nullptr);

  // Reads an update by a pipeline: a BSON array of stages such as [{$set: {total: {$add: ["$a", "$b"]}}}, {$unset:
  // "a"}]. Each makes a new document from the one before it. Allowed are the stages that Transform knows (transform.h).
  // kInvalidArgument names the stage, counted from 0.
  static absl::StatusOr<Update> ParsePipeline(std::string_view bson_array, const Collation* collation = nullptr);

  bool is_replacement() const;
  // Whether every field can change. paths() is then empty. True for a replacement and for a pipeline.
  bool may_change_every_path() const;
  // All paths that the update names, to compare them with the shard key. A path through elements of an array ends with
  // the array.
  const std::vector<std::string>& paths() const;

  // Returns the new document. If nothing changes, it has the same bytes. `wall_ms` is the time for $currentDate.
  // $setOnInsert does nothing here. A replacement keeps `_id` and the fields at the paths `kept` (the shard key) if it
  // does not name them; a pipeline keeps only `_id`. kInvalidArgument: the operator does not fit the old value ("cannot $inc field 'a': it is of
  // type string"), an int64 overflows, `_id` would change, the result exceeds kMaxDocumentBytes or kMaxNesting, two
  // paths such as a.$[x] and a.$[y] mean the same element, or a path contains $, which needs ApplyToMatch.
  absl::StatusOr<std::string> Apply(std::string_view old_doc, int64_t wall_ms = 0,
                                    std::span<const std::string> kept = {}) const;
  // The same for a document that `filter` matches. $ is the element that met it (Filter::MatchedIndex).
  // $currentDate takes timestamps from `next_timestamp`. Without it, they tell only the second of `wall_ms`.
  // Sets `written` unless it is null or the update is a replacement (update/written_paths.h).
  absl::StatusOr<std::string> ApplyToMatch(const Filter& filter, std::string_view old_doc, int64_t wall_ms = 0,
                                           std::span<const std::string> kept = {},
                                           const NextTimestamp& next_timestamp = nullptr,
                                           std::string* written = nullptr) const;

  // Returns the document that an upsert inserts if nothing matches. It begins with the values that the filter sets by
  // equality. Then this update is applied, with $setOnInsert, and `_id` is moved to the front. If neither names an
  // `_id`, the result has none; WithId() adds it. For a replacement, only `_id` and the fields at `kept` come from the
  // filter, which must name `_id` as a whole. kInvalidArgument as above, and for a path with $ or a filter with $expr.
  absl::StatusOr<std::string> ApplyAsUpsert(const Filter& filter, int64_t wall_ms = 0,
                                            std::span<const std::string> kept = {},
                                            const NextTimestamp& next_timestamp = nullptr) const;

 private:
  std::shared_ptr<const UpdatePlan> plan_;
};

}  // namespace terrane::document
