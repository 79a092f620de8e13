// Finds the reads that applications have sent: in MongoDB's profiler, in its recent log, or in a log file. Only reads.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "cutover/mongodb/deployment.h"
#include "cutover/mongodb/shadow/read.h"

namespace terrane::cutover::mongodb {

// Not thread-safe.
class Traffic {
 public:
  using Take = std::function<absl::Status(const ShadowRead&)>;

  // The plan must outlive it. `take` gets the reads of the collections that it covers.
  Traffic(Deployment mongodb, const Plan& plan, Take take) : mongodb_(mongodb), plan_(plan), take_(std::move(take)) {}

  // Those since the last call. It uses the log only as long as no profiler has had a read.
  absl::Status ReadServer();
  // One JSON object on each line, as mongod and mongos write them; also compressed.
  absl::Status ReadFile(const std::string& path);

  // The reads that the server has recorded only in part.
  int64_t truncated() const { return truncated_; }

 private:
  absl::StatusOr<bool> TakeEntry(std::string_view entry, bool is_truncated);
  absl::Status TakeLine(std::string_view line);
  absl::Status ReadProfiles();
  absl::Status ReadRecentLog();

  const Deployment mongodb_;
  const Plan& plan_;
  const Take take_;
  std::map<std::string, document::Value> profiled_until_;  // by the database
  bool has_profile_ = false;
  int64_t lines_of_log_ = 0, truncated_ = 0;
};

}  // namespace terrane::cutover::mongodb
