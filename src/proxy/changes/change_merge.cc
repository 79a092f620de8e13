#include "proxy/changes/change_merge.h"

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <set>

#include "common/base/hybrid_clock.h"
#include "common/base/status.h"
#include "common/limits/change_scope.h"
#include "common/limits/stream_collection.h"
#include "document/builder.h"
#include "document/collation.h"
#include "document/pipeline/run.h"
#include "net/rpc/status.h"
#include "proxy/changes/event_fragments.h"
#include "proxy/schema_bson.h"

namespace terrane::proxy {
namespace {

using document::Builder;
using document::Value;
using CollectionName = v1::ChangeSourcesResponse::Name;

constexpr int64_t kChangePageBytes = int64_t{4} << 20;
constexpr int64_t kLeastShardPageBytes = int64_t{16} << 10;
// An event has up to three documents: the old one, the new one and the description.
constexpr size_t kLargestSplitEvent = 3 * document::kMaxDocumentBytes + (1 << 20);
constexpr std::array<std::string_view, 8> kStagesOfChanges = {"$match", "$redact", "$project",     "$addFields",
                                                              "$set",   "$unset",  "$replaceRoot", "$replaceWith"};
constexpr std::array<std::string_view, 4> kOperationTypes = {"insert", "update", "replace", "delete"};

Builder NamespaceOf(std::string_view collection) {
  const size_t dot = collection.find('.');
  Builder name;
  name.Append("db", collection.substr(0, dot)).Append("coll", collection.substr(dot + 1));
  return name;
}

Builder BeginEvent(const ChangePosition& position, std::string_view type) {
  constexpr uint64_t kSecond = HybridSpan(std::chrono::seconds(1));
  Builder event;
  event.Append("_id", Builder().Append("_data", TokenOf(position.Next()))).Append("operationType", type);
  event.Append("clusterTime", Value::Timestamp(static_cast<uint32_t>(position.time / kSecond),
                                               static_cast<uint32_t>(position.time % kSecond)));
  event.Append("wallTime", Value::Date(WallOfHybrid(position.time).count()));
  return event;
}

// Exactly one of the pointers is set.
struct PlacedChange {
  ChangePosition position;
  const v1::ShardChange* of_document = nullptr;
  const CollectionName* of_name = nullptr;
  const v1::SchemaChange* of_schema = nullptr;
};

// Of the shard's deletes at that time, the number of the first that is not behind `from`.
uint32_t FirstDeleteOf(const std::string& shard, const ChangePosition& from) {
  if (from.shard.starts_with(kTurnOfTheRest)) return UINT32_MAX;
  if (!from.shard.starts_with(kTurnOfDeletes)) return 0;
  const std::string reached = from.shard.substr(1);
  return shard < reached ? UINT32_MAX : shard == reached ? from.number : 0;
}

class ChangeMerge {
 public:
  explicit ChangeMerge(const ChangeRound* round)
      : round_(*round),
        end_{round->until + 1, "", 0},
        run_(round->pipeline,
             {.seed = round->until,
              .check = round->check,
              .max_result_bytes = round->splits_events ? kLargestSplitEvent : document::kMaxDocumentBytes},
             [this](std::string_view event) { passed_ = event; }) {}

  absl::StatusOr<v1::ReadChangesResponse> Merge(std::span<const v1::ShardChangesResponse> pages) {
    for (const CollectionName& name : round_.sources.names()) AddName(name);
    for (const v1::SchemaChange& change : round_.sources.schemas()) {
      if (LeavesOut(change.name())) continue;
      changes_.push_back({{change.hybrid_time(), "", kFirstSchemaEvent + change.number()}, nullptr, nullptr, &change});
    }
    if (!round_.each_write) FindTimesWithTurns(pages);
    for (size_t i = 0; i < pages.size(); ++i) AddPage(round_.sources.shards(static_cast<int>(i)), pages[i]);
    std::sort(changes_.begin(), changes_.end(),
              [](const PlacedChange& a, const PlacedChange& b) { return a.position < b.position; });
    for (const PlacedChange& change : changes_) {
      if (!(change.position < end_)) break;
      if (change.position < round_.from.Whole()) continue;
      if (HasRoom()) {
        absl::Status added = change.of_name != nullptr     ? AddNameEvent(change)
                             : change.of_schema != nullptr ? AddSchemaEvent(change)
                                                           : AddDocumentEvent(change);
        if (is_within_event_) break;
        if (added.ok()) continue;
        if (page_.events().empty()) return added;
      }
      end_ = change.position;
      page_.set_ended(false);
      page_.set_more(true);
      break;
    }
    end_ = std::max(end_, round_.from);
    page_.set_resume_token(TokenOf(end_));
    page_.set_complete_time(end_.time - 1);
    return std::move(page_);
  }

