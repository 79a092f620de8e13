// MongoDB or Terrane, as the tool reads and writes it. So one copier serves both directions.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/clock.h"
#include "document/builder.h"
#include "terrane/v1/placement.pb.h"
#include "tools/cutover/document_writer.h"
#include "tools/cutover/mongodb/schema.h"
#include "tools/cutover/state.h"

namespace terrane::cutover::mongodb {

using Documents = std::vector<std::string>;
using DocumentViews = std::vector<std::string_view>;

enum class Content { kDocuments, kIds };

// Of the answer to one Read. One document always fits.
inline constexpr size_t kMostReadBytes = 32 << 20;

// Calls block. Those for documents are thread-safe. kAborted: the collection is gone, or a later tool has taken over.
class Side {
 public:
  using Take = std::function<absl::Status(const DocumentViews&)>;

  virtual ~Side() = default;
  virtual const char* name() const = 0;

  // The collections that the plan covers.
  virtual absl::StatusOr<Catalog> ReadCatalog() = 0;
  virtual absl::StatusOr<int64_t> Estimate(const Schema& schema) = 0;
  // Of the documents, without compression. 0: unknown.
  virtual absl::StatusOr<int64_t> EstimateBytes(const Schema& /*schema*/) { return 0; }
  // Where collections of these sizes should lie. Without places, the side chooses when it creates them.
  virtual absl::StatusOr<v1::PlanArrivalResponse> PlanArrival(const v1::PlanArrivalRequest& /*request*/) {
    return v1::PlanArrivalResponse();
  }
  // A small read, which takes as long as those of the application.
  virtual absl::Status Probe(const Schema& schema) = 0;

  // At least one range and at most `most`, of about the same size.
  virtual absl::StatusOr<std::vector<Range>> Split(const Schema& schema, int64_t most) = 0;
  // Gives `take` documents as they are after the call, and shortens the range by them. Returns true at the end of the
  // range, and false soon after `end`. A capped collection comes in its order, and all in one call.
  virtual absl::StatusOr<bool> Scan(const Schema& schema, Content content, MonotonicTime end, Range* range,
                                    const Take& take) = 0;
  // Gives `take` the documents in the order of `sort`. `limit` may be 0. An error of `take` ends the call.
  virtual absl::Status ScanSorted(const Schema& schema, const std::string& filter, const std::string& sort,
                                  int64_t limit, const Take& take) = 0;
  // In any order. Shards may each have a document with one `_id`. nullopt: they are larger than kMostReadBytes.
  virtual absl::StatusOr<std::optional<Documents>> Read(const Schema& schema, Content content,
                                                        std::span<const document::Value> ids) = 0;
  // Does the deletes first. Inserts into a capped collection keep their order. No validator applies.
  // A time series gets only deletes and inserts, and both have their document.
  virtual absl::Status Write(const Schema& schema, std::vector<DocumentWrite>* writes) = 0;

  // Without indexes. `like` is of the other side.
  virtual absl::Status Create(const Schema& like) = 0;
  // Makes a collection ready for Read and Write. It may be one that the operator has created.
  virtual absl::Status Adopt(const Schema& schema) = 0;
  virtual absl::Status Drop(const Schema& schema) = 0;
  virtual absl::Status Rename(const Schema& schema, const std::string& to) = 0;
  virtual absl::Status Configure(const Schema& schema, const v1::CollectionOptions& changed) = 0;
  // The builds may go on afterwards.
  virtual absl::Status BuildIndexes(const Schema& schema, const std::vector<v1::Index>& indexes) = 0;
  virtual absl::Status ChangeIndex(const Schema& schema, const v1::IndexChange& change) = 0;
  virtual absl::Status DropIndex(const Schema& schema, const std::string& name) = 0;
};

// {_id: {$in: [...]}}
inline std::string FilterOfIds(std::span<const document::Value> ids) {
  document::ArrayBuilder list;
  for (const document::Value& id : ids) list.Add(id);
  return document::Builder().Append("_id", document::Builder().Append("$in", list)).Finish();
}

inline document::ValueView IdOf(std::string_view bson) {
  return document::FindDirect(bson, "_id").value_or(document::ValueView());
}

}  // namespace terrane::cutover::mongodb
