// The nodes and groups of a cluster as the node planner sees them: plain data, with indexes instead of names.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace terrane::node_planner {

using NodeIndex = uint32_t;
using GroupIndex = uint32_t;
inline constexpr NodeIndex kNoNode = UINT32_MAX;
inline constexpr GroupIndex kMetadata = 0;
// Stands for a failure domain or a host. Equal ones have equal numbers.
using Place = uint32_t;

struct Node {
  uint64_t number = 0;
  Place domain = 0;  // a node that names none has one of its own
  Place host = 0;
  std::string region;  // empty: it names none
  bool answers = true;
  std::chrono::milliseconds silent{0};
  bool retiring = false;
  bool held = false;         // an operator may stop it, and it is not replaced meanwhile
  bool stopping = false;     // its process is about to end
  bool restarting = false;   // it was allowed to start again, and is not back yet
  bool unsteady = false;     // it has returned from a long silence a short time ago
  bool could_found = false;  // it runs without `join`
  // What its process runs. That follows the groups with a delay.
  bool runs_shard = false;
  bool runs_metadata = false;
  std::string begins_shard;  // it shall be the first member of this shard, which does not exist yet
  // For so long it has asked to start again with other roles.
  std::optional<std::chrono::milliseconds> wants_restart;

  // Whether it will still answer in a moment.
  bool Stays() const { return answers && !held && !stopping && !restarting; }
};

struct Member {
  uint64_t replica = 0;
  NodeIndex node = kNoNode;  // kNoNode: it has a process of its own
  Place host = 0;
  std::string region;  // empty: unknown
  bool voter = true;
  bool non_voter = false;  // it stays without a vote. Other members without one are learners
  bool leads = false;
  bool answers = true;  // its leader
  bool caught_up = true;
  bool slow_disk = false;  // or a hanging one
  std::chrono::milliseconds silent{0};
};

// The metadata service, or a shard.
struct Group {
  enum class Drain : uint8_t { kNone, kByOperator, kAutomatic };

  std::string shard;  // empty: the metadata service
  std::vector<Member> members;
  bool has_leader = true;                  // false: nothing is known of its members
  bool busy = false;                       // a step is under way, or has just failed
  std::chrono::milliseconds unchanged{0};  // for so long it has had these members
  bool leader_rests = false;               // it has got its leader a short time ago
  bool leader_bounces = false;             // and a leader that the planner had chosen has given the lead up soon
  bool has_chunks = false;
  bool has_moves = false;  // that have not ended
  Drain drain = Drain::kNone;
  std::string drain_obstacle;  // why a chunk could not leave, for people; empty: none is known
};

struct Snapshot {
  std::vector<Node> nodes;
  std::vector<Group> groups;  // the metadata service first
  std::set<std::string> removed_shards;
  bool settled = true;  // all living nodes have had time to report
  // Since a plan was last paused. The nodes of a split network do not all return in the same moment.
  std::chrono::milliseconds since_pause = std::chrono::milliseconds::max();
};

}  // namespace terrane::node_planner
