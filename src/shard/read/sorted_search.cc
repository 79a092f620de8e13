#include "shard/read/sorted_search.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "common/status.h"
#include "shard/read/candidates.h"
#include "shard/read/index_lookup.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

// So many documents are read and sorted again for each page.
constexpr size_t kMostSortedAgain = 10'000;
// For a later page of such a search: there may be more documents now.
constexpr size_t kMostSortedLater = 100'000;
constexpr size_t kMostSortedAgainBytes = 64 << 20;

bool Contains(const std::vector<KeyRange>& ranges, std::string_view key) {
  const auto next =
      std::ranges::upper_bound(ranges, key, {}, [](const KeyRange& range) { return std::string_view(range.min); });
  return next != ranges.begin() && std::prev(next)->Contains(key);
}

// What two lists of ranges have in common. Each is in order and disjoint.
std::vector<KeyRange> Common(const std::vector<KeyRange>& some, const std::vector<KeyRange>& others) {
  std::vector<KeyRange> common;
  for (size_t i = 0, j = 0; i < some.size() && j < others.size();) {
    KeyRange both = some[i].Intersect(others[j]);
    if (!both.Empty()) common.push_back(std::move(both));
    const bool ends_first = some[i].max && (!others[j].max || *some[i].max <= *others[j].max);
    ends_first ? ++i : ++j;
  }
  return common;
}

bool ComesBefore(const SortedPlaceView& a, const SortedPlaceView& b, bool descending_keys) {
  if (const int fields = a.fields.compare(b.fields); fields != 0) return fields < 0;
  const auto key = [](const SortedPlaceView& place) { return std::pair(place.shard_key, place.id); };
  return descending_keys ? key(b) < key(a) : key(a) < key(b);
}

// Reads the entries of an index. Several parts of it are merged.
class EntriesSource final : public SortedSource {
 public:
  EntriesSource(const SortedSearch& search, const CopyIndex& index, document::IndexOrder order,
                const std::optional<SortedPlaceView>& after)
      : search_(search), arrays_(index.record.arrays()), order_(std::move(order)) {
    for (const document::IndexOrder::Scan& scan : order_.scans) {
      Part part{scan.prefix, search.view.IndexEntries(search.copy, index.prefix(), scan.values, order_.backward), {}};
      if (after) {
        part.entry->SeekAfter(part.prefix + Fields(after->fields), after->shard_key, after->id);
      }
      Load(&part);
      parts_.push_back(std::move(part));
    }
    Choose();
  }

  bool Valid() const override { return least_ != nullptr; }
  void Next() override {
    // A document with arrays can have an entry in several parts.
    const std::string fields = least_->fields;
    const std::string shard_key(least_->entry->shard_key());
    const std::string id(least_->entry->id());
    for (Part& part : parts_) {
      if (!part.entry->Valid() || part.fields != fields || part.entry->shard_key() != shard_key ||
          part.entry->id() != id) {
        continue;
      }
      part.entry->Next();
      Load(&part);
    }
    Choose();
  }
  absl::Status status() const override {
    for (const Part& part : parts_) TERRANE_RETURN_IF_ERROR(part.entry->status());
    return absl::OkStatus();
  }
  SortedPlaceView place() const override { return PlaceOf(*least_); }
  absl::StatusOr<std::optional<std::string>> Document() override {
    const SortedPlaceView place = PlaceOf(*least_);
    // The copy can have other chunks, or parts that have moved away.
    if (!Contains(search_.ranges, place.shard_key)) return std::nullopt;
    auto document = search_.view.GetDocument(search_.copy, place.shard_key, place.id);
    if (document.ok() && *document && arrays_ && order_.order.KeyOf(**document) != place.fields) return std::nullopt;
    return document;
  }

 private:
  struct Part {
    std::string prefix;
    std::unique_ptr<storage::IndexCursor> entry;
    std::string fields;  // of the entry, as in places
  };

  // Converts between the values of an entry, without the prefix, and the fields of a place.
  std::string Fields(std::string_view bytes) const {
    std::string fields(bytes);
    if (order_.backward) {
      for (char& byte : fields) byte = static_cast<char>(~byte);
    }
    return fields;
  }
  void Load(Part* part) const {
    if (part->entry->Valid()) part->fields = Fields(part->entry->values().substr(part->prefix.size()));
  }
  static SortedPlaceView PlaceOf(const Part& part) { return {part.fields, part.entry->shard_key(), part.entry->id()}; }
  void Choose() {
    least_ = nullptr;
    for (const Part& part : parts_) {
      if (!part.entry->Valid()) continue;
      if (least_ == nullptr || ComesBefore(PlaceOf(part), PlaceOf(*least_), order_.backward)) least_ = &part;
    }
  }

