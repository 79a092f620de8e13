#include "shard/state/rivals.h"

#include <algorithm>
#include <utility>

#include "common/base/strings.h"
#include "document/builder.h"
#include "document/key_encoding.h"
#include "shard/state/rekeyed_page.h"

namespace terrane::shard {

std::vector<SlotWrite> WritesToSlots(std::span<const SlotContent> row, SlotContent arrived) {
  const auto own =
      arrived.old_key.empty() ? row.begin() : std::ranges::find(row, arrived.old_key, &SlotContent::old_key);
  const auto slot = static_cast<size_t>(own - row.begin());
  std::vector<SlotWrite> writes;
  if (!arrived.document.empty()) {
    writes.push_back({slot, std::move(arrived)});
  } else if (own != row.end()) {
    writes.push_back({row.size() - 1, {}});
    if (slot != row.size() - 1) writes.push_back({slot, row.back()});
  }
  return writes;
}

std::string IdOfSlot(std::string_view id, size_t slot) {
  if (slot == 0) return std::string(id);
  document::ArrayBuilder name;
  name.Add(document::Value::Binary(StrCat(slot, ":", id)));
  const std::string array = name.Finish();
  return document::EncodeKey({document::Type::kArray, array});
}

std::string WhyRivalsCollide(std::string_view id) {
  const document::Value value = document::DecodeKey(&id).value_or(document::Value());
  return StrCat("two documents with ", IdText(document::Builder().Append("_id", value).Finish()),
                " have the same new shard key");
}

}  // namespace terrane::shard
