// Reads the entries of an index that lie in the bounds, and jumps over the others.
#include <algorithm>

#include "common/base/strings.h"
#include "document/filter/filter_node.h"
#include "document/index/long_values.h"
#include "document/key_encoding.h"
#include "storage/planner/operators.h"

namespace terrane::search {
namespace {

class IndexScan final : public EntryReader {
 public:
  IndexScan(Context* context, const Stream& stream) : context_(*context), stream_(stream), scan_(stream.scan) {
    row_.fetcher = &context->fetcher;
  }

  Step Next() override {
    if (cursor_ != nullptr) {
      Move();
    } else if (!Open()) {
      return Step::kEnd;
    }
    return Look();
  }

  std::string_view values() const override { return cursor_->values(); }
  void SkipEqual(size_t bytes) override { Leave(values().substr(0, bytes)); }

  // A second scan runs ahead, so that this one keeps its place and its counts.
  void Foresee(size_t most, const Foreseen& add) override {
    constexpr size_t kStepsForARow = 4;
    if (cursor_ == nullptr || !cursor_->Valid()) return;
    Context uncounted(&context_.plans, &context_.source);
    IndexScan scout(&uncounted, stream_);
    if (!scout.Open()) return;
    scout.cursor_->SeekAfter(values(), cursor_->shard_key(), cursor_->id());
    Step step = scout.Look();
    for (size_t steps = kStepsForARow * most; steps > 0 && step != Step::kEnd && step != Step::kFailed; --steps) {
      if (step == Step::kRow) add(scout.row_.place);
      if (step == Step::kRow && --most == 0) return;
      step = scout.Next();
    }
  }

  void Explain(v1::PlanStage* stage) const override {
    ExplainScan(stream_, stage);
    stage->set_entries(entries_);
    stage->set_returned(returned_);
  }

 private:
  // The step for the entry at the cursor.
  Step Look() {
    if (!cursor_->Valid()) return context_.EndWith(std::exchange(cursor_, nullptr)->status());
    CountEntry();
    row_.document = {};
    is_untested_ = false;
    row_.place.shard_key = cursor_->shard_key();
    row_.place.id = cursor_->id();
    if (stream_.sorted_parts > 0) SetFields();
    if (checked_parts_ > 0 && !IsInBounds()) return Step::kPassed;
    // The copy can have other chunks, or parts that have moved away.
    const KeyRange* const range = RangeAtOrAfter(context_.source.ranges, row_.place.shard_key);
    if (range == nullptr || row_.place.shard_key < range->min) {
      if (!in_key_order()) return Step::kPassed;
      next_range_ = range;
      return range == nullptr ? Step::kEnd : Step::kBusy;
    }
    if (checks_ids_ && !Contains(context_.plans.documents->ids, row_.place.id)) return Step::kPassed;
    if (is_untested_ && !DocumentMatches()) return context_.status.ok() ? Step::kPassed : Step::kFailed;
    if (cover_ != nullptr && cover_->Build(values(), &covered_)) {
      row_.document = covered_;
      ++context_.covered;
    }
    ++returned_;
    return Step::kRow;
  }

  // Not by the fetcher, which may hold the document of another row.
  bool DocumentMatches() {
    const Source& source = context_.source;
    const auto document = source.view->GetDocument(source.copy, row_.place.shard_key, row_.place.id);
    ++context_.scanned;
    context_.status.Update(document.status());
    const std::optional<std::string> found = document.value_or(std::nullopt);
    return found && context_.Matches(*found);
  }

  bool in_key_order() const { return stream_.fixed_parts == scan_.parts.size() && !stream_.backward; }

  void CountEntry() {
    ++entries_;
    ++context_.entries;
  }

  // False: nothing can match.
  bool Open() {
    const Source& source = context_.source;
    if (source.ranges.empty() || std::ranges::any_of(scan_.stored, &Intervals::empty)) return false;
    checks_ids_ = context_.plans.documents->ids != AllValues();
    cover_ = context_.plans.CoverOf(scan_.index);
    const KeyRange hull = Hull().Intersect(scan_.index->span);
    if (hull.Empty()) return false;
    cursor_ = source.view->IndexEntries(source.copy, scan_.index->prefix, hull, stream_.backward);
    if (stream_.after == nullptr) return true;
    const Place& after = *stream_.after;
    const auto order = std::span(context_.plans.order.fields.parts()).subspan(stream_.first_field);
    std::string_view fields = FirstParts(after.fields, order, stream_.sorted_parts);
    // Any entry that begins like a long value may come after it.
    const std::optional<LongPart> long_part = FirstLongPart(fields, order);
    if (long_part) fields = fields.substr(0, long_part->offset + document::kWholeValueBytes);
    const std::string values = StrCat(stream_.prefix, stream_.backward ? Inverted(fields) : std::string(fields));
    if (stream_.has_order && !long_part) {
      cursor_->SeekAfter(values, after.shard_key, after.id);
    } else {
      cursor_->Seek(stream_.backward ? document::PrefixEnd(values).value_or("\xFF") : values, "");
    }
    return true;
  }

