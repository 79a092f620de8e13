#include "document/pipeline/window_values.h"

#include <algorithm>
#include <cmath>
#include <deque>
#include <iterator>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/expression/expression_decimal.h"
#include "document/pipeline/accumulator_state.h"

namespace terrane::query {
namespace {

using document::ArrayBuilder;
using document::Type;
using document::Value;
using document::ValueView;
using Operator = Accumulator::Operator;

// Has the values in the order of their arrival. Each kind adds its own order of them.
class QueuedValues : public WindowValues {
 public:
  QueuedValues(const Accumulator& accumulator, int64_t n, RunState* state)
      : accumulator_(accumulator), n_(static_cast<size_t>(n)), collation_(state->collation()), held_(state) {}

  absl::Status Add(size_t row, std::optional<ValueView> value, std::string_view document) final {
    if (!accumulator_.JoinsArrays() || !value) {
      Take(row, value, document);
      return absl::OkStatus();
    }
    TERRANE_RETURN_IF_ERROR(CheckJoinedArray(accumulator_, *value));
    for (const document::Field& element : document::Fields(value->AsDocument())) Take(row, element.value, document);
    return absl::OkStatus();
  }

  void DropBefore(size_t row) final {
    for (; !items_.empty() && items_.front().row < row; items_.pop_front()) {
      Leave(items_.front());
      held_.Add(-BytesOf(items_.front()));
    }
  }

 protected:
  struct Item : GatheredRanking::Entry {
    size_t row = 0;
    const Item* next_equal = nullptr;  // only for sets
  };

  // Calls Push unless the value does not count.
  virtual void Take(size_t row, std::optional<ValueView> value, std::string_view document) = 0;
  // For the oldest item.
  virtual void Leave(const Item& item) = 0;

  // The item stays where it is until it leaves.
  Item& Push(size_t row, ValueView value, std::string key = {}) {
    items_.push_back({{.key = std::move(key), .place = next_place_++, .value = Value(value)}, row});
    held_.Add(BytesOf(items_.back()));
    return items_.back();
  }
  const std::deque<Item>& items() const { return items_; }

  const Accumulator& accumulator_;
  const size_t n_;
  const document::Collation collation_;

 private:
  static int64_t BytesOf(const Item& item) {
    constexpr size_t kBytesInOrder = 48;
    return static_cast<int64_t>(sizeof(item) + kBytesInOrder + item.key.size() + item.value.view().bytes().size());
  }

  std::deque<Item> items_;
  int64_t next_place_ = 0;
  HeldMemory held_;
};

// $push, $concatArrays, $firstN, $lastN.
class ListedValues final : public QueuedValues {
 public:
  using QueuedValues::QueuedValues;

  Value Result() override {
    const auto count = static_cast<ptrdiff_t>(accumulator_.n ? std::min(n_, items().size()) : items().size());
    const auto first = accumulator_.op == Operator::kLastN ? items().end() - count : items().begin();
    ArrayBuilder array;
    std::for_each_n(first, count, [&array](const Item& item) { array.Add(item.value); });
    return {Type::kArray, array.Finish()};
  }

 private:
  void Take(size_t row, std::optional<ValueView> value, std::string_view /*document*/) override {
    if (value || accumulator_.n) Push(row, value.value_or(ValueView()));
  }
  void Leave(const Item& /*item*/) override {}
};

// $addToSet, $setUnion.
class DifferentValues final : public QueuedValues {
 public:
  using QueuedValues::QueuedValues;

  Value Result() override {
    ArrayBuilder array;
    for (const auto& [place, item] : firsts_) array.Add(item->value);
    return {Type::kArray, array.Finish()};
  }

 private:
  void Take(size_t row, std::optional<ValueView> value, std::string_view /*document*/) override {
    if (!value) return;
    Item& item = Push(row, *value, collation_.EncodeKey(*value));
    if (Item* const before = std::exchange(lasts_[item.key], &item)) {
      before->next_equal = &item;
    } else {
      firsts_.emplace(item.place, &item);
    }
  }

  void Leave(const Item& item) override {
    firsts_.erase(item.place);
    if (item.next_equal != nullptr) {
      firsts_.emplace(item.next_equal->place, item.next_equal);
    } else {
      lasts_.erase(item.key);
    }
  }

