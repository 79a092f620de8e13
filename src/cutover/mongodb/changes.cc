#include "cutover/mongodb/changes.h"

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
  std::string name = StrCat(TextAt(event, "ns.db"), ".", TextAt(event, "ns.coll"));
  const std::string_view operation = TextAt(event, "operationType");
  if (const std::optional<document::ValueView> id = document::FindField(event, "documentKey._id")) {
    if (!plan.Covers(name)) return;
    changes->documents.push_back(
        {std::move(name), document::Value(*id), operation == "delete", NumberAt(event, "clusterTime")});
    return;
  }
  changes->of_schema = true;
  if (operation == "rename")
    changes->renamed.insert({std::move(name), StrCat(TextAt(event, "to.db"), ".", TextAt(event, "to.coll"))});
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

Builder MongodbChanges::OpeningCommand(const std::string& token) const {
  Builder stream = Builder().Append("allChangesForCluster", true).Append("showExpandedEvents", true);
  if (!token.empty()) stream.AppendDocument("startAfter", token);
  const Builder is_marker = Builder().Append("ns.db", kOwnDatabase).Append("documentKey._id", marker_.name());
  const Builder match = Builder()
                            .Append("$or", ArrayBuilder().Add(is_marker).Add(MatchOfDatabases(plan_)))
                            .Append("lsid.id", Builder().AppendArray("$nin", marker_.sessions()));
  const Builder fields =
      KeysOfEvents()
          .Append("clusterTime", 1)
          .Append("number", Builder().Append("$cond", ArrayBuilder()
                                                          .Add(Builder().Append(
                                                              "$eq", ArrayBuilder().Add("$ns.db").Add(kOwnDatabase)))
                                                          .Add("$updateDescription.updatedFields.number")
                                                          .Add("$$REMOVE")));
  const auto pipeline = ArrayBuilder()
                            .Add(Builder().Append("$changeStream", stream))
                            .Add(Builder().Append("$match", match))
                            .Add(Builder().Append("$project", fields));
  return Builder().Append("aggregate", 1).Append("pipeline", pipeline).Append("cursor", Builder());
}

absl::StatusOr<Changes> MongodbChanges::Read(const std::string& token) {
  constexpr int kWaitForEventsMs = 20;
  const bool opens = session_ == nullptr;
  if (opens) {
    TERRANE_ASSIGN_OR_RETURN(session_, mongodb_.connection.NewSession());
  }
  const absl::StatusOr<MongoBatch> batch =
      opens ? session_->OpenCursor("admin", OpeningCommand(token))
            : session_->NextBatch(Builder().Append("batchSize", kEventsInAPage).Append("maxTimeMS", kWaitForEventsMs));
  if (!batch.ok() || batch->is_last) {
    Close();
    return batch.ok() ? Unavailable("MongoDB has ended the change stream") : batch.status();
  }
  Changes changes{.token = batch->resume_token.empty() ? token : std::string(batch->resume_token)};
  for (const std::string_view event : batch->documents) {
    changes.time = NumberAt(event, "clusterTime");
    if (TextAt(event, "ns.db") != kOwnDatabase) {
      AddEvent(event, plan_, &changes);
    } else {
      changes.marker = std::max(changes.marker, NumberAt(event, "number"));
    }
  }
  return changes;
}

}  // namespace terrane::cutover::mongodb