  const SortedSearch& search_;
  const bool arrays_;
  const document::IndexOrder order_;
  std::vector<Part> parts_;
  const Part* least_ = nullptr;  // null: the end
};

// Reads the documents themselves, which are in the order of the shard key.
class DocumentsSource final : public SortedSource {
 public:
  // `ranges` in order.
  DocumentsSource(const SortedSearch& search, std::vector<KeyRange> ranges, TotalOrder order,
                  const std::optional<SortedPlaceView>& after)
      : search_(search), ranges_(std::move(ranges)), order_(std::move(order)) {
    if (order_.descending_keys) std::ranges::reverse(ranges_);
    if (after) {
      const auto passed = [&](const KeyRange& range) {
        return order_.descending_keys ? range.min > after->shard_key : range.max && *range.max <= after->shard_key;
      };
      while (at_ < ranges_.size() && passed(ranges_[at_])) ++at_;
    }
    Open();
    if (after && document_ != nullptr) document_->SeekAfter(after->shard_key, after->id);
    Settle();
  }

  bool Valid() const override { return document_ != nullptr && document_->Valid(); }
  void Next() override {
    document_->Next();
    Settle();
  }
  absl::Status status() const override { return document_ == nullptr ? absl::OkStatus() : document_->status(); }
  SortedPlaceView place() const override { return {fields_, document_->shard_key(), document_->id()}; }
  absl::StatusOr<std::optional<std::string>> Document() override { return std::string(document_->document()); }

 private:
  void Open() {
    document_ = at_ == ranges_.size()    ? nullptr
                : order_.descending_keys ? search_.view.DocumentsBackward(search_.copy, ranges_[at_])
                                         : search_.view.Documents(search_.copy, ranges_[at_]);
  }
  void Settle() {
    while (document_ != nullptr && !document_->Valid() && document_->status().ok()) {
      ++at_;
      Open();
    }
    if (Valid()) fields_ = order_.fields.KeyOf(document_->document());
  }

  const SortedSearch& search_;
  std::vector<KeyRange> ranges_;
  const TotalOrder order_;
  size_t at_ = 0;  // in ranges_
  std::unique_ptr<storage::DocumentCursor> document_;
  std::string fields_;
};

// Documents that were sorted here.
class SortedDocuments final : public SortedSource {
 public:
  struct Item {
    std::string fields, shard_key, id, document;
    SortedPlaceView place() const { return {fields, shard_key, id}; }
  };
  SortedDocuments(std::vector<Item> items, bool descending_keys) : items_(std::move(items)) {
    std::ranges::sort(items_, [descending_keys](const Item& a, const Item& b) {
      return ComesBefore(a.place(), b.place(), descending_keys);
    });
  }
  bool Valid() const override { return at_ < items_.size(); }
  void Next() override { ++at_; }
  absl::Status status() const override { return absl::OkStatus(); }
  SortedPlaceView place() const override { return items_[at_].place(); }
  absl::StatusOr<std::optional<std::string>> Document() override { return std::move(items_[at_].document); }

 private:
  std::vector<Item> items_;
  size_t at_ = 0;
};

// A way to read documents in an order.
struct Way {
  TotalOrder order;
  size_t pinned = 0;
  bool bounded = false;
  const CopyIndex* index = nullptr;  // null: the documents themselves have the order
  document::IndexOrder entries;      // of the index

  auto Rank() const {
    return std::tuple(pinned, bounded, index == nullptr, -static_cast<int64_t>(order.fields.parts().size()));
  }
};

// The documents are in the order of shard key and _id.
std::optional<Way> ByShardKey(const SortedSearch& search, const document::Targets& targets) {
  if (search.pattern.hashed()) return std::nullopt;
  const bool backward = search.sort.parts().front().descending;
  std::vector<document::SortOrder::Part> parts;
  for (const std::string& path : search.pattern.paths()) parts.push_back({path, backward});
  if (std::ranges::find(search.pattern.paths(), "_id") == search.pattern.paths().end())
    parts.push_back({"_id", backward});
  const auto& sort = search.sort.parts();
  if (sort.size() > parts.size() || !std::equal(sort.begin(), sort.end(), parts.begin())) return std::nullopt;
  const bool bounded = targets.ranges.size() != 1 || !targets.ranges[0].min.empty() || targets.ranges[0].max;
  return Way{.order = {document::SortOrder(std::move(parts)), backward}, .bounded = bounded, .entries = {}};
}

