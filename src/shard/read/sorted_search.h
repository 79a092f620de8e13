// Finds documents in an order, one page after the other. Each document has a place of its own in the order, and a page
// begins after a place. So pages of several shards can be merged, and any later owner of a chunk can continue.
//
// There are three ways:
// - An index, or the shard key, has the order. Its entries are read in this order, also backward.
// - Few documents can match, by another index or by the keys in the filter. They are sorted for each page.
// - Neither: the caller must sort.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/ids.h"
#include "common/key_range.h"
#include "document/filter.h"
#include "document/shard_key.h"
#include "document/sort_order.h"
#include "shard/state/indexes.h"
#include "storage/read_view.h"

namespace terrane::shard {

struct TotalOrder {
  document::SortOrder fields;
  bool descending_keys = false;  // documents with equal fields are in the reverse order of shard key and _id
};

// Refers to the source's memory, until its Next.
struct SortedPlaceView {
  std::string_view fields;  // the document's key in TotalOrder::fields
  std::string_view shard_key;
  std::string_view id;
};

// Documents that may match, in their order.
class SortedSource {
 public:
  virtual ~SortedSource() = default;
  virtual bool Valid() const = 0;
  virtual void Next() = 0;
  virtual absl::Status status() const = 0;
  virtual SortedPlaceView place() const = 0;
  // nullopt: there is no document here. Those with arrays can have several entries, but only one place.
  virtual absl::StatusOr<std::optional<std::string>> Document() = 0;
};

struct SortedSearch {
  const storage::ReadView& view;
  CopyId copy;
  const std::vector<KeyRange>& ranges;  // to search; in order, disjoint, at least one
  const document::ShardKeyPattern& pattern;
  const document::Filter& filter;
  const IndexesOfCopy* indexes;  // null: there are none
  const document::SortOrder& sort;
};

// The source is at the first document after `after`. `order` is that of an earlier page; without one, the search chooses
// one that begins with `sort`, and the same on each shard with the same indexes. A null source: the caller must sort.
// The search must outlive the source.
struct OpenedSearch {
  std::unique_ptr<SortedSource> source;
  TotalOrder order;
  std::string why;  // for people: where the order comes from
};
absl::StatusOr<OpenedSearch> OpenSorted(const SortedSearch& search, const std::optional<TotalOrder>& order,
                                        const std::optional<SortedPlaceView>& after);

}  // namespace terrane::shard
