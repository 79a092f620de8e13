// Lets a search in key order meet each document once while shard keys change within this shard. A document comes at the place
// that it had when the search began, with its present content, and not at its present place.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "migration/ownership/ownership.h"
#include "shard/core.h"
#include "shard/state/key_changes.h"
#include "storage/planner/executor.h"

namespace terrane::shard {

// For one copy. `input` must give a row for each of its matches.
class FormerKeys final : public search::Operator {
 public:
  struct Search {
    CollectionId collection;
    uint64_t began = 0;
    // The keys that the whole statement visits, in order. A document from another key is new to it.
    std::vector<KeyRange> visited;
  };
  // Core and search must outlive it. `source` and `plans` are those of `input`.
  FormerKeys(const Core* core, const Search* search, std::shared_ptr<const search::Plans> plans, search::Source source,
             std::unique_ptr<search::Operator> input);

  search::Step Next() override;
  void Explain(terrane::v1::PlanStage* stage) const override { input_->Explain(stage); }

  // After Step::kFailed. OK: the input has failed.
  const absl::Status& status() const { return status_; }
  // The shard key under which the document of the row is stored.
  std::string_view stored_key() const { return shown_ == &row_ ? stored_key_ : shown_->place.shard_key; }

 private:
  // Sets row_ to the document that has left `reached_`. False: it is no match here.
  absl::StatusOr<bool> Follow();
  bool ComesAtFormerKey(DocumentPlace place) const;
  // nullopt: this shard does not serve the key.
  std::optional<CopyId> CopyWith(std::string_view shard_key) const;

  const Core& core_;
  const Search& search_;
  const KeyChanges& changes_;
  const std::shared_ptr<const Ownership> ownership_;
  const std::shared_ptr<const search::Plans> plans_;
  const search::Source source_;
  const std::unique_ptr<search::Operator> input_;
  std::optional<search::Step> held_;  // of the input, while departures come before it
  search::Place reached_;             // the departures up to here are done
  std::string stored_key_;
  std::string document_;
  absl::Status status_;
};

}  // namespace terrane::shard
