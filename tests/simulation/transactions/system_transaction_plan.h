// What a simulated client wants to do in its next transaction. Pure.
#pragma once

#include <vector>

#include "common/base/random.h"
#include "simulation/system_statement.h"

namespace terrane::simulation {

struct TransactionPlan {
  enum class Form { kTransaction, kBatch, kPlain };
  Form form = Form::kTransaction;
  std::vector<Statement> statements;  // appends have no values yet
};

// Most plans begin in `busy_group`, so that clients meet.
TransactionPlan ChooseTransaction(Random& random, char busy_group);

}  // namespace terrane::simulation