 private:
  bool HasRoom() const {
    return bytes_ < kChangePageBytes && (round_.limit == 0 || page_.events_size() < round_.limit);
  }

  bool LeavesOutDatabaseOf(std::string_view collection) const {
    const std::string_view database = collection.substr(0, collection.find('.'));
    return round_.without_internal && round_.scope.empty() &&
           (database == "admin" || database == "config" || database == "local");
  }

  bool LeavesOut(std::string_view collection) const {
    if (!round_.without_internal || IsOneCollection(round_.scope)) return false;
    return LeavesOutDatabaseOf(collection) || collection.substr(collection.find('.') + 1).starts_with("system.");
  }

  void AddName(const CollectionName& name) {
    names_[name.collection_id()].push_back(&name);
    if (!name.dropped() && name.renamed_to().empty()) return;
    const std::string& scope = round_.scope;
    if (!IsInScope(name.name(), scope) && (name.dropped() || !IsInScope(name.renamed_to(), scope))) return;
    const auto add = [&](uint32_t number) { changes_.push_back({{name.until(), "", number}, nullptr, &name}); };
    if (!LeavesOut(name.name()) || (!name.dropped() && !LeavesOut(name.renamed_to()))) add(kNameEvent);
    if (name.database_ended() && !IsOneCollection(scope) && !LeavesOutDatabaseOf(name.name())) add(kDatabaseEvent);
    if (IsOneCollection(scope) || (name.database_ended() && !scope.empty())) add(kInvalidateEvent);
  }

  void FindTimesWithTurns(std::span<const v1::ShardChangesResponse> pages) {
    for (const v1::ShardChangesResponse& page : pages) {
      for (const v1::ShardChange& change : page.changes()) {
        if (change.goes_first()) times_with_turns_.insert(change.time());
      }
    }
    const ChangePosition& from = round_.from;
    if (from.shard.starts_with(kTurnOfDeletes) || from.shard.starts_with(kTurnOfTheRest)) {
      times_with_turns_.insert(from.time);
    } else if (!from.shard.empty()) {
      times_with_turns_.erase(from.time);
    }
  }

  ChangePosition PositionOf(uint64_t time, const std::string& shard, uint32_t number, bool goes_first) const {
    if (!times_with_turns_.contains(time)) return {time, shard, number};
    return {time, StrCat(std::string(1, goes_first ? kTurnOfDeletes : kTurnOfTheRest), shard), number};
  }

  ChangePosition PositionOf(const std::string& shard, const v1::ShardChange& change) const {
    if (round_.each_write) return {change.time(), kEachWrite + change.source(), change.number()};
    if (change.batch() == 0 || !times_with_turns_.contains(change.time()))
      return PositionOf(change.time(), shard, change.number(), change.goes_first());
    return PositionOf(change.time(), StrCat(change.batch()), change.place(), /*goes_first=*/true);
  }

  void AddPage(const std::string& shard, const v1::ShardChangesResponse& page) {
    for (const v1::ShardChange& change : page.changes())
      changes_.push_back({PositionOf(shard, change), &change, nullptr});
    if (page.next_time() == 0) return;
    end_ = std::min(end_, round_.each_write
                              ? ChangePosition{page.next_time(), kEachWrite + page.next_source(), page.next_number()}
                              : PositionOf(page.next_time(), shard, page.next_number(), /*goes_first=*/false));
    if (page.has_next_delete())
      end_ = std::min(end_, PositionOf(page.next_time(), shard, page.next_delete(), /*goes_first=*/true));
    page_.set_more(true);
  }

