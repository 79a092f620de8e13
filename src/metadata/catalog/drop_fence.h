// Makes sure that a dropped collection takes no more writes, also from a proxy that has not heard of the drop.
#pragma once

#include "common/base/clock.h"
#include "common/base/ids.h"

namespace terrane::metadata {

class Node;

// Returns true when each shard has removed its copies of the collection, or refuses their name. Blocks.
bool AwaitDropFence(Node& node, CollectionId dropped, MonotonicTime deadline);

}  // namespace terrane::metadata
