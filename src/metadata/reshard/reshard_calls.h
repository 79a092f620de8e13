// Blocking calls of a resharding to shards and to the metadata log, for one step of one leader.
#pragma once

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "metadata/node.h"
#include "metadata/reshard/resharder.h"
#include "metadata/waiting.h"

namespace terrane::metadata {

// Not thread-safe. All calls end soon with kCancelled when `interrupted` returns true.
class ReshardCalls {
 public:
  struct Question {
    std::string shard;
    migration::StepRequest request;
  };

  ReshardCalls(Node* node, Term term, ReshardMemory* memory, std::function<bool()> interrupted)
      : node_(*node), term_(term), memory_(*memory), interrupted_(std::move(interrupted)) {}

  Node& node() const { return node_; }
  ReshardMemory& memory() const { return memory_; }
  MonotonicTime Now() const { return node_.clock()->Now(); }

  // Gives a SEAL, or the FILLs of a round, their place after all earlier ones, also after those of earlier leaders.
  void Number(v1::ReshardEntry* entry);

  // Asks side by side, and repeats a question while its shard has no leader. The answers are in the same order. After an
  // error, the other shards have still been asked.
  absl::StatusOr<std::vector<migration::StepAnswer>> Ask(const std::vector<Question>& questions,
                                                         MonotonicTime deadline);
  // Takes effect only while this node leads in its term. Returns the revision.
  absl::StatusOr<uint64_t> Commit(v1::MetadataCommand command);
  absl::Status Sleep(std::chrono::nanoseconds length) const;

 private:
  template <typename T>
  absl::StatusOr<T> Await(const Waiting<absl::StatusOr<T>>& answer, MonotonicTime deadline) const;

  Node& node_;
  const Term term_;
  ReshardMemory& memory_;
  const std::function<bool()> interrupted_;
};

}  // namespace terrane::metadata
