// Chooses the requests of clients that compete for unique values. system_unique_ledger.h describes the documents.
#pragma once

#include <vector>

#include "simulation/transactions/system_unique_ledger.h"
#include "terrane/v1/documents.pb.h"

namespace terrane::simulation {

struct UniquePlan {
  enum class Form { kFind, kOrdered, kUnordered, kTransaction, kSwap };
  Form form = Form::kOrdered;
  v1::RetryId id;
  std::vector<UniqueLedger::Intent> intents;  // with the numbers from that of `id` on
  // One for each intent, but a find has none, and a swap first frees a value.
  std::vector<v1::BulkOperation> operations;
};

class UniquePlanner {
 public:
  UniquePlanner(World* world, const UniqueLedger* ledger) : world_(*world), ledger_(*ledger) {}

  // Unless they may collide, all written values are new.
  UniquePlan Choose(bool is_spread, bool may_collide);
  // Takes the values from all documents.
  UniquePlan Clearing();

 private:
  void BeginPlan();
  int64_t number() const { return plan_.id.statement() + std::ssize(plan_.intents); }
  std::string SomeKey();
  // Empty: the chosen one has no value.
  std::string SomeOwner();
  int64_t KnownValue();
  int64_t ValueToTake();
  // By full key, by `k` or by value.
  std::string SomeFilter(UniqueLedger::Intent* intent);

  void AddInsert();
  void AddChange();
  void AddUpsert(std::string_view field, int64_t value);
  void AddShift();
  void AddSwap();
  v1::BulkOperation& Add(const UniqueLedger::Intent& intent);

  World& world_;
  const UniqueLedger& ledger_;
  UniquePlan plan_;
  bool may_collide_ = false;
  int64_t last_number_ = 0;
  int64_t last_value_ = 10;
};

}  // namespace terrane::simulation
