#include "tools/cutover/mongodb/changes.h"

#include <algorithm>
#include <charconv>

#include "terrane/v1/changes.pb.h"

namespace terrane::cutover::mongodb {
namespace {

using document::ArrayBuilder;
using document::Builder;

constexpr int kEventsInAPage = 5000;

Builder KeysOfEvents() {
  return Builder().Append("ns", 1).Append("to", 1).Append("documentKey._id", 1).Append("operationType", 1);
}

Builder MatchOfDatabases(const Plan& plan) {
  ArrayBuilder names;
  for (const std::string& name : plan.databases) names.Add(name);
  if (plan.databases.empty()) return Builder().Append("ns.db", Builder().Append("$ne", kOwnDatabase));
  const Builder is_covered = Builder().Append("$in", names);
  return Builder().Append(
      "$or", ArrayBuilder().Add(Builder().Append("ns.db", is_covered)).Add(Builder().Append("to.db", is_covered)));
}

void AddEvent(std::string_view event, const Plan& plan, Changes* changes) {
  std::string_view collection = TextAt(event, "ns.coll");
  if (collection.starts_with(kBucketsPrefix)) collection.remove_prefix(kBucketsPrefix.size());
  std::string name = StrCat(TextAt(event, "ns.db"), ".", collection);
  const std::string_view operation = TextAt(event, "operationType");
  if (const std::optional<document::ValueView> id = document::FindField(event, "documentKey._id")) {
    if (!plan.Covers(name)) return;
    changes->documents.push_back({std::move(name), document::Value(*id), operation == "delete",
                                  NumberAt(event, "clusterTime"), operation == "insert"});
    return;
  }
  changes->of_schema = true;
  if (operation == "rename")
    changes->renamed.insert({std::move(name), StrCat(TextAt(event, "to.db"), ".", TextAt(event, "to.coll"))});
}

// A resume token begins with the byte 0x82 and the cluster's time, in hex digits. 0: it does not.
int64_t TimeOfToken(std::string_view token) {
  constexpr size_t kBegin = 2, kEnd = 18;
  const std::string_view digits = TextAt(token, "_data");
  uint64_t time = 0;
  if (digits.starts_with("82") && digits.size() >= kEnd)
    std::from_chars(digits.data() + kBegin, digits.data() + kEnd, time, 16);
  return static_cast<int64_t>(time);
}

}  // namespace

absl::StatusOr<Changes> ReadTerraneChanges(client::Client& terrane, const Plan& plan, const std::string& token) {
  v1::ReadChangesRequest request;
  request.set_pipeline(ArrayBuilder()
                           .Add(Builder().Append("$match", MatchOfDatabases(plan)))
                           .Add(Builder().Append("$project", KeysOfEvents()))
                           .Finish());
  request.set_resume_token(token);
  request.set_expanded(true);
  v1::ReadChangesResponse page;
  TERRANE_RETURN_IF_ERROR(terrane.Administer(request, &page));
  Changes changes{.of_schema = !page.resharded().empty(), .token = page.resume_token(), .more = page.more()};
  for (const v1::ChangeEvent& event : page.events()) AddEvent(event.document(), plan, &changes);
  return changes;
}

Builder MongodbChanges::OpeningCommand(const Stream& stream, const std::string& token) const {
  Builder options = Builder().Append("showExpandedEvents", true);
  if (mongodb_.shows_buckets) options.Append("showSystemEvents", true);
  Builder match = Builder().Append("lsid.id", Builder().AppendArray("$nin", marker_.sessions()));
  if (stream.database.empty()) {
    options.Append("allChangesForCluster", true);
    if (!token.empty()) options.AppendDocument("startAfter", token);
    const Builder is_marker = Builder().Append("ns.db", kOwnDatabase).Append("documentKey._id", marker_.name());
    match.Append("$or", ArrayBuilder().Add(is_marker).Add(MatchOfDatabases(plan_)));
  } else if (!stream.token.empty()) {
    options.AppendDocument("startAfter", stream.token);
  } else if (!token.empty()) {
    // The token may be that of another database. Events that come twice do no harm.
    const auto time = static_cast<uint64_t>(TimeOfToken(token));
    options.Append("startAtOperationTime",
                   document::Value::Timestamp(static_cast<uint32_t>(time >> 32), static_cast<uint32_t>(time)));
  }
  const Builder fields =
      KeysOfEvents()
          .Append("clusterTime", 1)
          .Append("number", Builder().Append("$cond", ArrayBuilder()
                                                          .Add(Builder().Append(
                                                              "$eq", ArrayBuilder().Add("$ns.db").Add(kOwnDatabase)))
                                                          .Add("$updateDescription.updatedFields.number")
                                                          .Add("$$REMOVE")));
  const auto pipeline = ArrayBuilder()
                            .Add(Builder().Append("$changeStream", options))
                            .Add(Builder().Append("$match", match))
                            .Add(Builder().Append("$project", fields));
  return Builder().Append("aggregate", 1).Append("pipeline", pipeline).Append("cursor", Builder());
}

absl::Status MongodbChanges::ReadPage(Stream& stream, const std::string& token, Changes* changes) {
  constexpr int kWaitForEventsMs = 20;
  const bool opens = stream.session == nullptr;
  if (opens) {
    TERRANE_ASSIGN_OR_RETURN(stream.session, mongodb_.connection.NewSession());
  }
  TERRANE_ASSIGN_OR_RETURN(
      const MongoBatch batch,
      opens ? stream.session->OpenCursor(stream.database.empty() ? "admin" : stream.database,
                                         OpeningCommand(stream, token))
            : stream.session->NextBatch(
                  Builder().Append("batchSize", kEventsInAPage).Append("maxTimeMS", kWaitForEventsMs)));
  if (!batch.resume_token.empty()) stream.token = batch.resume_token;
  for (const std::string_view event : batch.documents) {
    changes->time = std::max(changes->time, NumberAt(event, "clusterTime"));
    if (TextAt(event, "operationType") == "invalidate") {  // the database was dropped
      stream.token = DocumentAt(event, "_id");
      stream.session.reset();
      return absl::OkStatus();
    }
    if (TextAt(event, "ns.db") != kOwnDatabase) {
      AddEvent(event, plan_, changes);
    } else {
      changes->marker = std::max(changes->marker, NumberAt(event, "number"));
    }
  }
  return batch.is_last ? Unavailable("MongoDB has ended the change stream") : absl::OkStatus();
}

absl::StatusOr<Changes> MongodbChanges::ReadStreams(const std::string& token) {
  Changes changes;
  for (Stream& stream : streams_) TERRANE_RETURN_IF_ERROR(ReadPage(stream, token, &changes));
  const Stream& slowest =
      *std::ranges::min_element(streams_, {}, [](const Stream& one) { return TimeOfToken(one.token); });
  changes.token = slowest.token.empty() ? token : slowest.token;
  if (slowest.database.empty() || slowest.token.empty()) return changes;
  changes.reached = TimeOfToken(slowest.token);
  if (changes.reached == 0)
    return FailedPrecondition("the tool cannot follow single databases of this MongoDB. Grant it readAnyDatabase");
  return changes;
}

absl::StatusOr<Changes> MongodbChanges::Read(const std::string& token) {
  const bool opens = streams_.empty();
  if (opens) streams_.emplace_back();
  absl::StatusOr<Changes> changes = ReadStreams(token);
  if (opens && absl::IsPermissionDenied(changes.status())) {
    streams_.clear();
    for (const std::string& database : plan_.databases) {
      if (plan_.CoversDatabase(database)) streams_.push_back({.database = database});
    }
    if (!streams_.empty() && streams_.size() <= kMostDatabaseStreams) changes = ReadStreams(token);
  }
  if (!changes.ok()) streams_.clear();
  return changes;
}

}  // namespace terrane::cutover::mongodb
