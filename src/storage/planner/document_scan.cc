// Reads documents by their shard keys and ids.
#include <algorithm>

#include "common/base/strings.h"
#include "document/key_encoding.h"
#include "storage/planner/operators.h"

namespace terrane::search {
namespace {

// Gives the keys that the filter names, whether they have documents or not.
class NamedDocuments final : public Operator {
 public:
  NamedDocuments(Context* context, const Stream& stream, std::span<const std::pair<std::string, std::string>> named)
      : context_(*context), stream_(stream), rest_(named) {
    row_.fetcher = &context->fetcher;
    if (stream.after != nullptr) PassUpTo(stream.after->shard_key, stream.after->id);
  }

  Step Next() override {
    while (!rest_.empty()) {
      const auto& [shard_key, id] = rest_.front();
      const KeyRange* const range = RangeAtOrAfter(context_.source.ranges, shard_key);
      if (range == nullptr) break;
      if (shard_key < range->min) {
        PassUpTo(range->min, "");
        continue;
      }
      row_.place = {"", shard_key, id};
      rest_ = rest_.subspan(1);
      ++returned_;
      return Step::kRow;
    }
    return Step::kEnd;
  }

  void Foresee(size_t most, const Foreseen& add) override {
    for (const auto& [shard_key, id] : rest_.first(std::min(most, rest_.size()))) add({"", shard_key, id});
  }

  void Explain(v1::PlanStage* stage) const override {
    ExplainScan(stream_, stage);
    stage->set_returned(returned_);
  }

 private:
  void PassUpTo(const std::string& shard_key, const std::string& id) {
    rest_ = {std::ranges::upper_bound(rest_, std::pair(shard_key, id)), rest_.end()};
  }

  Context& context_;
  const Stream stream_;
  std::span<const std::pair<std::string, std::string>> rest_;
  int64_t returned_ = 0;
};

class DocumentScan final : public EntryReader {
 public:
  DocumentScan(Context* context, const Stream& stream)
      : context_(*context), stream_(stream), scan_(stream.scan), checks_ids_(scan_.ids != AllValues()) {}

  Step Next() override {
    if (!std::exchange(has_begun_, true)) Begin();
    if (cursor_ != nullptr) {
      Move();
    } else if (ranges_.empty()) {
      return Step::kEnd;
    } else {
      OpenRange();
    }
    if (!cursor_->Valid()) {
      const absl::Status status = std::exchange(cursor_, nullptr)->status();
      return status.ok() && !ranges_.empty() ? Step::kBusy : context_.EndWith(status);
    }
    ++context_.scanned;
    row_.document = cursor_->document();
    if (stream_.sorted_parts > 0) fields_ = SortedFields();
    row_.place = {fields_, cursor_->shard_key(), cursor_->id()};
    if (after_ != nullptr && Compare(row_.place, after_->view(), context_.plans.order.descending_keys) <= 0)
      return Step::kBusy;
    after_ = nullptr;
    ++documents_;
    return !checks_ids_ || HasWantedId() ? Step::kRow : Step::kPassed;
  }

  std::string_view values() const override { return row_.place.shard_key; }
  void SkipEqual(size_t bytes) override { next_key_ = document::PrefixEnd(values().substr(0, bytes)).value_or(""); }

  void Explain(v1::PlanStage* stage) const override {
    ExplainScan(stream_, stage);
    stage->set_documents(documents_);
    stage->set_returned(documents_);
  }

 private:
  static constexpr int kStepsOfSeek = 8;

  std::string SortedFields() const {
    if (scan_.parts[0].path != document::kInsertionField) return order_.KeyOf(row_.document);
    std::string key = StrCat(cursor_->shard_key(), stream_.sorted_parts > 1 ? cursor_->id() : "");
    return stream_.backward ? Inverted(key) : key;
  }