  // Of equal values.
  std::map<int64_t, const Item*> firsts_;
  absl::flat_hash_map<std::string, Item*> lasts_;
};

// $minN, $maxN, $topN, $bottomN.
class RankedValues final : public QueuedValues {
 public:
  using QueuedValues::QueuedValues;

  Value Result() override {
    std::vector<const Entry*> least(std::min(n_, ranked_.size()));
    std::copy_n(ranked_.begin(), least.size(), least.begin());
    return RankingResult(accumulator_, std::move(least));
  }

 private:
  using Entry = GatheredRanking::Entry;
  struct ByKey {
    bool operator()(const Entry* a, const Entry* b) const { return *a < *b; }
  };

  void Take(size_t row, std::optional<ValueView> value, std::string_view document) override {
    if (std::optional<std::string> key = RankingKey(accumulator_, value, document, collation_))
      ranked_.insert(&Push(row, value.value_or(ValueView()), *std::move(key)));
  }
  void Leave(const Item& item) override { ranked_.erase(&item); }

  std::set<const Entry*, ByKey> ranked_;
};

// $median, $percentile. For each fraction a mark stays near its result.
class SortedNumbers final : public WindowValues {
 public:
  SortedNumbers(const Accumulator& accumulator, RunState* state)
      : accumulator_(accumulator), marks_(accumulator.fractions.size(), {.at = sorted_.end()}), held_(state) {}

  absl::Status Add(size_t row, std::optional<ValueView> value, std::string_view /*document*/) override {
    if (!value || !value->IsNumber()) return absl::OkStatus();
    const Number number(document::expression::ToDouble(*value), row);
    if (std::isnan(number.first)) return absl::OkStatus();
    queue_.push_back(sorted_.insert(number).first);
    held_.Add(kBytesOfNumber);
    for (Mark& mark : marks_) mark.below += IsBelow(number, mark) ? 1 : 0;
    return absl::OkStatus();
  }

  void DropBefore(size_t row) override {
    for (; !queue_.empty() && queue_.front()->second < row; queue_.pop_front()) {
      for (Mark& mark : marks_) {
        mark.below -= IsBelow(*queue_.front(), mark) ? 1 : 0;
        if (mark.at == queue_.front()) ++mark.at;
      }
      sorted_.erase(queue_.front());
      held_.Add(-kBytesOfNumber);
    }
  }

  Value Result() override {
    if (accumulator_.op == Operator::kMedian) return ResultOf(0);
    ArrayBuilder array;
    for (size_t i = 0; i < marks_.size(); ++i) array.Add(ResultOf(i));
    return {Type::kArray, array.Finish()};
  }

 private:
  static constexpr int64_t kBytesOfNumber = 56;
  using Number = std::pair<double, size_t>;  // with its row
  struct Mark {
    std::set<Number>::const_iterator at;
    int64_t below = 0;
  };

  bool IsBelow(const Number& number, const Mark& mark) const { return mark.at == sorted_.end() || number < *mark.at; }

  Value ResultOf(size_t fraction) {
    if (sorted_.empty()) return {};
    const double rank = std::ceil(accumulator_.fractions[fraction] * static_cast<double>(sorted_.size()));
    const int64_t below = std::max<int64_t>(static_cast<int64_t>(rank), 1) - 1;
    Mark& mark = marks_[fraction];
    std::advance(mark.at, below - std::exchange(mark.below, below));
    return Value::Double(mark.at->first);
  }

  const Accumulator& accumulator_;
  std::set<Number> sorted_;
  std::deque<std::set<Number>::const_iterator> queue_;
  std::vector<Mark> marks_;
  HeldMemory held_;
};

}  // namespace

std::unique_ptr<WindowValues> WindowValues::For(const Accumulator& accumulator, int64_t n, bool slides,
                                                RunState* state) {
  if (!accumulator.fractions.empty()) return std::make_unique<SortedNumbers>(accumulator, state);
  if (!slides) return nullptr;
  const Operator op = accumulator.op;
  if (op == Operator::kAddToSet || op == Operator::kSetUnion)
    return std::make_unique<DifferentValues>(accumulator, n, state);
  if (accumulator.n && accumulator.Ranks()) return std::make_unique<RankedValues>(accumulator, n, state);
  if (accumulator.n || op == Operator::kPush || op == Operator::kConcatArrays)
    return std::make_unique<ListedValues>(accumulator, n, state);
  return nullptr;
}

}  // namespace terrane::query
