#include "storage/planner/operators.h"

#include <algorithm>

#include "common/base/status.h"
#include "common/base/utf8.h"
#include "document/backtracking_pattern.h"
#include "document/filter/filter_node.h"
#include "document/index/long_values.h"
#include "document/key_encoding.h"
#include "document/work_meter.h"

namespace terrane::search {

absl::Status Fetcher::ReadAhead(const PlaceView& place) {
  constexpr int64_t kMostAhead = 127;
  int64_t more = std::exchange(ahead_, std::min(4 * ahead_ + 7, kMostAhead));
  if (fetched_ <= limit_) more = std::min(more, limit_ - fetched_);
  if (more == 0) return absl::OkStatus();
  storage::PrefetchList list;
  const auto add = [&](const PlaceView& next) { list.AddDocument(source_.copy, next.shard_key, next.id); };
  add(place);
  foresee_(static_cast<size_t>(more), add);
  return source_.view->Prefetch(list);
}

std::string_view Fetcher::FromBatch(const PlaceView& place) {
  for (; batch_ != nullptr && 2 * next_in_batch_ < batch_keys_.size(); ++next_in_batch_) {
    if (batch_keys_[2 * next_in_batch_ + 1] == place.id && batch_keys_[2 * next_in_batch_] == place.shard_key)
      return batch_->at(next_in_batch_++);
  }
  constexpr int64_t kLeastBatch = 4;
  int64_t wanted = std::min<int64_t>(fetched_, storage::DocumentBatch::kMost);
  if (fetched_ <= limit_) wanted = std::min(wanted, limit_ - fetched_ + 1);
  if (wanted < kLeastBatch) return {};
  batch_keys_ = {};
  const auto add = [this](const PlaceView& next) {
    batch_keys_.Add(next.shard_key);
    batch_keys_.Add(next.id);
  };
  add(place);
  foresee_(static_cast<size_t>(wanted - 1), add);
  std::vector<storage::ReadView::DocumentName> names(batch_keys_.size() / 2);
  for (size_t i = 0; i < names.size(); ++i) names[i] = {batch_keys_[2 * i], batch_keys_[2 * i + 1]};
  batch_ = source_.view->GetDocuments(source_.copy, names);
  next_in_batch_ = 1;
  uses_batches_ = batch_ != nullptr && !batch_->has_waited;
  return batch_ != nullptr ? batch_->at(0) : "";
}

absl::StatusOr<std::string_view> Fetcher::Fetch(const PlaceView& place) {
  constexpr size_t kLargestInBatch = size_t{32} << 10;
  ++fetched_;
  if (const std::string_view known = uses_batches_ ? FromBatch(place) : ""; !known.empty()) return known;
  document_.clear();
  if (foresee_ && source_.view->WouldWaitFor(source_.copy, place.shard_key, place.id, &document_)) {
    uses_batches_ = false;
    TERRANE_RETURN_IF_ERROR(ReadAhead(place));
  }
  if (document_.empty()) {
    TERRANE_ASSIGN_OR_RETURN(auto found, source_.view->GetDocument(source_.copy, place.shard_key, place.id));
    document_ = std::move(found).value_or("");
  }
  if (document_.size() > kLargestInBatch) uses_batches_ = false;
  return document_;
}

bool Context::Matches(std::string_view document) {
  const Query& query = plans.query;
  if (document.empty()) return false;
  if (const document::FilterNode& root = query.filter.root();
      root.kind == document::FilterNode::Kind::kAnd && root.children.empty())
    return true;
  const document::PatternWatch watch;
  const auto matches_listed = [&] { return absl::StatusOr<bool>(plans.listed->Matches(document)); };
  const absl::StatusOr<bool> matches =
      plans.listed ? document::Metered(matches_listed) : query.filter.Selects(document, query.keeps_failures);
  if (matches.ok() && watch.status().ok()) return *matches;
  status = matches.ok() ? watch.status() : matches.status();
  return false;
}

std::string_view FirstParts(std::string_view key, std::span<const document::SortOrder::Part> parts, size_t count) {
  if (count >= parts.size()) return key;
  size_t size = 0;
  for (size_t i = 0; i < count; ++i) size += document::TrustedKeySize(key.substr(size), parts[i].descending);
  return key.substr(0, size);
}

std::string_view FirstStoredParts(std::string_view values, std::span<const document::SortOrder::Part> parts,
                                  size_t count) {
  if (count >= parts.size()) return values;
  size_t size = 0;
  for (size_t i = 0; i < count; ++i) size += document::StoredValueSize(values.substr(size), parts[i].descending);
  return values.substr(0, size);
}

std::optional<LongPart> FirstLongPart(std::string_view key, std::span<const document::SortOrder::Part> parts) {
  for (LongPart part; part.number < parts.size() && key.size() - part.offset > document::kWholeValueBytes;
       ++part.number) {
    const size_t size = document::StoredValueSize(key.substr(part.offset), parts[part.number].descending);
    if (size > document::kWholeValueBytes) return part;
    part.offset += size;
  }
  return std::nullopt;
}

document::SortOrder FirstParts(const document::SortOrder& order, size_t count) {
  return document::SortOrder({order.parts().begin(), order.parts().begin() + static_cast<ptrdiff_t>(count)});
}

std::optional<Place> RankedStart(const Context& context, const Plan& plan) {
  const std::optional<Place>& after = context.source.after;
  if (!after || !plan.sorts) return after;
  return Place{std::string(FirstParts(after->fields, context.plans.order.fields.parts(), 1))};
}

const KeyRange* RangeAtOrAfter(const std::vector<KeyRange>& ranges, std::string_view shard_key) {
  const auto found =
      std::ranges::partition_point(ranges, [&](const KeyRange& range) { return range.max && *range.max <= shard_key; });
  return found == ranges.end() ? nullptr : &*found;
}

std::vector<KeyRange> CommonKeys(const std::vector<KeyRange>& few, const std::vector<KeyRange>& many) {
  std::vector<KeyRange> common;
  common.reserve(few.size());
  for (const KeyRange& one : few) {
    const KeyRange* other = RangeAtOrAfter(many, one.min);
    for (; other != nullptr && other <= &many.back() && (!one.max || other->min < *one.max); ++other) {
      KeyRange both = one.Intersect(*other);
      if (both.Empty()) continue;
      if (!common.empty() && common.back().max == both.min) {
        common.back().max = std::move(both.max);
      } else {
        common.push_back(std::move(both));
      }
    }
  }
  return common;
}

void ExplainScan(const Stream& stream, v1::PlanStage* stage) {
  constexpr size_t kMostIntervals = 20;
  const Scan& scan = stream.scan;
  stage->set_backward(stream.backward);
  if (scan.index == nullptr && !scan.helps && stream.sorted_parts == 0) return stage->set_name("COLLSCAN");
  stage->set_name(scan.index != nullptr ? "IXSCAN" : "CLUSTERED_IXSCAN");
  const size_t shown = scan.parts.size() - (scan.index != nullptr && scan.index->key->has_added_id() ? 1 : 0);
  stage->set_key(document::SortOrder({std::from_range, std::span(scan.parts).first(shown)}).ToBson());
  if (scan.index != nullptr) {
    stage->set_index(scan.index->name);
    stage->set_arrays(scan.index->array_fields != 0);
  }
  for (size_t i = 0; i < shown; ++i) {
    v1::PlanStage::Bounds& bounds = *stage->add_bounds();
    bounds.set_field(EscapeBrokenUtf8(scan.parts[i].path));
    const Intervals& values = scan.bounds[i].values;
    if (i < stream.fixed_parts && i < scan.hashed_part.value_or(SIZE_MAX)) {
      const auto first = [&](size_t count) {
        return scan.index != nullptr ? FirstStoredParts(stream.prefix, scan.parts, count)
                                     : FirstParts(stream.prefix, scan.parts, count);
      };
      const std::string_view own = first(i + 1).substr(first(i).size());
      bounds.add_intervals(
          ToString({.min = scan.parts[i].descending ? Inverted(own) : std::string(own), .point = true}));
      continue;
    }
    for (size_t j = 0; j < std::min(values.size(), kMostIntervals); ++j) bounds.add_intervals(ToString(values[j]));
    if (values.size() > kMostIntervals) bounds.add_intervals(StrCat("and ", values.size() - kMostIntervals, " more"));
  }
}

}  // namespace terrane::search
