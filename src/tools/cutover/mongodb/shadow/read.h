// A read that an application has sent to MongoDB, and the comparison of two answers to it. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "document/builder.h"

namespace terrane::cutover::mongodb {

struct ShadowRead {
  std::string database, collection;
  std::string command;  // BSON, without what belongs to a session

  // nullopt: it is no find, aggregate, count or distinct, or it writes, waits, or asks about the server.
  static std::optional<ShadowRead> Of(std::string_view database, std::string_view command);

  // Equal for reads that differ only in their values, of which it shows none.
  std::string Shape() const;
  document::Builder Fields() const;
  // The same read with ties broken by `_id`, so that it has only one right answer.
  ShadowRead WithTotalOrder() const;

  // Doubles may differ in their last digits, and what the read does not sort may differ in its order.
  bool AreSame(const std::vector<std::string>& a, const std::vector<std::string>& b) const;
  // REQUIRES: !AreSame
  std::string DescribeDifference(const std::vector<std::string>& of_mongodb,
                                 const std::vector<std::string>& of_terrane) const;
};

}  // namespace terrane::cutover::mongodb
