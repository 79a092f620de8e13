// The cutover's document in MongoDB, in terrane_cutover.markers. The tool writes it in each round, and so knows when the
// change stream has shown all earlier writes. It also has the number of the one tool that may write to MongoDB.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <string>

#include "cutover/mongodb/deployment.h"

namespace terrane::cutover::mongodb {

inline constexpr char kMarkers[] = "markers";

// Only InTransaction is thread-safe. kAborted: another tool has claimed the marker, or MongoDB has lost the claim.
class Marker {
 public:
  struct Written {
    int64_t number = 0;
    int64_t time = 0;  // of the cluster
  };

  Marker(Deployment mongodb, std::string name) : mongodb_(mongodb), name_(std::move(name)) {}

  // Also ends the transactions of earlier tools. kFailedPrecondition: the marker is missing or belongs to another cutover;
  // `creates` allows the first, `replaces` both.
  absl::Status Claim(int64_t cutover, int64_t tool, bool creates, bool replaces);
  // Counts the number on. `follows_all_shards`: it comes after each acknowledged write, also of another mongos.
  absl::StatusOr<Written> Write(bool follows_all_shards);
  // Commits what `body` writes, but only while this tool has the marker. One runs at a time.
  absl::Status InTransaction(const std::function<absl::Status(MongoSession&)>& body);

  // Whether this cutover may have blocked the writes.
  absl::Status SetBlocking(bool blocking);
  absl::StatusOr<bool> IsBlocking();
  // The name of another cutover that may have; or empty.
  absl::StatusOr<std::string> OtherBlocker();
  absl::Status Remove();

  const std::string& name() const { return name_; }
  // A BSON array with the ids of the sessions in which this tool and the last ones have written.
  const std::string& sessions() const { return sessions_; }

 private:
  // Returns the answer, whose `value` is the changed marker.
  absl::StatusOr<std::string> Change(MongoSession& session, const document::Builder& update, bool in_transaction);
  absl::Status AdvanceAllShards();

  const Deployment mongodb_;
  const std::string name_;
  int64_t tool_ = 0;
  std::string sessions_;
  std::mutex mutex_;
  std::unique_ptr<MongoSession> session_;
};

}  // namespace terrane::cutover::mongodb
