#include "simulation/transactions/system_unique_plan.h"

#include "document/builder.h"

namespace terrane::simulation {
namespace {

using document::Builder;

// An update that also leaves the number of its write.
Builder Marking(int64_t number, Builder set = {}, Builder add = {}) {
  return Builder().Append("$set", set.Append("w", number)).Append("$inc", add.Append("n", 1));
}

std::string FilterOfOwner(std::string_view bson, bool with_value) {
  Builder filter;
  for (const document::Field& field : document::Fields(bson)) {
    if (field.name == "_id" || field.name == "k" || (with_value && field.name == "v"))
      filter.AppendElement(field.element);
  }
  return filter.Finish();
}

v1::BulkOperation::Update& SetUpdate(v1::BulkOperation& operation, const std::string& filter, const Builder& update) {
  operation.mutable_update()->set_filter(filter);
  operation.mutable_update()->set_update(update.Finish());
  return *operation.mutable_update();
}

}  // namespace

UniquePlan UniquePlanner::Choose(bool is_spread, bool may_collide) {
  using Form = UniquePlan::Form;
  may_collide_ = may_collide;
  BeginPlan();
  const uint64_t choice = world_.random().Below(is_spread ? 125 : 100);
  if (choice >= 100) {
    AddUpsert("g", 1 + world_.now() / 100ms);
  } else if (choice < 8) {
    plan_.form = Form::kFind;
    plan_.intents.push_back({.sought = KnownValue()});
  } else if (choice < 18) {
    AddUpsert("v", ValueToTake());
  } else if (choice < 22 && may_collide) {
    AddShift();
  } else if (choice < 35) {
    AddSwap();
  }
  if (!plan_.intents.empty()) return plan_;
  const bool inserts = world_.Chance(350);
  for (uint64_t left = world_.Chance(800) ? 1 : 2 + world_.random().Below(4); left > 0; --left)
    inserts ? AddInsert() : AddChange();
  if (world_.Chance(300)) plan_.form = Form::kUnordered;
  // A commit has no trace of who has deleted a document.
  if (plan_.operations.size() == 1 && !plan_.operations[0].has_remove() && world_.Chance(200))
    plan_.form = Form::kTransaction;
  return plan_;
}

UniquePlan UniquePlanner::Clearing() {
  BeginPlan();
  const Builder update = Marking(number()).Append("$unset", Builder().Append("v", 1));
  SetUpdate(Add({.multi = true}), "", update).set_multi(true);
  return plan_;
}

void UniquePlanner::BeginPlan() {
  plan_ = {};
  last_number_ += 10;
  plan_.id.set_session(StrCat("write ", last_number_, "          ").substr(0, 16));
  plan_.id.set_statement(last_number_);
}

std::string UniquePlanner::SomeKey() {
  return {static_cast<char>('b' + 2 * world_.random().Below(6))};
}

std::string UniquePlanner::SomeOwner() {
  const auto& documents = ledger_.documents();
  if (documents.empty()) return "";
  const auto chosen = std::next(documents.begin(), static_cast<int64_t>(world_.random().Below(documents.size())));
  return NumberIn(chosen->second, "v") != 0 ? chosen->second : "";
}

int64_t UniquePlanner::KnownValue() {
  const int64_t owned = world_.Chance(300) ? NumberIn(SomeOwner(), "v") : 0;
  return owned != 0 ? owned : last_value_ - static_cast<int64_t>(world_.random().Below(4));
}

int64_t UniquePlanner::ValueToTake() {
  return may_collide_ && world_.Chance(800) ? KnownValue() : ++last_value_;
}

std::string UniquePlanner::SomeFilter(UniqueLedger::Intent* intent) {
  const std::string owner = SomeOwner();
  if (!owner.empty() && world_.Chance(600)) return FilterOfOwner(owner, /*with_value=*/world_.Chance(300));
  if (world_.Chance(200)) return Builder().Append("k", SomeKey()).Finish();
  intent->sought = KnownValue();
  return Builder().Append("v", intent->sought).Finish();
}

v1::BulkOperation& UniquePlanner::Add(const UniqueLedger::Intent& intent) {
  plan_.intents.push_back(intent);
  return plan_.operations.emplace_back();
}

void UniquePlanner::AddInsert() {
  const std::string key = SomeKey();
  const int64_t value = ValueToTake();
  const Builder named = Builder().Append("_id", StrCat(key, number())).Append("k", key);
  if (world_.Chance(800)) {
    const std::string whole = Builder(named).Append("v", value).Append("w", number()).Finish();
    return Add({.taken = value}).set_insert(whole);
  }
  const Builder update = Marking(number(), Builder().Append("v", value));
  SetUpdate(Add({.taken = value}), named.Finish(), update).set_upsert(true);
}

void UniquePlanner::AddChange() {
  UniqueLedger::Intent intent;
  const std::string filter = SomeFilter(&intent);
  if (world_.Chance(300)) return Add(intent).mutable_remove()->set_filter(filter);
  Builder set;
  if (world_.Chance(700)) {
    intent.taken = ValueToTake();
    set.Append("v", intent.taken);
  }
  if (world_.Chance(100)) set.Append("k", SomeKey());
  const Builder update = Marking(number(), set);
  SetUpdate(Add(intent), filter, update);
}

// It names the `_id`, because a new ObjectId does not follow from the seed.
void UniquePlanner::AddUpsert(std::string_view field, int64_t value) {
  const std::string key = SomeKey();
  const Builder update =
      Marking(number()).Append("$setOnInsert", Builder().Append("_id", StrCat(key, number())).Append("k", key));
  SetUpdate(Add({.taken = field == "v" ? value : 0}), Builder().Append(field, value).Finish(), update).set_upsert(true);
}

void UniquePlanner::AddShift() {
  const Builder filter = Builder().Append("v", Builder().Append("$gte", last_value_ - 3));
  const int64_t step = world_.Chance(500) ? 1 : 4;
  last_value_ += step;
  const Builder update = Marking(number(), {}, Builder().Append("v", step));
  SetUpdate(Add({.multi = true}), filter.Finish(), update).set_multi(true);
}

void UniquePlanner::AddSwap() {
  const std::string one = SomeOwner();
  const std::string other = SomeOwner();
  if (one.empty() || other.empty() || one == other) return;
  plan_.form = UniquePlan::Form::kSwap;
  SetUpdate(plan_.operations.emplace_back(), FilterOfOwner(one, /*with_value=*/true),
            Builder().Append("$unset", Builder().Append("v", 1)));
  const auto give = [this](const std::string& filter, int64_t value) {
    const Builder update = Marking(number(), Builder().Append("v", value));
    SetUpdate(Add({.taken = value}), filter, update);
  };
  give(FilterOfOwner(other, /*with_value=*/true), NumberIn(one, "v"));
  give(FilterOfOwner(one, /*with_value=*/false), NumberIn(other, "v"));
}

}  // namespace terrane::simulation
