// Draws documents, filters, updates, projections, sort orders and pipelines that look like those of users: operators
// where operators belong, and few names, so that conditions meet fields. Some operands are wrong on purpose. Then
// Damage() breaks some of them.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/random.h"
#include "document/builder.h"
#include "document/random_expressions.h"
#include "document/value.h"

namespace terrane::fuzz {

class RandomRequests {
 public:
  explicit RandomRequests(uint64_t seed) : random_(seed), expressions_(random_.Next()) {}

  // A value of any type of BSON, nested at most `depth` levels.
  document::Value Any(int depth = 2);
  // A document that can be stored: with an `_id`, and without doubled names at the top level.
  std::string Document();
  std::string Filter(int depth = 2);
  // As a request carries it (document/update/update_request.h): operators, a replacement or stages.
  std::string Update();
  std::string Projection();
  std::string SortOrder();
  // An array of stages.
  std::string Pipeline();

  // Returns the BSON as it is (half of the time), with changed values and names, or with changed bytes. `array`: it is
  // an array.
  std::string Damage(std::string bson, bool array = false);

  Random& random() { return random_; }

 private:
  std::string_view Name();
  std::string Path();
  int32_t Small() { return static_cast<int32_t>(random_.Between(-3, 5)); }
  document::Value Expression() { return expressions_.Spec(static_cast<int>(random_.Below(4))); }
  template <typename Draw>
  document::Value List(uint64_t most, Draw draw);

  document::Value Conditions(int depth);
  void AddCondition(int depth, document::Builder* out);
  std::string UpdatePath();
  void AddChange(std::string_view op, document::Builder* out);
  document::Value PushOptions();
  document::Value Stage();
  document::Value Group();
  std::string ChangeFields(std::string_view bson, bool array, int depth);
  std::string ChangeBytes(std::string bson);

  Random random_;
  document::RandomExpressions expressions_;
};

}  // namespace terrane::fuzz