  // Null: the collection was dropped. A proxy with old routes may write to it a little longer.
  const CollectionName* NameAt(uint32_t collection, uint64_t time) {
    for (const CollectionName* name : names_[collection]) {
      if (name->until() == 0 || time < name->until()) return name;
    }
    return nullptr;
  }

  absl::Status AddDocumentEvent(const PlacedChange& placed) {
    const v1::ShardChange& change = *placed.of_document;
    const CollectionName* const name = NameAt(change.collection_id(), change.time());
    if (name == nullptr || !IsInScope(name->name(), round_.scope) || LeavesOut(name->name())) return absl::OkStatus();
    if (round_.without_positions && name->name() == kStreamCollection) return absl::OkStatus();
    if (!v1::ShardChange::Kind_IsValid(change.kind()))
      return absl::UnimplementedError("a shard is newer than this proxy");
    Builder event = BeginEvent(placed.position, kOperationTypes[static_cast<size_t>(change.kind())]);
    AddUuid(change.collection_id(), &event);
    if (!change.lsid().empty())
      event.Append("txnNumber", change.transaction_number()).AppendDocument("lsid", change.lsid());
    TERRANE_RETURN_IF_ERROR(AddFullDocument(change, &event));
    event.Append("ns", NamespaceOf(name->name())).AppendDocument("documentKey", change.key());
    if (!change.description().empty()) event.AppendDocument("updateDescription", change.description());
    const bool has_before =
        round_.pre_images != v1::ReadChangesRequest::OFF && change.kind() != v1::ShardChange::INSERT;
    if (has_before)
      event.Append("fullDocumentBeforeChange", change.before().empty() ? Value() : Value::Document(change.before()));
    const int delivered = page_.events_size();
    TERRANE_RETURN_IF_ERROR(Deliver(placed.position, change.collection_id(), event.Finish()));
    // An event that the pipeline drops needs none.
    if (!has_before || !change.before().empty() || round_.pre_images != v1::ReadChangesRequest::REQUIRED ||
        page_.events_size() == delivered)
      return absl::OkStatus();
    page_.mutable_events()->DeleteSubrange(delivered, page_.events_size() - delivered);
    is_within_event_ = false;
    return rpc::WithReason(FailedPrecondition("the stream requires pre-images, but ", name->name(),
                                              " kept none when a document was changed"),
                           v1::ErrorDetail::NO_PRE_IMAGE);
  }

  absl::Status AddFullDocument(const v1::ShardChange& change, Builder* event) {
    if (round_.only_with_images && change.kind() == v1::ShardChange::UPDATE && change.before().empty()) {
      event->AppendNull("fullDocument");
      return absl::OkStatus();
    }
    std::string found;
    const CollectionName& last = *names_[change.collection_id()].back();
    if (change.has_moved() && round_.look_up && (last.until() == 0 || last.resharded())) {
      TERRANE_ASSIGN_OR_RETURN(found, round_.look_up(last.name(), change.key()));
    }
    const std::string& document = change.has_moved() ? found : change.document();
    if (!document.empty()) event->AppendDocument("fullDocument", document);
    if (document.empty() && round_.look_up && change.kind() == v1::ShardChange::UPDATE)
      event->AppendNull("fullDocument");
    return absl::OkStatus();
  }

  void AddUuid(uint32_t collection, Builder* event) const {
    if (round_.expanded) event->Append("collectionUUID", UuidOf(CollectionId(collection)));
  }

  absl::Status AddSchemaEvent(const PlacedChange& placed) {
    constexpr std::array<std::string_view, 6> kTypes = {"create",      "modify",          "createIndexes",
                                                        "dropIndexes", "shardCollection", "reshardCollection"};
    const v1::SchemaChange& change = *placed.of_schema;
    if (!v1::SchemaChange::Kind_IsValid(change.kind()))
      return absl::UnimplementedError("the metadata service is newer than this proxy");
    Builder event = BeginEvent(placed.position, kTypes[static_cast<size_t>(change.kind())]);
    if (!change.options().has_view_on()) AddUuid(change.collection_id(), &event);
    event.Append("ns", NamespaceOf(change.name())).Append("operationDescription", DescriptionOf(change));
    return Deliver(placed.position, change.collection_id(), event.Finish());
  }

