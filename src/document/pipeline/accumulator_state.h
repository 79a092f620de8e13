// Internal: what an accumulator has gathered for one group.
//
// States are small, because there is one for each group and accumulator. What only some accumulators need lies behind a
// pointer. All functions must get the same accumulator and collation.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "document/collation.h"
#include "document/expression/expression_sum.h"
#include "document/pipeline/accumulator.h"
#include "document/pipeline/covariance.h"
#include "document/pipeline/gathered.h"
#include "document/pipeline/whole_sum.h"
#include "document/value.h"

namespace terrane::query {

// For an accumulator that Ranks: the values with the least keys are kept. nullopt: this one does not count.
std::optional<std::string> RankingKey(const Accumulator& accumulator, std::optional<document::ValueView> value,
                                      std::string_view document, document::Collation collation);
// `entries` are those that are kept, the least key first.
document::Value RankingResult(const Accumulator& accumulator, std::vector<const GatheredRanking::Entry*> entries);
// For an accumulator that JoinsArrays. kInvalidArgument: the value is no array.
absl::Status CheckJoinedArray(const Accumulator& accumulator, document::ValueView value);

class AccumulatorState {
 public:
  // `n` is the value of accumulator.n; 1 if it has none.
  AccumulatorState(const Accumulator& accumulator, int64_t n);

  // `value` is what accumulator.input gives for the document, and nullopt if that is missing. Only $top and its like
  // read `document`. `bytes` counts the memory that this state holds beyond empty_bytes(). kInvalidArgument names field
  // and accumulator: the value has a wrong type.
  absl::Status Add(const Accumulator& accumulator, const std::optional<document::ValueView>& value,
                   std::string_view document, document::Collation collation, int64_t* bytes);

  // The memory of a new state, with its own size.
  int64_t empty_bytes() const;

  document::Value Result(const Accumulator& accumulator) const;

  // What Merge of another state needs to get the same result as from all documents. It is sent between processes:
  //   $sum, $avg, $count           NumberSum::State
  //   $stdDevPop, $stdDevSamp      {c: count, m: mean, s: sum of the squared distances to it}
  //   $min, $max, $first, $last    {v: value}, or {} if there is none
  //   $push, $firstN, $lastN, $addToSet, $concatArrays, $setUnion    [values]
  //   the covariances              GatheredCovariance::State
  //   $median, $percentile         [numbers]
  //   $mergeObjects                the object
  //   all others                   [{k: key, v: value}, ..], the least key first
  // Returns its type.
  document::Type AppendPartial(std::string* out) const;
  document::Value Partial() const;
  // Partial results must come in the order of their documents. kDataLoss: it is none of this accumulator.
  absl::Status Merge(const Accumulator& accumulator, document::ValueView partial, document::Collation collation,
                     int64_t* bytes);

 private:
  void AddToSum(document::ValueView number, int64_t* bytes);
  // Replaces a WholeSum.
  document::NumberSum& WideSum(int64_t* bytes);
  bool MergeSum(document::ValueView partial, int64_t* bytes);
  document::Value SumResult(bool is_average) const;
  absl::Status AddElements(const Accumulator& accumulator, document::ValueView array, document::Collation collation,
                           int64_t* bytes);
  template <typename T>
  T& As() {
    return std::get<T>(state_);
  }
  template <typename T>
  T& Apart() const {
    return *std::get<std::unique_ptr<T>>(state_);
  }

  std::variant<WholeSum, std::unique_ptr<document::NumberSum>, GatheredDeviation, GatheredValue,
               std::unique_ptr<GatheredList>, std::unique_ptr<GatheredSet>, std::unique_ptr<GatheredObject>,
               std::unique_ptr<GatheredRanking>, std::unique_ptr<GatheredCovariance>>
      state_;
};

}  // namespace terrane::query
