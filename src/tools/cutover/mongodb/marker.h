// The cutover's document in MongoDB, in terrane_cutover.markers. The tool writes it in each round, and so knows when the
// change stream has shown all earlier writes. It also has the number of the one tool that may write to MongoDB.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>

#include "common/base/mutex.h"
#include "tools/cutover/mongodb/deployment.h"

namespace terrane::cutover::mongodb {

inline constexpr char kMarkers[] = "markers";
// What no transaction can do, a tool sends at most this long after the marker had its number.
inline constexpr std::chrono::seconds kTrustInTheMarker(1);

// Only InTransaction and AfterCheck are thread-safe. kAborted: another tool has claimed the marker, or MongoDB has lost the claim.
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
  // Also notes State::CopiedBackMs, unless it is 0.
  absl::StatusOr<Written> Write(bool follows_all_shards, int64_t copied_ms = 0);
  // Commits what `body` writes, but only while this tool has the marker. One runs at a time.
  absl::Status InTransaction(const std::function<absl::Status(MongoSession&)>& body);
  // For what no transaction can do: checks the marker just before. The next tool ends what still runs in that session.
  absl::Status AfterCheck(const std::function<absl::Status(MongoSession&)>& body);

  // Claims it with a number that no tool can pass; see Fence::Raise. Only a new cutover can claim it afterwards.
  absl::StatusOr<int64_t> ClaimForGood(int64_t cutover);
  absl::StatusOr<bool> IsClaimedForGood();
  // Whether it shows no block, no forced way back, and no copying back after this time.
  absl::StatusOr<bool> IsUnswitchedSince(int64_t time_ms);
  // Stays true when a new cutover has the marker.
  absl::StatusOr<bool> WasForcedBack(int64_t cutover);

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
  document::Builder WhileOwn() const;
  absl::StatusOr<bool> Matches(const document::Builder& filter);
  absl::Status EndSessionsOf(std::string_view marker);
  // Returns the answer, whose `value` is the changed marker.
  absl::StatusOr<std::string> Change(MongoSession& session, const document::Builder& update, bool in_transaction);
  absl::Status AdvanceAllShards();

  const Deployment mongodb_;
  const std::string name_;
  int64_t cutover_ = 0, tool_ = 0;
  std::string sessions_;
  // Guards no field: InTransaction and AfterCheck take turns with the session. The other functions run alone.
  Mutex mutex_;
  std::unique_ptr<MongoSession> session_;
};

}  // namespace terrane::cutover::mongodb
