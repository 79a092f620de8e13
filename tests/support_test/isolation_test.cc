#include "support/isolation.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdio>
#include <optional>

#include "common/base/random.h"

namespace terrane::testing::isolation_test {
namespace {

using enum TransactionOutcome;
using Lists = std::map<std::string, ListValues>;

ListAccess Reads(const std::string& list, const ListValues& values) {
  return {list, false, values};
}
ListAccess Appends(const std::string& list, int64_t value) {
  return {list, true, {value}};
}

std::string KindOfAnomaly(const ListHistory& history) {
  const std::string anomaly = FindIsolationAnomaly(history);
  return anomaly.substr(0, anomaly.find(':'));
}

TEST(IsolationTest, AllowsWriteSkew) {
  const ListTransaction a{"a", kCommitted, {Reads("x", {}), Appends("y", 1)}};
  const ListTransaction b{"b", kCommitted, {Reads("y", {}), Appends("x", 2)}};
  EXPECT_EQ(KindOfAnomaly({{a, b}, {{"x", {2}}, {"y", {1}}}}), "");
}

TEST(IsolationTest, RefusesOverlappingWritersOfOneList) {
  const ListTransaction a{"a", kCommitted, {Appends("x", 1)}};
  const ListTransaction b{"b", kCommitted, {Reads("x", {}), Appends("x", 2)}};
  EXPECT_EQ(FindIsolationAnomaly({{a, b}, {{"x", {1, 2}}}}), "cycle: a commits after b starts after a commits");
}

TEST(IsolationTest, RefusesReadersThatSeeCommitsInOppositeOrders) {
  const ListTransaction a{"a", kCommitted, {Appends("x", 1)}};
  const ListTransaction b{"b", kCommitted, {Appends("y", 2)}};
  const ListTransaction c{"c", kCommitted, {Reads("x", {1}), Reads("y", {})}};
  const ListTransaction d{"d", kAborted, {Reads("x", {}), Reads("y", {2})}};
  EXPECT_EQ(KindOfAnomaly({{a, b, c}, {{"x", {1}}, {"y", {2}}}}), "");
  EXPECT_EQ(KindOfAnomaly({{a, b, c, d}, {{"x", {1}}, {"y", {2}}}}), "cycle");
}

TEST(IsolationTest, AllowsAllOrNothingWhenOutcomeIsUnknown) {
  const ListTransaction a{"a", kUnknown, {Appends("x", 1), Appends("y", 2)}};
  EXPECT_EQ(KindOfAnomaly({{a}, {}}), "");
  EXPECT_EQ(KindOfAnomaly({{a}, {{"x", {1}}, {"y", {2}}}}), "");
  EXPECT_EQ(KindOfAnomaly({{a}, {{"x", {1}}}}), "lost append");
}

// A database with snapshot isolation, in the middle of a history.
struct Execution {
  Lists lists = {{"x", {}}, {"y", {}}};
  std::map<size_t, std::optional<Lists>> snapshots;  // of those that have started; nullopt: it has ended
};

bool ReadsFit(const ListTransaction& transaction, Lists lists) {
  for (const ListAccess& access : transaction.accesses) {
    if (access.appends) lists[access.list].push_back(access.values[0]);
    if (!access.appends && lists[access.list] != access.values) return false;
  }
  return true;
}

bool Conflicts(const ListTransaction& transaction, const Lists& snapshot, const Lists& now) {
  return std::ranges::any_of(transaction.accesses, [&](const ListAccess& access) {
    return access.appends && snapshot.at(access.list) != now.at(access.list);
  });
}

void WriteAppends(const ListTransaction& transaction, Lists* lists) {
  for (const ListAccess& access : transaction.accesses) {
    if (access.appends) (*lists)[access.list].push_back(access.values[0]);
  }
}

// Tries all orders of starts and ends, and both outcomes where the client knows none.
bool SomeOrderFits(const ListHistory& history, const Execution& now) {
  bool all_ended = true;
  for (size_t i = 0; i < history.transactions.size(); ++i) {
    const ListTransaction& transaction = history.transactions[i];
    const auto snapshot = now.snapshots.find(i);
    if (snapshot != now.snapshots.end() && !snapshot->second) continue;
    all_ended = false;
    Execution next = now;
    if (snapshot == now.snapshots.end()) {
      next.snapshots[i] = now.lists;
      if (ReadsFit(transaction, now.lists) && SomeOrderFits(history, next)) return true;
      continue;
    }
    next.snapshots[i].reset();
    if (transaction.outcome != kCommitted && SomeOrderFits(history, next)) return true;
    if (transaction.outcome == kAborted || Conflicts(transaction, *snapshot->second, now.lists)) continue;
    WriteAppends(transaction, &next.lists);
    if (SomeOrderFits(history, next)) return true;
  }
  return all_ended && now.lists == history.final_lists;
}

void Garble(Random& random, ListValues* values) {
  if (values->empty() || random.OneIn(3)) return values->push_back(random.Between(1, 6));
  std::swap(values->back(), (*values)[random.Below(values->size())]);
  if (random.OneIn(2)) values->pop_back();
}

// What a database gives that sometimes mixes snapshots, overlooks conflicts and garbles lists.
ListHistory SloppyHistory(Random& random) {
  ListHistory history;
  std::vector<Lists> states = {Execution().lists};
  int64_t last_value = 0;
  for (int64_t left = random.Between(2, 4); left > 0; --left) {
    ListTransaction& transaction = history.transactions.emplace_back();
    const Lists snapshot = states[random.Below(states.size())];
    for (int64_t accesses = random.Between(1, 4); accesses > 0; --accesses) {
      const std::string list = random.OneIn(2) ? "x" : "y";
      Lists seen = random.OneIn(4) ? states[random.Below(states.size())] : snapshot;
      WriteAppends(transaction, &seen);
      if (random.OneIn(25)) Garble(random, &seen[list]);
      transaction.accesses.push_back(random.OneIn(2) ? Appends(list, ++last_value) : Reads(list, seen[list]));
    }
    const bool commits = !Conflicts(transaction, snapshot, states.back()) || random.OneIn(2);
    states.push_back(states.back());
    if (commits) WriteAppends(transaction, &states.back());
    if (!random.OneIn(6)) transaction.outcome = commits != random.OneIn(50) ? kCommitted : kAborted;
  }
  history.final_lists = states.back();
  if (random.OneIn(8)) Garble(random, &history.final_lists["x"]);
  std::shuffle(history.transactions.begin(), history.transactions.end(), random);
  return history;
}

TEST(IsolationTest, AgreesWithSearchThroughAllOrders) {
#ifdef TERRANE_SANITIZED
  constexpr uint64_t kHistories = 2'000;
#else
  constexpr uint64_t kHistories = 20'000;
#endif
  std::map<std::string, uint64_t> verdicts;
  for (uint64_t seed = 1; seed <= kHistories; ++seed) {
    Random random(seed);
    const ListHistory history = SloppyHistory(random);
    const std::string kind = KindOfAnomaly(history);
    ASSERT_EQ(kind.empty(), SomeOrderFits(history, {})) << "seed " << seed << ": " << kind;
    ++verdicts[kind.empty() ? "no anomaly" : kind];
  }
  for (const char* kind :
       {"no anomaly", "cycle", "foreign value", "doubled append", "aborted append", "lost append", "scattered appends",
        "own append missed", "unrepeatable read", "dirty read", "half-seen appends"}) {
    EXPECT_GT(verdicts[kind], 0u) << kind;
    std::printf("%-20s %s\n", kind, std::to_string(verdicts[kind]).c_str());
  }
}

}  // namespace
}  // namespace terrane::testing::isolation_test
