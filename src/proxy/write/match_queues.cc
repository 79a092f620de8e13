#include "proxy/write/match_queues.h"

#include <utility>

#include "absl/hash/hash.h"
#include "document/builder.h"

namespace terrane::proxy {
namespace {

constexpr std::chrono::milliseconds kLongestTurn(50);
// After a loss. If the later writes want different documents, they soon run side by side again.
constexpr int kPlacesForALoss = 256;

// Workers mostly compare with the present time, so only the plain equalities of the filter count.
uint64_t NameOfQueue(CollectionId collection, const v1::WriteStatement& statement) {
  if (statement.sort().empty()) return 0;
  uint64_t name = absl::HashOf(collection.value(), statement.sort());
  if (statement.filter().empty()) return name | 1U;
  for (const document::Field& field : document::Fields(statement.filter())) {
    const document::Type type = field.value.type();
    const bool has_operators = type == document::Type::kDocument || type == document::Type::kArray;
    name = absl::HashOf(name, has_operators ? field.name : field.element);
  }
  return name | 1U;
}

}  // namespace

class MatchQueues::Place::Turn {
 public:
  explicit Turn(std::shared_ptr<Turns> turns) : turns_(std::move(turns)) {}

  void End() {
    if (!has_ended_.exchange(true)) turns_->Pass();
  }
  bool has_ended() const { return has_ended_; }

 private:
  const std::shared_ptr<Turns> turns_;
  std::atomic<bool> has_ended_ = false;
};

MatchQueues::Place::Place(MatchQueues* queues, CollectionId collection, const v1::WriteStatement& statement)
    : queues_(*queues), name_(NameOfQueue(collection, statement)) {}

MatchQueues::Place::~Place() {
  if (turn_ != nullptr) turn_->End();
}

Task<bool> MatchQueues::Place::AwaitTurn(bool has_lost) {
  const std::shared_ptr<Turns> turns = name_ != 0 ? queues_.Join(name_, has_lost) : nullptr;
  if (turns == nullptr) co_return false;
  if (turn_ != nullptr && !turn_->has_ended()) co_return true;
  co_await Callback<bool>([&](auto then) { turns->Take([then] { then(true); }); });
  turn_ = std::make_shared<Turn>(turns);
  queues_.timer_.After(kLongestTurn, [weak = std::weak_ptr(turn_)] {
    if (const std::shared_ptr<Turn> turn = weak.lock()) turn->End();
  });
  co_return true;
}

std::shared_ptr<Turns> MatchQueues::Join(uint64_t name, bool has_lost) {
  const MutexLock lock(mutex_);
  if (!has_lost) {
    const auto found = queues_.find(name);
    if (found == queues_.end() || found->second.free_places == 0) return nullptr;
    --found->second.free_places;
    return found->second.turns.lock();
  }
  if (queues_.size() >= most_queues_) {
    absl::erase_if(queues_, [](const auto& one) { return one.second.turns.expired(); });
    most_queues_ = 2 * queues_.size() + 16;
  }
  Queue& queue = queues_[name];
  queue.free_places = kPlacesForALoss;
  std::shared_ptr<Turns> turns = queue.turns.lock();
  if (turns == nullptr) queue.turns = turns = std::make_shared<Turns>(&timer_);
  return turns;
}

}  // namespace terrane::proxy
