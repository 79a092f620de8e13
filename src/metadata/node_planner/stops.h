// Decides whether a node may stop for a while. Pure.
#pragma once

#include <string>
#include <vector>

#include "metadata/node_planner/snapshot.h"

namespace terrane::node_planner {

// "the metadata service", "shard s1"
std::string NameOf(const Group& group);

// Whether the member answers, has caught up, and will still do so in a moment.
bool IsDependable(const Snapshot& snapshot, const Member& member);

// Whether the group keeps a dependable majority while this node is away.
bool CanSpare(const Snapshot& snapshot, const Group& group, NodeIndex node);

// Empty: each group can spare the node. Otherwise the reason, for people.
std::string WhyNotStop(const Snapshot& snapshot, NodeIndex node);

// The same for nodes that stop together.
std::string WhyNotStop(Snapshot snapshot, const std::vector<NodeIndex>& nodes);

// Empty: an empty directory at this node's address may take its place. Otherwise the reason, for people. The node may only
// have moved, and its data is then refused, so its groups must not need it.
std::string WhyNotTakeOver(const Snapshot& snapshot, NodeIndex node);

// A node of version 0.1 changes its roles by starting again. Returns those that may do so now. Few do at a time, because each is a proxy too.
std::vector<NodeIndex> ChooseRestarts(const Snapshot& snapshot);

}  // namespace terrane::node_planner