  // The range from the first entry in the bounds to the last. Notes which parts it leaves to be checked.
  KeyRange Hull() {
    std::string prefix(stream_.prefix);
    size_t open = stream_.fixed_parts;
    for (; open < scan_.parts.size() && scan_.stored[open].size() == 1 && scan_.stored[open][0].point; ++open)
      prefix += scan_.stored[open][0].min;
    for (size_t i = 0; i < scan_.parts.size(); ++i) {
      const bool is_decided = i < open || (i == open && scan_.stored[i].size() == 1);
      if (is_decided ? !scan_.bounds[i].tests.empty() : scan_.bounds[i].narrows()) checked_parts_ = i + 1;
    }
    if (open == scan_.parts.size()) return {prefix, document::PrefixEnd(prefix)};
    return {prefix + scan_.stored[open].front().min, prefix + scan_.stored[open].back().max};
  }

  void Move() {
    if (next_range_ != nullptr) return cursor_->Seek(stream_.prefix, std::exchange(next_range_, nullptr)->min);
    const std::string& served = context_.served_value;
    if (!served.empty() && stream_.first_field == 0 && row_.place.fields.starts_with(served))
      SkipEqual(stream_.prefix.size() + served.size());
    cursor_->Next();  // costs a tenth of a seek, and is often enough
    if (!std::exchange(has_target_, false) || !cursor_->Valid() || (values() < target_) == stream_.backward) return;
    CountEntry();
    GoToTarget();
  }

  // While the targets are near, steps are cheaper than a seek.
  void GoToTarget() {
    constexpr int kMostSteps = 16, kSeeksBetweenTries = 8;
    if (++jumps_ % kSeeksBetweenTries == 0) steps_ = kMostSteps;
    for (int left = steps_; left > 0; --left) {
      cursor_->Next();
      if (cursor_->Valid() && (values() < target_) != stream_.backward) continue;
      steps_ = kMostSteps;
      return;
    }
    steps_ /= 4;
    cursor_->Seek(target_, "");
  }

  void SetFields() {
    const std::string_view rest = values().substr(stream_.prefix.size());
    row_.place.fields =
        FirstStoredParts(rest, std::span(scan_.parts).subspan(stream_.fixed_parts), stream_.sorted_parts);
    if (!stream_.backward) return;
    fields_ = row_.place.fields;
    for (char& byte : fields_) byte = static_cast<char>(~byte);
    row_.place.fields = fields_;
  }

  // The next step goes to the first entry that does not begin with `prefix`.
  void Leave(std::string_view prefix) {
    target_ = stream_.backward ? std::string(prefix) : document::PrefixEnd(prefix).value_or("\xFF");
    has_target_ = true;
  }

  // If it is not, sets where the next one may be.
  bool IsInBounds() {
    const std::string_view all = values();
    for (size_t i = 0, offset = 0; i < checked_parts_; ++i) {
      const std::string_view rest = all.substr(offset);
      const Interval* const next = IntervalAtOrAfter(scan_.stored[i], rest, stream_.backward);
      if (next == nullptr) {
        ++context_.jumps;
        Leave(all.substr(0, offset));
        return false;
      }
      if (stream_.backward ? rest >= next->max : rest < next->min) {
        ++context_.jumps;
        target_.assign(all, 0, offset).append(stream_.backward ? next->max : next->min);
        has_target_ = true;
        return false;
      }
      const size_t size = next->point ? next->min.size() : document::StoredValueSize(rest, scan_.parts[i].descending);
      offset += size;
      if (scan_.bounds[i].tests.empty() || Passes(i, rest.substr(0, size))) continue;
      Leave(all.substr(0, offset));
      return false;
    }
    return true;
  }

  bool Passes(size_t part, std::string_view encoded) {
    if (encoded.size() > document::kWholeValueBytes) {
      is_untested_ = true;
      return true;
    }
    const std::string inverted = scan_.parts[part].descending ? Inverted(encoded) : "";
    if (!inverted.empty()) encoded = inverted;
    const std::optional<std::string_view> text = document::TextOfKey(encoded);
    const absl::StatusOr<document::Value> value = text ? document::Value::String(*text) : document::DecodeKey(&encoded);
    return value.ok() && std::ranges::all_of(scan_.bounds[part].tests, [&](const document::FilterNode* test) {
             return document::MatchesValue(*test, *value);
           });
  }

  Context& context_;
  const Stream stream_;
  const Scan& scan_;
  std::unique_ptr<storage::IndexCursor> cursor_;
  size_t checked_parts_ = 0;
  bool checks_ids_ = false;
  bool is_untested_ = false;  // the entry has a shortened value, so its document must decide
  const Cover* cover_ = nullptr;
  std::string covered_;
  // Where the next step seeks to: values, or a range of shard keys.
  std::string target_;
  bool has_target_ = false;
  int64_t jumps_ = 0;
  int steps_ = 0;  // that the next jump tries
  const KeyRange* next_range_ = nullptr;
  std::string fields_;
  int64_t entries_ = 0;
  int64_t returned_ = 0;
};

}  // namespace

std::unique_ptr<EntryReader> ReadEntries(Context* context, const Stream& stream) {
  return std::make_unique<IndexScan>(context, stream);
}

}  // namespace terrane::search
