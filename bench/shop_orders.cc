#include "shop_orders.h"

#include <algorithm>

#include "common/base/random.h"
#include "document/builder.h"

namespace terrane::bench {
namespace {

constexpr uint64_t kShopWords = 5000;
constexpr int64_t kFirstOrderMs = 1'735'689'600'000;  // 2025-01-01

const std::string& ShopWord(uint64_t number) {
  static const std::vector<std::string> all_words = [] {
    Random random(1);
    std::vector<std::string> words(kShopWords);
    for (std::string& word : words) {
      word.resize(3 + random.Below(7));
      for (char& letter : word) letter = static_cast<char>('a' + random.Below(26));
    }
    return words;
  }();
  return all_words[number];
}

const char* OrderStatus(int32_t percent) {
  if (percent < 70) return "done";
  if (percent < 90) return "sent";
  return percent < 99 ? "paid" : "new";
}

}  // namespace

std::string ShopOrder(int64_t number, int64_t count) {
  Random random(static_cast<uint64_t>(number));
  const auto below = [&](uint64_t limit) { return static_cast<int32_t>(random.Below(limit)); };
  const auto word = [&]() -> const std::string& { return ShopWord(random.Below(kShopWords)); };
  document::ArrayBuilder items;
  for (int32_t left = 1 + below(4); left > 0; --left)
    items.Add(document::Builder().Append("sku", below(20'000)).Append("qty", 1 + below(5)).Append("name", word()));
  std::string note = word();
  for (int i = 1; i < 25; ++i) note.append(" ").append(word());
  return document::Builder()
      .Append("_id", static_cast<int32_t>(number))
      .Append("customer", static_cast<int32_t>(number * 7919 % std::max<int64_t>(count / 10, 1)))
      .Append("created", document::Value::Date(kFirstOrderMs + number * 60'000))
      .Append("status", OrderStatus(below(100)))
      .Append("total", below(100'000))
      .Append("views", 0)
      .Append("items", items)
      .Append("address", document::Builder().Append("city", ShopWord(random.Below(300))).Append("zip", below(99'999)))
      .Append("note", note)
      .Finish();
}

std::vector<std::string> ShopIndexKeys() {
  return {R"({"customer": 1, "created": -1})", R"({"status": 1, "created": -1})", R"({"total": 1})",
          R"({"items.sku": 1})"};
}

}  // namespace terrane::bench
