// How the status and the commands word what a cluster has lost with a shard.
#pragma once

#include <string>
#include <utility>

#include "common/base/clock.h"
#include "common/base/plural.h"
#include "common/base/strings.h"
#include "common/base/time_text.h"

namespace terrane {

// A v1::Loss names no more.
inline constexpr int kCollectionsOfALoss = 100;

// For a v1::Loss whose chunks serve again.
template <typename Loss>
std::string DescribeLoss(const Loss& loss) {
  constexpr int kNamedCollections = 3;
  std::string text = StrCat("data was lost with shard ", loss.shard());
  for (int i = 0; i < loss.collections_size() && i < kNamedCollections; ++i)
    StrAppend(&text, i == 0 ? ", in " : ", ", loss.collections(i));
  if (loss.collections_size() > kNamedCollections) text += " and others";
  const char* joint = ": ";
  const auto add = [&](const std::string& part) { StrAppend(&text, std::exchange(joint, "; "), part); };
  if (loss.empty_chunks() > 0) add(StrCat("the documents of ", tools::Plural(loss.empty_chunks(), "chunk")));
  if (loss.complete_ms() != 0) {
    add(StrCat("the writes to ", tools::Plural(loss.chunks() - loss.empty_chunks(), "chunk"), " after ",
               UtcText(WallTime(loss.complete_ms()))));
  }
  if (loss.set_aside() > 0) add(tools::Plural(loss.set_aside(), "document") + " set aside");
  if (loss.half_transactions() > 0) add("parts of " + tools::Plural(loss.half_transactions(), "transaction"));
  return text;
}

}  // namespace terrane
