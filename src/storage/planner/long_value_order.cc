// Gives entries with shortened values their order. Those that begin alike lie side by side as a *run*, and within it by their
// hashes. One document for each hash tells the whole value. The entries of each value are then a stream of their own.
#include <iterator>
#include <map>
#include <utility>

#include "common/base/strings.h"
#include "document/index/long_values.h"
#include "document/key_encoding.h"
#include "storage/planner/operators.h"

namespace terrane::search {
namespace {

class LongValueRun final : public Operator {
 public:
  // `values` are those of an entry in the run. `part` counts from the end of the stream's prefix.
  LongValueRun(Context* context, const Stream& stream, std::string_view values, LongPart part)
      : context_(*context),
        stream_(stream),
        part_(stream.fixed_parts + part.number),
        offset_(stream.prefix.size() + part.offset),
        beginning_(values.substr(0, offset_ + document::kWholeValueBytes)) {
    if (stream.after == nullptr) return;
    const auto order = std::span(context->plans.order.fields.parts()).subspan(stream.first_field);
    given_ = FirstParts(stream.after->fields, order, part.number + 1);
    after_ = Place{stream.after->fields.substr(given_.size()), stream.after->shard_key, stream.after->id};
  }

  // All values of its entries begin with so many equal bytes.
  size_t common_bytes() const { return beginning_.size(); }

  Step Next() override {
    if (entries_ != nullptr) return NextOfValue();
    if (!is_listed_) return List();
    if (values_.empty()) {
      is_listed_ = !std::exchange(has_left_out_, false);
      return is_listed_ ? Step::kEnd : Step::kBusy;
    }
    OpenValue();
    return Step::kBusy;
  }

  void Foresee(size_t most, const Foreseen& add) override {
    if (entries_ != nullptr) entries_->Foresee(most, add);
  }
  void Explain(v1::PlanStage* stage) const override { ExplainScan(stream_, stage); }

 private:
  bool IsInBounds(std::string_view values) const {
    const Scan& scan = stream_.scan;
    for (size_t i = stream_.fixed_parts; i <= part_; ++i) {
      if (!Contains(scan.stored[i], values.substr(FirstStoredParts(values, scan.parts, i).size()))) return false;
    }
    return true;
  }

  // Looks at the next value of the run.
  Step List() {
    const Source& source = context_.source;
    if (cursor_ == nullptr)
      cursor_ = source.view->IndexEntries(source.copy, stream_.scan.index->prefix,
                                          {beginning_, document::PrefixEnd(beginning_)});
    if (!cursor_->Valid()) {
      is_listed_ = true;
      const absl::Status status = std::exchange(cursor_, nullptr)->status();
      return status.ok() ? Step::kBusy : context_.Fail(status);
    }
    ++context_.entries;
    std::string stored(cursor_->values().substr(0, offset_ + document::kShortenedValueBytes));
    const std::string end = document::PrefixEnd(stored).value_or("\xFF");
    if (IsInBounds(stored)) {
      const auto document = source.view->GetDocument(source.copy, cursor_->shard_key(), cursor_->id());
      if (!document.ok()) return context_.Fail(document.status());
      ++context_.scanned;
      if (!Add(document->value_or(""), std::move(stored))) {  // the index is damaged
        cursor_->Next();
        return Step::kBusy;
      }
    }
    cursor_->Seek(end, "");
    return Step::kBusy;
  }

  // If memory is short, the greatest values wait for another pass.
  bool Add(std::string_view document, std::string stored) {
    const bool is_inverted = stream_.scan.parts[part_].descending;
    const std::string_view shortened = std::string_view(stored).substr(offset_);
    const std::string whole =
        document.empty()
            ? ""
            : stream_.scan.index->key->WholeValue(document, is_inverted ? Inverted(shortened) : std::string(shortened));
    if (whole.empty()) return false;
    std::string fields = StrCat(std::string_view(stored).substr(0, offset_).substr(stream_.prefix.size()),
                                is_inverted ? Inverted(whole) : whole);
    if (stream_.backward) fields = Inverted(fields);
    if (fields < given_ || (fields == given_ && !after_)) return true;
    if (has_left_out_ && fields > values_.rbegin()->first) return true;
    bytes_ += std::ssize(fields) + std::ssize(stored);
    values_.emplace(std::move(fields), std::move(stored));
    while (values_.size() > 1 && bytes_ > context_.plans.query.sort_bytes) {
      Take(std::prev(values_.end()));
      has_left_out_ = true;
    }
    return true;
  }

