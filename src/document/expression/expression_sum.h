// Sums and averages as $add, $sum, $avg and groups compute them. Pure; not thread-safe.
//
// The result has the narrowest type that fits: int, then long, then double. A decimal makes it a decimal. Integers are
// added exactly, and doubles with a correction for what each addition has rounded off, so the order hardly matters.
#pragma once

#include <cstdint>
#include <optional>

#include "document/value.h"

namespace terrane::document {

class NumberSum {
 public:
  // `number` must be a number.
  void Add(ValueView number);
  // The same as adding what `other` has added.
  void Merge(const NumberSum& other);

  int64_t count() const { return count_; }
  // 0 as an int if nothing was added.
  Value Total() const;
  // A double or a decimal; null if nothing was added.
  Value Average() const;
  // The sum rounded to milliseconds, for dates. nullopt: it does not fit.
  std::optional<int64_t> Milliseconds() const;

  // The whole state as a document, so that one process can merge what another one has added. FromState returns nullopt
  // for anything else.
  Value State() const;
  static std::optional<NumberSum> FromState(ValueView state);

 private:
  void AddDouble(double value);
  // Integers and doubles together.
  double AsDouble() const;
  Decimal128 AsDecimal() const;

  __int128 whole_ = 0;
  // The sum of the doubles is sum_ + rest_. If it is infinite or NaN, plain_ has the value.
  double sum_ = 0;
  double rest_ = 0;
  double plain_ = 0;
  std::optional<Decimal128> decimal_;
  int64_t count_ = 0;
  Type type_ = Type::kInt32;  // the widest type so far
};

}  // namespace terrane::document