  absl::Status AddNameEvent(const PlacedChange& placed) {
    const CollectionName& name = *placed.of_name;
    const ChangePosition& position = placed.position;
    if (position.number == kInvalidateEvent) {
      end_ = position.Next();
      page_.set_ended(true);
      page_.set_more(false);
      return Deliver(position, 0, BeginEvent(position, "invalidate").Finish());
    }
    if (position.number == kDatabaseEvent) {
      const Builder database = Builder().Append("db", name.name().substr(0, name.name().find('.')));
      return Deliver(position, 0, BeginEvent(position, "dropDatabase").Append("ns", database).Finish());
    }
    Builder event = BeginEvent(position, name.dropped() ? "drop" : "rename");
    event.Append("ns", NamespaceOf(name.name()));
    if (!name.dropped()) event.Append("to", NamespaceOf(name.renamed_to()));
    AddUuid(name.collection_id(), &event);
    if (round_.expanded && !name.dropped()) {
      Builder description = Builder().Append("to", NamespaceOf(name.renamed_to()));
      if (name.dropped_target() != 0) description.Append("dropTarget", UuidOf(CollectionId(name.dropped_target())));
      event.Append("operationDescription", description);
    }
    return Deliver(position, name.collection_id(), event.Finish());
  }

  absl::Status Deliver(const ChangePosition& position, uint32_t collection, std::string event) {
    const uint32_t delivered = position < round_.from ? round_.from.fragments : 0;
    if (!round_.pipeline.steps().empty()) {
      passed_.clear();
      if (round_.check) TERRANE_RETURN_IF_ERROR(round_.check());
      TERRANE_RETURN_IF_ERROR(run_.Add(event));
      if (passed_.empty()) return delivered == 0 ? absl::OkStatus() : NotSplitAgain();
      const std::optional<document::ValueView> id = document::FindDirect(passed_, "_id");
      if (!id || !document::Equal(*id, *document::FindDirect(event, "_id"))) {
        return rpc::WithReason(
            FailedPrecondition("the pipeline has changed or removed the _id of an event, which is its resume token"),
            v1::ErrorDetail::BAD_UPDATE);
      }
      event = std::move(passed_);
    }
    if (!round_.splits_events || event.size() <= document::kMaxDocumentBytes) {
      if (delivered != 0) return NotSplitAgain();
      AddToPage({std::move(event), position.Next()}, collection);
      return absl::OkStatus();
    }
    std::vector<EventFragment> fragments = SplitEvent(event, position);
    if (delivered >= fragments.size()) return NotSplitAgain();
    // A fragment fills a page.
    EventFragment& fragment = fragments[delivered];
    is_within_event_ = fragment.next.fragments != 0;
    if (is_within_event_) {
      end_ = fragment.next;
      page_.set_ended(false);
      page_.set_more(true);
    }
    AddToPage(std::move(fragment), collection);
    return absl::OkStatus();
  }

  static absl::Status NotSplitAgain() {
    return rpc::WithReason(
        FailedPrecondition("the resume token is that of a fragment, so the stream needs its earlier ",
                           "options and pipeline, with ", kSplitStage),
        v1::ErrorDetail::BAD_UPDATE);
  }

  void AddToPage(EventFragment event, uint32_t collection) {
    bytes_ += static_cast<int64_t>(event.document.size());
    v1::ChangeEvent& added = *page_.add_events();
    added.set_document(std::move(event.document));
    added.set_resume_token(TokenOf(event.next));
    added.set_time(event.next.time);
    added.set_collection_id(collection);
  }