  using Values = std::map<std::string, std::string>;
  Values::node_type Take(Values::iterator value) {
    bytes_ -= std::ssize(value->first) + std::ssize(value->second);
    return values_.extract(value);
  }

  void OpenValue() {
    Values::node_type value = Take(values_.begin());
    start_ = std::exchange(after_, std::nullopt);
    if (value.key() != given_) start_.reset();
    given_ = std::move(value.key());
    stored_ = std::move(value.mapped());
    const size_t taken = part_ + 1 - stream_.fixed_parts;
    const Stream rest{.scan = stream_.scan,
                      .prefix = stored_,
                      .fixed_parts = part_ + 1,
                      .sorted_parts = stream_.sorted_parts - taken,
                      .backward = stream_.backward,
                      .after = start_ ? &*start_ : nullptr,
                      .has_order = stream_.has_order,
                      .first_field = stream_.first_field + taken};
    entries_ = Read(&context_, rest);
  }

  Step NextOfValue() {
    const std::string& served = context_.served_value;
    const bool is_served = !served.empty() && stream_.first_field == 0 && given_.starts_with(served);
    const Step step = is_served ? Step::kEnd : entries_->Next();
    if (step == Step::kEnd) {
      entries_.reset();
      return Step::kBusy;
    }
    if (step != Step::kRow && step != Step::kPassed) return step;
    row_ = entries_->row();
    fields_.assign(given_).append(row_.place.fields);
    row_.place.fields = fields_;
    return step;
  }

  Context& context_;
  const Stream stream_;
  const size_t part_;
  const size_t offset_;  // of that part in the values of an entry
  const std::string beginning_;
  std::unique_ptr<storage::IndexCursor> cursor_;
  // The fields of the order up to the whole value, and the same parts of the entries.
  Values values_;
  int64_t bytes_ = 0;
  bool is_listed_ = false;
  bool has_left_out_ = false;
  std::string given_;           // such fields: all less ones are done
  std::optional<Place> after_;  // set: those are done only up to here
  // Of the value that is being read.
  std::string stored_;
  std::optional<Place> start_;
  std::unique_ptr<Operator> entries_;
  std::string fields_;
};

class EntriesInOrder final : public Operator {
 public:
  EntriesInOrder(Context* context, const Stream& stream)
      : context_(*context), stream_(stream), entries_(ReadEntries(context, stream)) {}

  Step Next() override {
    Operator& from = run_ != nullptr ? *run_ : static_cast<Operator&>(*entries_);
    const Step step = from.Next();
    if (run_ != nullptr && step == Step::kEnd) {
      entries_->SkipEqual(std::exchange(run_, nullptr)->common_bytes());
      return Step::kBusy;
    }
    if (step != Step::kRow && step != Step::kPassed) return step;
    shown_ = run_ != nullptr ? &(row_ = from.row()) : &from.row();
    if (run_ != nullptr || row().place.fields.size() <= document::kWholeValueBytes) return step;
    const auto sorted = std::span(stream_.scan.parts).subspan(stream_.fixed_parts, stream_.sorted_parts);
    const std::optional<LongPart> part = FirstLongPart(entries_->values().substr(stream_.prefix.size()), sorted);
    if (!part) return step;
    run_ = std::make_unique<LongValueRun>(&context_, stream_, entries_->values(), *part);
    return Step::kBusy;
  }

  void Foresee(size_t most, const Foreseen& add) override {
    run_ != nullptr ? run_->Foresee(most, add) : entries_->Foresee(most, add);
  }
  void Explain(v1::PlanStage* stage) const override { entries_->Explain(stage); }

 private:
  Context& context_;
  const Stream stream_;
  const std::unique_ptr<EntryReader> entries_;
  std::unique_ptr<LongValueRun> run_;
};

}  // namespace

std::unique_ptr<Operator> ReadEntriesInOrder(Context* context, const Stream& stream) {
  return std::make_unique<EntriesInOrder>(context, stream);
}

}  // namespace terrane::search
