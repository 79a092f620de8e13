// Finds what applications have sent: in MongoDB's profiler, in its recent log, or in a log file. Only reads.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>

#include "tools/cutover/mongodb/deployment.h"
#include "tools/cutover/mongodb/shadow/command.h"
#include "tools/cutover/mongodb/shadow/read.h"

namespace terrane::cutover::mongodb {

// Not thread-safe.
class Traffic {
 public:
  struct Takers {
    std::function<absl::Status(const ShadowRead&)> read;
    std::function<absl::Status(const ShadowCommand&)> command;  // for all that cannot be replayed; may be null
  };

  // The plan must outlive it. `take` gets nothing of the collections that it leaves out.
  Traffic(Deployment mongodb, const Plan& plan, Takers take) : mongodb_(mongodb), plan_(plan), take_(std::move(take)) {}

  // Those since the last call. It uses the log only as long as no profiler has had a read.
  absl::Status ReadServer();
  // One JSON object on each line, as mongod and mongos write them; also compressed.
  absl::Status ReadFile(const std::string& path);

  // The commands that the server has recorded only in part.
  int64_t truncated() const { return truncated_; }

 private:
  enum class Source { kProfile, kLog };
  absl::Status TakeEntry(std::string_view entry, Source source, bool is_truncated);
  absl::Status TakeCommand(std::string_view entry, Source source, bool is_truncated);
  absl::Status TakeLine(std::string_view line);
  absl::Status ReadProfiles();
  absl::Status ReadRecentLog();

  const Deployment mongodb_;
  const Plan& plan_;
  const Takers take_;
  std::map<std::string, document::Value> profiled_until_;      // by the database
  std::set<std::string, std::less<>> with_profiled_commands_;  // databases; the log would repeat them
  bool has_profile_ = false;
  bool has_log_of_mongos_ = false;  // so those of the shards repeat its reads
  int64_t lines_of_log_ = 0, truncated_ = 0;
};

}  // namespace terrane::cutover::mongodb
