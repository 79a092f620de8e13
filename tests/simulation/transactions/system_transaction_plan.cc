#include "simulation/transactions/system_transaction_plan.h"

namespace terrane::simulation {
namespace {

using Form = TransactionPlan::Form;
using Kind = Statement::Kind;

class Planner {
 public:
  Planner(Random* random, char busy_group) : random_(*random), home_(random->OneIn(3) ? AnyGroup() : busy_group) {}

  TransactionPlan Choose() {
    const uint64_t choice = random_.Below(100);
    if (choice < 15) {
      plan_.form = Form::kPlain;
      Add(choice < 4 ? Kind::kGet : Kind::kAppend, List());
    } else if (choice < 27) {
      plan_.form = Form::kBatch;
      Add(Kind::kAppend, List());
      Transfer(Kind::kAdd);
    } else if (choice < 45) {
      for (int64_t left = random_.Between(2, 3); left > 0; --left) Read();
    } else {
      if (random_.OneIn(2)) Read();
      choice < 72 ? Appends() : Transfer(random_.OneIn(2) ? Kind::kAdd : Kind::kRewrite);
      if (random_.OneIn(3)) Read();
    }
    return plan_;
  }

 private:
  char AnyGroup() { return kDocumentGroups[random_.Below(kDocumentGroups.size())]; }
  // Another group may lie in another chunk, or on another shard.
  char Group() { return random_.OneIn(4) ? AnyGroup() : home_; }
  std::string List() { return {Group(), random_.OneIn(2) ? '0' : '1'}; }

  void Add(Kind kind, const std::string& name, int64_t value = 0) {
    const bool other_way = plan_.form == Form::kTransaction && random_.OneIn(4);
    plan_.statements.push_back({.kind = kind, .name = name, .value = value, .other_way = other_way});
  }

  void Read() {
    constexpr Kind kReads[] = {Kind::kGet,       Kind::kGet,          Kind::kGet,          Kind::kGet,
                               Kind::kScanGroup, Kind::kScanGroup,    Kind::kScanGroup,    Kind::kScanAll,
                               Kind::kFindLists, Kind::kFindAccounts, Kind::kFindAccounts, Kind::kCountAccounts};
    const Kind kind = kReads[random_.Below(std::size(kReads))];
    Add(kind, List());
  }

  void Appends() {
    for (int64_t left = random_.Between(1, 3); left > 0; --left) Add(Kind::kAppend, List());
  }

  // The amounts are small, so that accounts often return to an earlier balance.
  void Transfer(Kind kind) {
    const int64_t amount = random_.Between(-1, 1);
    for (const char digit : {'2', '3'}) {
      const std::string account = {Group(), digit};
      if (kind == Kind::kRewrite) Add(Kind::kGet, account);
      Add(kind, account, digit == '2' ? amount : -amount);
    }
  }

  Random& random_;
  const char home_;
  TransactionPlan plan_;
};

}  // namespace

TransactionPlan ChooseTransaction(Random& random, char busy_group) {
  return Planner(&random, busy_group).Choose();
}

}  // namespace terrane::simulation
