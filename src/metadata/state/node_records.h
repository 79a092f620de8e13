// Finds the records of nodes in the state. Pure. Pointers are valid until the next Apply.
#pragma once

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "metadata/state/state.h"

namespace terrane::metadata {

// The record of this directory or, if it is unknown, that of the node which had its address. Null: the node is new.
const v1::NodeRecord* RecordFor(const State& state, const v1::NodeRecord& reported);
bool HasNumber(const State& state, uint64_t number);
// Whether the node reports something else than its record has.
bool HasNews(const v1::NodeRecord& reported, const v1::NodeRecord& known);

// The node that is this member of a shard or, for "", of the metadata service. Null: it has a process of its own.
const v1::NodeRecord* NodeOf(const State& state, const std::string& shard, uint64_t replica,
                             const std::string& endpoint);

// By its number or address, unless it is retired. kNotFound: there is none. kInvalidArgument: several have this name.
absl::StatusOr<const v1::NodeRecord*> NodeNamed(const State& state, const std::string& name);

// The shard that the node has yet to begin; empty: none.
std::string ShardToBegin(const State& state, const v1::NodeRecord& node);

// The message for a node that must not serve.
std::string NoLongerBelongs(uint64_t number);

}  // namespace terrane::metadata
