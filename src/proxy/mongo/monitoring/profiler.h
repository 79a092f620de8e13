// The latest commands for documents at this proxy: in system.profile, if a database asks for that, and the slow ones for getLog.
#pragma once

#include <atomic>
#include <deque>
#include <map>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "cluster/access/actions.h"
#include "cluster/workload/query_shape.h"
#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "common/base/random.h"
#include "common/base/search_work.h"
#include "proxy/mongo/bson.h"

namespace terrane::mongo {

class Command;

inline constexpr std::string_view kProfileCollection = "system.profile";
// One of these is needed, because the profile has the values in other users' commands.
inline constexpr access::Actions kReadsProfile = access::action::kEnableProfiler | access::action::kInprog;

inline bool IsProfile(std::string_view collection) {
  return access::Need::On(collection, 0).collection == kProfileCollection;
}

// "COLLSCAN", or "IXSCAN" with the name of each index. Empty: no shard has searched.
std::string PlanSummary(const SearchWork& work);

// Thread-safe.
class Profiler {
 public:
  static constexpr size_t kMostLines = 1024;
  struct Line {
    WallTime time;
    std::string json;
  };
  struct Setting {
    int level = 0;       // 1: slow commands; 2: all
    std::string filter;  // BSON; set: at level 1 it chooses the commands, instead of time and chance
  };

  // Call it just before the command's call ends.
  void Note(const Command& command, const workload::Query& query, const absl::Status& status);

  // For the databases without a setting of their own.
  void SetUsualLevel(int level);
  Setting SettingOf(std::string_view database) const;
  absl::Status Set(std::string_view database, Setting setting);
  double sample_rate() const { return sample_rate_; }
  void SetSampleRate(double rate) { sample_rate_ = rate; }

  // Oldest first.
  Documents EntriesOf(std::string_view database) const;
  // IllegalOperation: the profiler is on.
  absl::Status Drop(std::string_view database);
  // Lines of JSON without users' values, and how many there have been.
  std::pair<std::vector<Line>, int64_t> SlowLines() const;

 private:
  bool IsSampled();
  void Keep(std::string_view database, std::string entry);
  void KeepLine(std::string line);

  std::atomic<bool> any_is_on_{false};
  std::atomic<double> sample_rate_{1};
  std::atomic<int64_t> next_id_{1};
  mutable Mutex mutex_;
  int usual_level_ ABSL_GUARDED_BY(mutex_) = 0;
  Random random_ ABSL_GUARDED_BY(mutex_){Random::SystemSeed()};
  std::map<std::string, Setting, std::less<>> settings_ ABSL_GUARDED_BY(mutex_);
  std::deque<std::pair<std::string, std::string>> entries_ ABSL_GUARDED_BY(mutex_);  // database and document
  size_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;                                         // of entries_
  std::deque<Line> lines_ ABSL_GUARDED_BY(mutex_);
  int64_t written_lines_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace terrane::mongo
