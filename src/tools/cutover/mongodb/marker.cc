#include "tools/cutover/mongodb/marker.h"

#include <thread>

#include "common/base/clock.h"
#include "common/base/status.h"

namespace terrane::cutover::mongodb {

using document::ArrayBuilder;
using document::Builder;

constexpr int64_t kLastTool = INT64_MAX;

Builder Marker::WhileOwn() const {
  return Builder().Append("_id", name_).Append("cutover", cutover_).Append("tool", tool_);
}

absl::StatusOr<bool> Marker::Matches(const Builder& filter) {
  TERRANE_ASSIGN_OR_RETURN(const auto found, mongodb_.FindAll(kOwnDatabase, kMarkers, filter));
  return !found.empty();
}

// The open transaction of a tool that was killed would hold the marker for a minute.
absl::Status Marker::EndSessionsOf(std::string_view marker) {
  ArrayBuilder earlier;
  for (const document::Field& id : document::Fields(DocumentAt(marker, "sessions")))
    earlier.Add(Builder().Append("id", id.value));
  if (earlier.size() > 0)
    TERRANE_RETURN_IF_ERROR(session_->Command("admin", Builder().Append("killSessions", earlier)).status());
  return absl::OkStatus();
}

absl::Status Marker::Claim(int64_t cutover, int64_t tool, bool creates, bool replaces) {
  constexpr int kRememberedSessions = 100;
  TERRANE_ASSIGN_OR_RETURN(session_, mongodb_.connection.NewSession());
  TERRANE_ASSIGN_OR_RETURN(const auto found, mongodb_.FindAll(kOwnDatabase, kMarkers, Builder().Append("_id", name_)));
  const std::string present = found.empty() ? "" : found.front();
  const bool is_own = NumberAt(present, "cutover") == cutover;
  if (found.empty() && !creates)
    return FailedPrecondition("MongoDB lacks the marker of this cutover in ", kOwnDatabase, ".", kMarkers,
                              ". If it is the right deployment, `terrane cutover rerun` makes both sides equal again");
  const bool is_free = creates && NumberAt(present, "tool") == kLastTool;
  if (!found.empty() && !is_own && !replaces && !is_free)
    return FailedPrecondition(
        "MongoDB has the marker of another cutover with the name ", name_,
        R"(. Give this plan another "name", or take the marker over with `terrane cutover rerun`)");
  if (is_own && NumberAt(present, "tool") > tool) return Aborted("another tool has taken over");

  TERRANE_RETURN_IF_ERROR(EndSessionsOf(present));
  Builder filter = Builder().Append("_id", name_);
  if (is_own) filter.Append("tool", Builder().Append("$lte", tool));
  const Builder own_session =
      Builder().Append("$each", ArrayBuilder().Add(session_->Id())).Append("$slice", -kRememberedSessions);
  const Builder update = Builder()
                             .Append("$set", Builder().Append("cutover", cutover).Append("tool", tool))
                             .Append("$push", Builder().Append("sessions", own_session));
  Builder command = Builder().Append("findAndModify", kMarkers).Append("query", filter).Append("update", update);
  command.Append("upsert", found.empty()).Append("new", true);
  TERRANE_ASSIGN_OR_RETURN(const std::string answer, session_->Command(kOwnDatabase, ByMajority(command)));
  sessions_ = DocumentAt(answer, "value.sessions");
  cutover_ = cutover;
  tool_ = tool;
  return sessions_.empty() ? Aborted("another tool has taken over") : absl::OkStatus();
}

absl::StatusOr<std::string> Marker::Change(MongoSession& session, const Builder& update, bool in_transaction) {
  Builder command = Builder().Append("findAndModify", kMarkers);
  command.Append("query", WhileOwn()).Append("update", update);
  command.Append("new", true).Append("fields", Builder().Append("number", 1));
  TERRANE_ASSIGN_OR_RETURN(std::string answer,
                           session.Command(kOwnDatabase, in_transaction ? command : ByMajority(command)));
  if (DocumentAt(answer, "value").empty()) return Aborted("MongoDB's marker no longer has the number of this tool");
  return answer;
}

// The stream of a sharded cluster shows an event only when the oplogs of all shards and of the config server have passed
// its time. An idle one takes up to ten seconds for that. A read that waits for a time makes the config server write.
absl::Status Marker::AdvanceAllShards() {
  const Builder note = Builder().Append("appendOplogNote", 1).Append("data", Builder().Append(kOwnDatabase, name_));
  TERRANE_ASSIGN_OR_RETURN(const std::string noted, session_->Command("admin", note));
  const auto time = document::FindField(noted, "$clusterTime.clusterTime").value_or(document::ValueView());
  const Builder concern = Builder().Append("level", "majority").Append("afterClusterTime", time);
  return session_->Command("config", Builder().Append("find", "version").Append("readConcern", concern)).status();
}

absl::StatusOr<Marker::Written> Marker::Write(bool follows_all_shards, int64_t copied_ms) {
  if (mongodb_.is_sharded && follows_all_shards) TERRANE_RETURN_IF_ERROR(AdvanceAllShards());
  Builder update = Builder().Append("$inc", Builder().Append("number", int64_t{1}));
  if (copied_ms != 0) update.Append("$set", Builder().Append("copied_ms", copied_ms));
  TERRANE_ASSIGN_OR_RETURN(const std::string answer, Change(*session_, update, /*in_transaction=*/false));
  if (mongodb_.is_sharded) TERRANE_RETURN_IF_ERROR(AdvanceAllShards());
  return Written{NumberAt(answer, "value.number"), NumberAt(answer, "operationTime")};
}

absl::Status Marker::InTransaction(const std::function<absl::Status(MongoSession&)>& body) {
  const MutexLock lock(mutex_);
  TERRANE_RETURN_IF_ERROR(session_->Begin());
  const Builder update = Builder().Append("$inc", Builder().Append("transactions", int64_t{1}));
  absl::Status status = Change(*session_, update, /*in_transaction=*/true).status();
  if (status.ok()) status = body(*session_);
  if (status.ok()) return session_->Commit();
  session_->Abort();
  return status;
}

absl::Status Marker::AfterCheck(const std::function<absl::Status(MongoSession&)>& body) {
  constexpr int kLooksAtTheMarker = 5;
  MonotonicTime asked = Clock::System()->Now();
  TERRANE_RETURN_IF_ERROR(InTransaction([](MongoSession&) { return absl::OkStatus(); }));
  const MutexLock lock(mutex_);
  // The tool may have stood still while the answer came.
  for (int look = 0; Clock::System()->Now() - asked > kTrustInTheMarker; ++look) {
    if (look == kLooksAtTheMarker) return Unavailable("MongoDB needs more than a second to read the marker");
    asked = Clock::System()->Now();
    TERRANE_ASSIGN_OR_RETURN(const bool is_own, Matches(WhileOwn()));
    if (!is_own) return Aborted("another tool has taken over");
  }
  return body(*session_);
}

absl::StatusOr<int64_t> Marker::ClaimForGood(int64_t cutover) {
  TERRANE_ASSIGN_OR_RETURN(session_, mongodb_.connection.NewSession());
  Builder filter = Builder().Append("_id", name_);
  TERRANE_ASSIGN_OR_RETURN(const auto found, mongodb_.FindAll(kOwnDatabase, kMarkers, filter));
  if (found.empty())
    return FailedPrecondition("MongoDB has no cutover with the name ", name_, ". After `finish`, this opens it: ",
                              "db.adminCommand({setUserWriteBlockMode: 1, global: false})");
  cutover_ = NumberAt(found.front(), "cutover");
  tool_ = kLastTool;
  if (cutover != 0 && cutover != cutover_)
    return FailedPrecondition("MongoDB's cutover ", name_, " belongs to another Terrane than this one");
  TERRANE_RETURN_IF_ERROR(EndSessionsOf(found.front()));
  const Builder update = Builder()
                             .Append("$set", Builder().Append("tool", tool_))
                             .Append("$addToSet", Builder().Append("forced_back", cutover_));
  const Builder command = Builder()
                              .Append("findAndModify", kMarkers)
                              .Append("query", filter.Append("cutover", cutover_))
                              .Append("update", update);
  TERRANE_ASSIGN_OR_RETURN(const std::string answer, session_->Command(kOwnDatabase, ByMajority(command)));
  if (DocumentAt(answer, "value").empty()) return Aborted("the cutover ", name_, " has ended just now");
  std::this_thread::sleep_for(kTrustInTheMarker);
  TERRANE_RETURN_IF_ERROR(EndSessionsOf(DocumentAt(answer, "value")));
  return NumberAt(answer, "value.copied_ms");
}

absl::StatusOr<bool> Marker::IsClaimedForGood() {
  return Matches(Builder().Append("_id", name_).Append("tool", kLastTool));
}

absl::StatusOr<bool> Marker::IsUnswitchedSince(int64_t time_ms) {
  TERRANE_ASSIGN_OR_RETURN(const auto found, mongodb_.FindAll(kOwnDatabase, kMarkers, Builder().Append("_id", name_)));
  return !found.empty() && NumberAt(found.front(), "blocking") == 0 && NumberAt(found.front(), "tool") != kLastTool &&
         NumberAt(found.front(), "copied_ms") <= time_ms;
}

absl::StatusOr<bool> Marker::WasForcedBack(int64_t cutover) {
  return Matches(Builder().Append("_id", name_).Append("forced_back", cutover));
}

absl::Status Marker::SetBlocking(bool blocking) {
  const Builder update = Builder().Append("$set", Builder().Append("blocking", blocking));
  return Change(*session_, update, /*in_transaction=*/false).status();
}

absl::StatusOr<bool> Marker::IsBlocking() {
  return Matches(Builder().Append("_id", name_).Append("blocking", true));
}

absl::StatusOr<std::string> Marker::OtherBlocker() {
  const Builder filter = Builder().Append("_id", Builder().Append("$ne", name_)).Append("blocking", true);
  TERRANE_ASSIGN_OR_RETURN(const auto found, mongodb_.FindAll(kOwnDatabase, kMarkers, filter));
  return std::string(found.empty() ? "" : TextAt(found.front(), "_id"));
}

absl::Status Marker::Remove() {
  const Builder command =
      Builder().Append("findAndModify", kMarkers).Append("query", WhileOwn()).Append("remove", true);
  TERRANE_RETURN_IF_ERROR(session_->Command(kOwnDatabase, ByMajority(command)).status());
  TERRANE_ASSIGN_OR_RETURN(const auto others, mongodb_.FindAll(kOwnDatabase, kMarkers));
  if (!others.empty()) return absl::OkStatus();
  return session_->Command(kOwnDatabase, ByMajority(Builder().Append("drop", kMarkers))).status();
}

}  // namespace terrane::cutover::mongodb