  void Begin() {
    order_ = FirstParts(context_.plans.order.fields, stream_.sorted_parts);
    KeyRange rest{std::string(stream_.prefix), document::PrefixEnd(stream_.prefix)};
    if (stream_.after != nullptr) {
      SetStart(*stream_.after);
      rest = rest.Intersect(stream_.backward ? KeyRange{"", document::PrefixEnd(start_key_)} : KeyRange{start_key_});
      if (stream_.has_order) after_ = stream_.after;
    }
    ranges_ = CommonKeys(CommonKeys({rest}, context_.source.ranges), scan_.keys);
    if (!stream_.backward) std::ranges::reverse(ranges_);
  }

  // In a sort, the place may be that of another stream. So only its fields say where this one continues.
  void SetStart(const Place& after) {
    if (stream_.sorted_parts == 0) {
      start_key_ = after.shard_key;
      start_id_ = after.id;
      return;
    }
    const std::string_view fields = FirstParts(after.fields, context_.plans.order.fields.parts(), stream_.sorted_parts);
    const std::string plain = stream_.backward ? Inverted(fields) : std::string(fields);
    const size_t of_key = FirstParts(fields, order_.parts(), scan_.key_parts - stream_.fixed_parts).size();
    start_key_ = StrCat(stream_.prefix, plain.substr(0, of_key));
    start_id_ = plain.substr(of_key);
  }

  void OpenRange() {
    const Source& source = context_.source;
    const KeyRange& range = ranges_.back();
    cursor_ = stream_.backward ? source.view->DocumentsBackward(source.copy, range)
                               : source.view->DocumentsForQuery(source.copy, range);
    if (!start_id_.empty() && range.Contains(start_key_)) cursor_->Seek(start_key_, start_id_);
    ranges_.pop_back();
    ++context_.entries;
  }

  // The documents of a shard key are in the order of their ids.
  bool HasWantedId() {
    const std::string_view id = row_.place.id;
    const Interval* const next = IntervalAtOrAfter(scan_.ids, id, stream_.backward);
    if (next != nullptr && next->min <= id && id < next->max) return true;
    if (next != awaited_ || missed_key_ != row_.place.shard_key) misses_ = 0;
    awaited_ = next;
    missed_key_ = row_.place.shard_key;
    seeks_ = ++misses_ == kStepsOfSeek;
    return false;
  }

  void Move() {
    if (!next_key_.empty()) return cursor_->Seek(std::exchange(next_key_, ""), "");
    cursor_->Next();
    if (!std::exchange(seeks_, false) || !cursor_->Valid() || cursor_->shard_key() != missed_key_) return;
    if (!stream_.backward) return cursor_->Seek(missed_key_, awaited_ != nullptr ? awaited_->min : "\xFF");
    // A backward seek takes a whole id. It must not return to one that only begins with the bound.
    const std::string bound = awaited_ != nullptr ? awaited_->max : "\x01";
    if (cursor_->id() > bound && !cursor_->id().starts_with(bound)) cursor_->Seek(missed_key_, bound);
  }

  Context& context_;
  const Stream stream_;
  const Scan& scan_;
  const bool checks_ids_;
  bool has_begun_ = false;
  document::SortOrder order_;
  std::vector<KeyRange> ranges_;  // that are left, the next one last
  std::string start_key_;
  std::string start_id_;
  const Place* after_ = nullptr;  // null: it is passed
  std::unique_ptr<storage::DocumentCursor> cursor_;
  std::string fields_;
  std::string next_key_;  // not empty: the next step seeks to it
  // So many documents of this shard key came before this interval of ids.
  int misses_ = 0;
  std::string missed_key_;
  const Interval* awaited_ = nullptr;
  bool seeks_ = false;
  int64_t documents_ = 0;
};

}  // namespace

std::unique_ptr<EntryReader> ReadRange(Context* context, const Stream& stream) {
  return stream.scan.index != nullptr ? ReadEntries(context, stream) : std::make_unique<DocumentScan>(context, stream);
}

std::unique_ptr<Operator> Read(Context* context, const Stream& stream) {
  const auto& named = stream.scan.named;
  if (named && stream.sorted_parts == 0) return std::make_unique<NamedDocuments>(context, stream, *named);
  if (stream.scan.index != nullptr && stream.sorted_parts > 0) return ReadEntriesInOrder(context, stream);
  return ReadRange(context, stream);
}

}  // namespace terrane::search
