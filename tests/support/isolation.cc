#include "support/isolation.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/base/strings.h"

namespace terrane::testing {
namespace {

class IsolationCheck {
 public:
  explicit IsolationCheck(const ListHistory& history)
      : transactions_(history.transactions), lists_(history.final_lists), earlier_(2 * transactions_.size()) {}

  std::string Run() {
    std::string anomaly = FindWriters();
    for (size_t i = 0; i < transactions_.size() && anomaly.empty(); ++i) anomaly = CheckAppends(i);
    for (size_t i = 0; i < transactions_.size() && anomaly.empty(); ++i) anomaly = CheckReads(i);
    return anomaly.empty() ? FindCycle() : anomaly;
  }

 private:
  // The events that have to be put in order.
  static size_t StartOf(size_t transaction) { return 2 * transaction; }
  static size_t CommitOf(size_t transaction) { return 2 * transaction + 1; }
  void Order(size_t first, size_t second) { earlier_[second].push_back(first); }
  const std::string& NameOf(size_t transaction) const { return transactions_[transaction].name; }

  std::map<std::string, ListValues> AppendsOf(size_t transaction) const {
    std::map<std::string, ListValues> appends;
    for (const ListAccess& access : transactions_[transaction].accesses) {
      if (access.appends) std::ranges::copy(access.values, std::back_inserter(appends[access.list]));
    }
    return appends;
  }

  std::string FindWriters() {
    std::map<std::pair<std::string, int64_t>, size_t> appended_by;
    for (size_t i = 0; i < transactions_.size(); ++i) {
      Order(StartOf(i), CommitOf(i));
      for (const auto& [list, values] : AppendsOf(i)) {
        for (const int64_t value : values) appended_by[{list, value}] = i;
      }
    }
    for (const auto& [list, values] : lists_) {
      std::set<int64_t> seen;
      std::vector<size_t>& writers = writers_[list];
      for (const int64_t value : values) {
        const auto found = appended_by.find({list, value});
        if (found == appended_by.end()) return StrCat("foreign value: nobody has appended ", value, " to ", list);
        const size_t writer = found->second;
        if (!seen.insert(value).second) return StrCat("doubled append: ", value, " of ", NameOf(writer), " in ", list);
        if (transactions_[writer].outcome == TransactionOutcome::kAborted) {
          return StrCat("aborted append: ", value, " of ", NameOf(writer), " is in ", list);
        }
        if (!writers.empty() && writers.back() != writer) Order(CommitOf(writers.back()), StartOf(writer));
        writers.push_back(writer);
        took_effect_.insert(writer);
      }
    }
    return "";
  }

  std::string CheckAppends(size_t transaction) {
    const bool acknowledged = transactions_[transaction].outcome == TransactionOutcome::kCommitted;
    if (!acknowledged && !took_effect_.contains(transaction)) return "";
    for (const auto& [list, values] : AppendsOf(transaction)) {
      if (std::ranges::count(writers_[list], transaction) != std::ssize(values)) {
        return StrCat("lost append: ", NameOf(transaction), " has committed, and ", list, " lacks a value of it");
      }
      const ListValues& all = lists_[list];
      if (std::search(all.begin(), all.end(), values.begin(), values.end()) == all.end()) {
        return StrCat("scattered appends: those of ", NameOf(transaction), " do not follow each other in ", list);
      }
    }
    return "";
  }

  std::string CheckReads(size_t reader) {
    std::map<std::string, ListValues> appended;
    std::map<std::string, ListValues> snapshot;
    for (const auto& [list, appends, values] : transactions_[reader].accesses) {
      ListValues& own = appended[list];
      if (appends) {
        own.insert(own.end(), values.begin(), values.end());
        continue;
      }
      if (own.size() > values.size() || !std::equal(own.rbegin(), own.rend(), values.rbegin())) {
        return StrCat("own append missed: ", NameOf(reader), " reads ", list);
      }
      const ListValues of_others(values.begin(), values.end() - std::ssize(own));
      if (snapshot.try_emplace(list, of_others).first->second != of_others) {
        return StrCat("unrepeatable read: ", NameOf(reader), " sees two versions of ", list);
      }
    }
    for (const auto& [list, values] : snapshot) {
      if (std::string anomaly = PlaceRead(reader, list, values); !anomaly.empty()) return anomaly;
    }
    return "";
  }

  // The reader starts after the commit of the last value that it sees, and before that of the next one.
  std::string PlaceRead(size_t reader, const std::string& list, const ListValues& values) {
    const std::vector<size_t>& writers = writers_[list];
    const size_t seen = values.size();
    if (seen > writers.size() || !std::equal(values.begin(), values.end(), lists_[list].begin())) {
      return StrCat("dirty read: what ", NameOf(reader), " sees of ", list, " is not the beginning of the final list");
    }
    if (seen > 0 && seen < writers.size() && writers[seen - 1] == writers[seen]) {
      return StrCat("half-seen appends: ", NameOf(reader), " sees a part of ", NameOf(writers[seen]), " in ", list);
    }
    if (seen > 0) Order(CommitOf(writers[seen - 1]), StartOf(reader));
    if (seen < writers.size()) Order(StartOf(reader), CommitOf(writers[seen]));
    return "";
  }

  // Depth first, without recursion, because a path may be as long as the history.
  std::string FindCycle() {
    std::vector<bool> on_path(earlier_.size());
    for (size_t root = 0; root < earlier_.size(); ++root) {
      for (std::vector<size_t> path = {root}; !path.empty();) {
        std::vector<size_t>& edges = earlier_[path.back()];
        on_path[path.back()] = !edges.empty();
        if (edges.empty()) {
          path.pop_back();
          continue;
        }
        path.push_back(edges.back());
        edges.pop_back();
        if (on_path[path.back()]) return DescribeCycle(path);
      }
    }
    return "";
  }

  std::string DescribeCycle(const std::vector<size_t>& path) const {
    std::string text;
    for (auto event = std::ranges::find(path, path.back()); event != path.end(); ++event) {
      text +=
          StrCat(text.empty() ? "cycle: " : " after ", NameOf(*event / 2), *event % 2 == 0 ? " starts" : " commits");
    }
    return text;
  }

  const std::vector<ListTransaction>& transactions_;
  std::map<std::string, ListValues> lists_;
  std::map<std::string, std::vector<size_t>> writers_;  // of each value in lists_
  std::set<size_t> took_effect_;
  std::vector<std::vector<size_t>> earlier_;  // for each event, those that must come before it
};

}  // namespace

std::string FindIsolationAnomaly(const ListHistory& history) {
  return IsolationCheck(history).Run();
}

}  // namespace terrane::testing