std::optional<Way> BestWay(const SortedSearch& search, const document::Targets& targets,
                           const std::optional<TotalOrder>& wanted) {
  std::optional<Way> best;
  const auto consider = [&](Way way) {
    if (wanted &&
        (wanted->descending_keys != way.order.descending_keys || wanted->fields.parts() != way.order.fields.parts())) {
      return;
    }
    if (!best || way.Rank() > best->Rank()) best = std::move(way);
  };
  if (auto way = ByShardKey(search, targets)) consider(*std::move(way));
  if (search.indexes == nullptr) return best;
  for (const CopyIndex& index : search.indexes->indexes) {
    if (!index.HasAll() || index.record.definition().hidden()) continue;
    auto entries = index.key->OrderFor(search.filter, search.sort, index.record.arrays());
    if (!entries) continue;
    Way way{.order = {entries->order, entries->backward},
            .pinned = entries->pinned,
            .bounded = entries->bounded,
            .index = &index,
            .entries = {}};
    way.entries = *std::move(entries);
    consider(std::move(way));
  }
  return best;
}

// Sorts the documents of the cursor that match. Null: there are too many.
absl::StatusOr<std::unique_ptr<SortedSource>> Gather(const SortedSearch& search, storage::DocumentCursor& cursor,
                                                     const TotalOrder& order, size_t most,
                                                     const std::optional<SortedPlaceView>& after) {
  std::vector<SortedDocuments::Item> items;
  size_t visited = 0;
  size_t bytes = 0;
  for (; cursor.Valid(); cursor.Next()) {
    bytes += cursor.document().size();
    if (++visited > most || bytes > kMostSortedAgainBytes) return nullptr;
    if (!Contains(search.ranges, cursor.shard_key()) || !search.filter.Matches(cursor.document())) continue;
    SortedDocuments::Item item{
        order.fields.KeyOf(cursor.document()), std::string(cursor.shard_key()), std::string(cursor.id()), {}};
    if (after && !ComesBefore(*after, item.place(), order.descending_keys)) continue;
    item.document = cursor.document();
    items.push_back(std::move(item));
  }
  TERRANE_RETURN_IF_ERROR(cursor.status());
  return std::make_unique<SortedDocuments>(std::move(items), order.descending_keys);
}

}  // namespace

absl::StatusOr<OpenedSearch> OpenSorted(const SortedSearch& search, const std::optional<TotalOrder>& order,
                                        const std::optional<SortedPlaceView>& after) {
  const document::Targets targets = search.pattern.FilterTargets(search.filter);
  std::optional<Way> way = BestWay(search, targets, order);
  OpenedSearch opened;
  opened.order = order ? *order : way ? way->order : TotalOrder{search.sort};

  const std::optional<IndexPlan> narrow =
      search.indexes == nullptr ? std::nullopt : ChooseIndex(*search.indexes, search.filter);
  const KeyRange hull{search.ranges.front().min, search.ranges.back().max};
  const size_t most = order ? kMostSortedLater : kMostSortedAgain;
  std::unique_ptr<storage::DocumentCursor> few;
  if (targets.ids || (targets.shard_key && (!way || way->pinned == 0))) {
    few = Candidates(search.view, search.copy, hull, search.pattern, search.filter, search.indexes);
    opened.why = "the filter names the keys of few documents, which are sorted";
  } else if (narrow && (!way || std::tuple(narrow->search.pinned, narrow->search.bounded) >
                                    std::tuple(way->pinned, way->bounded))) {
    v1::SearchPlan plan;
    few = LookUp(search.view, search.copy, hull, *narrow, &plan, most);
    opened.why = StrCat("index ", plan.index(), " leads to few documents, which are sorted");
  }
  if (few == nullptr && !way) {
    few = Candidates(search.view, search.copy, hull, search.pattern, search.filter, search.indexes);
    opened.why = "there are few documents, which are sorted";
  }
  if (few != nullptr) {
    TERRANE_ASSIGN_OR_RETURN(opened.source, Gather(search, *few, opened.order, most, after));
    if (opened.source != nullptr) return opened;
  }
  if (!way) {
    opened.why = "no index has the order, so the proxy sorts in memory";
  } else if (way->index != nullptr) {
    opened.why = StrCat("index ", way->index->record.definition().name(), " has the order");
    opened.source = std::make_unique<EntriesSource>(search, *way->index, std::move(way->entries), after);
  } else {
    opened.why = "the documents are stored in this order";
    opened.source =
        std::make_unique<DocumentsSource>(search, Common(targets.ranges, search.ranges), opened.order, after);
  }
  return opened;
}

}  // namespace terrane::shard
