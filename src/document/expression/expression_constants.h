// Internal: what an expression prepares from its constants when it meets its first document.
//
// The parser computes small constant parts. It defers those that compare texts, because only the statement knows the
// collation. It also defers loops and large values, which are wasted on a process that only checks the request.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/status/statusor.h"
#include "common/base/mutex.h"
#include "document/collation.h"
#include "document/expression/container_tables.h"
#include "document/expression/expression_node.h"

namespace terrane::document::expression {

// For one collation. Thread-safe.
class Constants {
 public:
  // Shorter constants get no tables.
  static constexpr size_t kLeastBytes = 64;

  explicit Constants(Collation collation) : collation_(collation) {}
  Collation collation() const { return collation_; }

  // Null: it has failed, or there was no room. Then each document computes it anew.
  const std::optional<Value>* ValueOf(const ExpressionNode& deferred) const;
  // Null: it is no constant, nor a long part of one.
  ContainerTables* TablesOf(std::string_view container) const;

 private:
  friend class ConstantsOfTree;
  absl::Status Compute(const ExpressionNode& deferred);
  void AddTables(ValueView value, size_t least_bytes);

  const Collation collation_;
  size_t computed_bytes_ = 0;
  absl::flat_hash_map<const ExpressionNode*, std::unique_ptr<const std::optional<Value>>> values_;
  absl::flat_hash_map<const char*, std::unique_ptr<ContainerTables>> tables_;
};

// Thread-safe. The tree must outlive it.
class ConstantsOfTree {
 public:
  // Marks the deferred parts in the tree. Null: there is nothing to prepare.
  static std::unique_ptr<ConstantsOfTree> Of(NodePtr* root);

  // Fails only if the work must leave a loop's thread.
  absl::StatusOr<const Constants*> For(Collation collation);

 private:
  const Constants* Known(Collation collation);

  std::vector<const ExpressionNode*> nodes_;  // deferred ones, and long constants
  std::atomic<const Constants*> first_ = nullptr;
  Mutex mutex_;
  std::vector<std::unique_ptr<const Constants>> all_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::document::expression
