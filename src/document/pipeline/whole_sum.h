// Internal: a sum of ints and longs, as long as it fits into a long. It gives what a document::NumberSum gives, but is small
// and needs no allocation. That counts where there is one for each group.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "document/value.h"

namespace terrane::query {

struct WholeSum {
  // Both return nullopt for what needs a NumberSum.
  static std::optional<WholeSum> OfNumber(document::ValueView number) {
    const bool is_long = number.type() == document::Type::kInt64;
    if (!is_long && number.type() != document::Type::kInt32) return std::nullopt;
    return WholeSum{.sum = number.AsInt64(), .count = 1, .is_long = is_long};
  }
  static std::optional<WholeSum> OfState(document::ValueView state);

  // False: the sum would not fit, and nothing has changed.
  bool Add(const WholeSum& other) {
    int64_t total = 0;
    if (__builtin_add_overflow(sum, other.sum, &total)) return false;
    *this = {.sum = total, .count = count + other.count, .is_long = is_long || other.is_long};
    return true;
  }

  document::Value Total() const;
  document::Value Average() const;
  // Appends the object of NumberSum::State.
  void AppendState(std::string* out) const;

  int64_t sum = 0;
  int64_t count = 0;
  bool is_long = false;
};

}  // namespace terrane::query
