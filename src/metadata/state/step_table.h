// The steps that own closed and half made collections (v1::CatalogStep). A part of the state, so it is pure, and only
// apply_steps.cc changes it.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <vector>

#include "terrane/v1/metadata_state.pb.h"

namespace terrane::metadata {

// Drivers ask for the outcome of a commit within minutes, and few transactions create collections.
inline constexpr size_t kKeptUndoneTransactions = 4096;

// Pointers are valid until the next change.
class StepTable {
 public:
  // Those that have not ended, by id.
  const std::map<uint64_t, v1::CatalogStep>& open() const { return open_; }
  // The next three return null if there is none.
  const v1::CatalogStep* Find(uint64_t id) const;
  // It may be UNDONE.
  const v1::CatalogStep* OfTransaction(const v1::RetryId& transaction) const;
  const v1::CatalogStep* OfRestore() const;
  // The open transactions that have created or share this collection.
  std::vector<const v1::CatalogStep*> CreatorsOf(uint32_t collection) const;
  // Whether an open transaction has created this index, and nobody else has asked for it.
  bool IsUncommitted(uint32_t collection, uint32_t index) const;

  std::map<uint64_t, v1::CatalogStep>& mutable_open() { return open_; }
  // Removes an open step. Returns it with its last stage.
  v1::CatalogStep End(uint64_t id, v1::CatalogStep::Stage stage);

  void Save(v1::MetadataState* proto) const;
  void Load(const v1::MetadataState& proto);

 private:
  std::map<uint64_t, v1::CatalogStep> open_;
  std::deque<v1::CatalogStep> undone_;  // of transactions, oldest first
};

// Null: the step does not have this collection.
const v1::CatalogStep::Part* PartOf(const v1::CatalogStep& step, uint32_t collection);
// Whether it has neither options nor indexes, so that another client's first insert would have made the same collection.
bool IsBare(const v1::Collection& collection);

}  // namespace terrane::metadata