  const ChangeRound& round_;
  ChangePosition end_;                                            // all changes before it are known
  std::map<uint32_t, std::vector<const CollectionName*>> names_;  // the older ones first
  std::set<uint64_t> times_with_turns_;
  std::vector<PlacedChange> changes_;
  std::string passed_;  // what the pipeline has made of the last event
  query::Run run_;
  v1::ReadChangesResponse page_;
  int64_t bytes_ = 0;
  bool is_within_event_ = false;  // the page ends with a fragment, and further ones follow
};

}  // namespace

absl::StatusOr<query::Pipeline> ParseChangePipeline(std::string_view stages, int64_t now_ms) {
  if (stages.empty()) return query::Pipeline();
  TERRANE_ASSIGN_OR_RETURN(query::Pipeline pipeline, query::Pipeline::Parse(stages, now_ms));
  for (const document::Field& element : document::Fields(stages)) {
    const std::string_view name = document::Fields(element.value.AsDocument()).begin()->name;
    if (name == document::kCollationOperator || std::ranges::find(kStagesOfChanges, name) != kStagesOfChanges.end())
      continue;
    return InvalidArgument("stage ", name,
                           " is not allowed in a change stream; expected $match, $project, $addFields, ",
                           "$set, $unset, $redact, $replaceRoot, $replaceWith or ", kSplitStage);
  }
  return pipeline;
}

bool ChooseOrder(bool each_write, ChangeRound* round) {
  const std::string& place = round->from.shard;
  round->each_write = place.empty() ? each_write : place.starts_with(kEachWrite);
  if (round->each_write == each_write || round->until <= round->from.time) return false;
  round->until = round->from.time;
  return true;
}

v1::ShardChangesRequest RequestForShard(const ChangeRound& round, const std::string& shard) {
  v1::ShardChangesRequest request;
  request.set_from(round.from.time);
  if (!round.each_write) {
    const std::string reached = round.from.shard.substr(round.from.shard.starts_with(kTurnOfTheRest) ? 1 : 0);
    if (shard < reached) request.set_from(round.from.time + 1);
    if (shard == reached) request.set_skip(round.from.number);
    request.set_first_delete(request.from() == round.from.time ? FirstDeleteOf(shard, round.from) : 0);
  } else if (!round.from.shard.empty()) {
    request.set_from_source(round.from.shard.substr(1));
    request.set_skip(round.from.number);
  }
  request.set_each_write(round.each_write);
  request.set_joins_key_changes(round.joins_key_changes);
  request.set_look_up(round.look_up != nullptr);
  request.set_expanded(round.expanded);
  request.set_until(round.until);
  for (const CollectionName& name : round.sources.names()) request.add_collections(name.collection_id());
  std::sort(request.mutable_collections()->begin(), request.mutable_collections()->end());
  request.set_full_document(round.full_document);
  request.set_pre_images(round.pre_images != v1::ReadChangesRequest::OFF || round.only_with_images);
  // A client that takes few events at a time would have the rest read again and again.
  const bool few = round.limit > 0 && round.pipeline.steps().empty();
  const int64_t bytes = few ? std::min(kChangePageBytes, round.limit * int64_t{2048}) : kChangePageBytes;
  request.set_most_bytes(std::max(bytes / round.sources.shards_size(), kLeastShardPageBytes));
  return request;
}

absl::StatusOr<v1::ReadChangesResponse> MergeChanges(const ChangeRound& round,
                                                     std::span<const v1::ShardChangesResponse> pages) {
  return ChangeMerge(&round).Merge(pages);
}

std::optional<uint64_t> QuietSince(const ChangeRound& round, std::span<const v1::ShardChangesResponse> pages) {
  if (!round.sources.settled()) return std::nullopt;
  // The pages lack the first changes of a time in which the stream stands.
  uint64_t since = round.from.time + (ChangePosition{round.from.time, "", 0} < round.from ? 1 : 0);
  for (const v1::ShardChangesResponse& page : pages) {
    if (page.next_time() != 0) return std::nullopt;
    for (const v1::ShardChange& change : page.changes()) since = std::max(since, change.time() + 1);
  }
  return since;
}

}  // namespace terrane::proxy
