#include "proxy/write/earlier_attempts.h"

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "cluster/routing/range_proto.h"
#include "cluster/routing/retry_records.h"
#include "net/rpc/status.h"
#include "proxy/write/new_document.h"
#include "proxy/write/write.h"

namespace terrane::proxy {
namespace {

using RecordsByNumber = std::map<int64_t, v1::RetryRecord>;
using RecordAnswers = std::vector<v1::FindRecordsResponse>;

routing::FormerNames& FormerNamesOf(const StatementContext& context) {
  return context.environment->calls->table->former_names();
}

Task<absl::StatusOr<v1::FindRecordsResponse>> AskForRecords(const StatementContext& context, std::string shard,
                                                            const v1::FindRecordsRequest& request) {
  const auto call = std::make_shared<ShardCall<v1::FindRecordsRequest, v1::FindRecordsResponse>>(
      context.environment->calls, CallScope{CollectionId(), context.NextDeadline(), context.caller}, "",
      /*write=*/false, kFindRecords);
  call->SendTo(shard);
  call->request = request;
  const absl::StatusOr<bool> was_sent = co_await call->Await();
  if (!was_sent.ok()) co_return was_sent.status();
  co_return std::move(call->response);
}

bool CoverAllKeys(const RecordAnswers& answers) {
  std::vector<KeyRange> ranges;
  for (const v1::FindRecordsResponse& answer : answers) {
    for (const v1::KeyRange& range : answer.searched()) ranges.push_back(routing::FromProto(range));
  }
  std::ranges::sort(ranges, {}, &KeyRange::min);
  std::string_view reached;
  for (const KeyRange& range : ranges) {
    if (range.min > reached) return false;
    if (!range.max) return true;
    reached = std::max<std::string_view>(reached, *range.max);
  }
  return false;
}

// The chunks of a living collection may move between two answers. Then it asks again.
Task<absl::StatusOr<RecordAnswers>> AskAllForRecords(const StatementContext& context, v1::FindRecordsRequest request) {
  const CallEnvironment& calls = *context.environment->calls;
  const CollectionId collection(request.collection_id());
  const MonotonicTime give_up = context.NextDeadline();
  for (rpc::Backoff backoff(calls.retries);;) {
    const auto map = calls.table->Get();
    const routing::FormerNames::Shared end = FormerNamesOf(context).EndOf(collection);
    const routing::CollectionRoutes* const living = end == nullptr ? map->FindCollection(collection) : nullptr;
    std::set<std::string> shards;
    if (living != nullptr)
      living->chunks.ForEach([&](const routing::ChunkRoute& chunk) { shards.insert(chunk.shard); });
    if (end != nullptr) shards.insert(end->record.shards().begin(), end->record.shards().end());
    request.set_resharded(end != nullptr && end->record.ending() == v1::FormerName::RESHARDED);
    const auto may_be_lost = [&](const v1::FindRecordsRequest::Statement& statement) {
      return FormerNamesOf(context).MayBeLost(request.session(), statement.number());
    };
    if (std::erase_if(shards, [&map](const std::string& shard) { return map->FindShard(shard) == nullptr; }) > 0 &&
        std::ranges::any_of(request.statements(), may_be_lost)) {
      co_return FailedPrecondition(
          "the write is not repeated: its first attempt may have run in a former collection of "
          "this name, on a shard that is removed");
    }
    std::vector<Task<absl::StatusOr<v1::FindRecordsResponse>>> running;
    running.reserve(shards.size());
    for (const std::string& shard : shards) running.push_back(AskForRecords(context, shard, request));
    RecordAnswers answers;
    absl::Status status;
    for (const auto& one : running) {
      absl::StatusOr<v1::FindRecordsResponse> answer = co_await one;
      status.Update(answer.status());
      if (answer.ok()) answers.push_back(*std::move(answer));
    }
    if (!status.ok()) co_return Annotate(status, "while looking for an earlier attempt of the write");
    if (living == nullptr || CoverAllKeys(answers)) co_return answers;
    const std::optional<std::chrono::nanoseconds> pause = backoff.Next(context.clock().Now(), give_up);
    if (!pause || calls.in_flight->ended())
      co_return Unavailable("an earlier attempt of the write may lie in a chunk whose owner was not found in time");
    co_await Callback<bool>([&](auto then) { calls.timer->After(*pause, [then] { then(true); }); });
  }
}

void KeepBestRecords(RecordAnswers* answers, RecordsByNumber* records) {
  for (v1::FindRecordsResponse& answer : *answers) {
    for (v1::RetryRecord& record : *answer.mutable_records()) {
      const auto [known, is_new] = records->try_emplace(record.id().statement());
      if (is_new || routing::WorthOf(record) > routing::WorthOf(known->second)) known->second.Swap(&record);
    }
  }
}

// `request` has the session and the statements.
Task<absl::StatusOr<RecordAnswers>> SearchFormer(const StatementContext& context,
                                                 const routing::FormerNames::Shared& former,
                                                 v1::FindRecordsRequest request) {
  request.set_collection_id(former->record.collection_id());
  request.set_lost_name_at(former->record.revision());
  const bool lists = FormerNamesOf(context).LacksSessions(*former) && !former->is_being_listed.exchange(true);
  const absl::Cleanup end_listing = [&] {
    if (lists) former->is_being_listed = false;
  };
  request.set_wants_sessions(lists);
  TERRANE_CO_ASSIGN_OR_RETURN(RecordAnswers answers, co_await AskAllForRecords(context, request));
  if (lists && std::ranges::all_of(answers, &v1::FindRecordsResponse::has_sessions)) {
    std::vector<v1::SessionList> sessions(answers.size());
    for (size_t i = 0; i < answers.size(); ++i) sessions[i].Swap(answers[i].mutable_sessions());
    FormerNamesOf(context).SetSessions(former, sessions);
  }
  co_return answers;
}

// As much of it as decides under which key a statement has left its record.
absl::StatusOr<OpenCollection> OpenFormer(const v1::FormerName& former) {
  OpenCollection collection;
  collection.id = CollectionId(former.collection_id());
  collection.needs_key = false;
  TERRANE_ASSIGN_OR_RETURN(collection.pattern, document::ShardKeyPattern::Parse(former.shard_key()));
  TERRANE_ASSIGN_OR_RETURN(collection.collation, document::Collation::FromBson(former.collation()));
  return collection;
}

WriteOutcome OutcomeOfRecord(const WriteList& list, const Write& write, v1::RetryRecord record) {
  if (absl::Status other = routing::CheckRecordFits(record, write.statement); !other.ok()) return {std::move(other)};
  if (write.statement.scope() == v1::WriteStatement::ALL) {
    return {.status = rpc::WithReason(NotFound("the collection was dropped or renamed after this statement had changed "
                                               "some or all of its matches"),
                                      v1::ErrorDetail::NO_SUCH_COLLECTION),
            .has_begun = true};
  }
  if (!write.inserts()) return {absl::OkStatus(), std::move(record)};
  return {.inserted_id = list.wants_ids ? IdOf(write.statement.update()) : ""};
}

Task<> AddOutcomesIn(const StatementContext& context, const routing::FormerNames::Shared& former, const ListPart& part,
                     EarlierOutcomes* outcomes) {
  TERRANE_CO_ASSIGN_OR_RETURN(const OpenCollection collection, OpenFormer(former->record));
  const Planning planning{collection, part.list.format, context.NowMs(), kFeatureLevel, part.list.retry.has_value()};
  v1::FindRecordsRequest request;
  request.set_session(part.first.session());
  std::map<int64_t, Write> writes;
  for (size_t i = 0; i < part.count; ++i) {
    const ListedStatement& listed = part.list.statements[part.begin + i];
    // A resharding has taken its records along with the documents, so it continues in the new collection.
    if (listed.multi && former->record.ending() == v1::FormerName::RESHARDED) continue;
    v1::RetryId id = part.first;
    id.set_statement(id.statement() + static_cast<int64_t>(i));
    ListedStatement as_sent = listed;
    const bool is_made = i < part.new_documents.size() && !part.new_documents[i].empty();
    if (is_made) as_sent.update = part.new_documents[i];
    Planning of_statement = planning;
    if (is_made) of_statement.format = v1::BSON;
    Write write;
    if ((*outcomes)[i] || !PlanWrite(of_statement, as_sent, id, &write).ok()) continue;
    v1::FindRecordsRequest::Statement& wanted = *request.add_statements();
    wanted.set_number(id.statement());
    if (write.statement.scope() == v1::WriteStatement::NAMED) {
      wanted.mutable_named()->set_shard_key(write.statement.shard_key());
      wanted.mutable_named()->set_id(write.statement.id());
    }
    writes.emplace(id.statement(), std::move(write));
  }
  TERRANE_CO_ASSIGN_OR_RETURN(RecordAnswers answers, co_await SearchFormer(context, former, request));
  RecordsByNumber records;
  KeepBestRecords(&answers, &records);
  for (auto& [number, record] : records) {
    const auto write = writes.find(number);
    if (write == writes.end() || routing::WorthOf(record) <= routing::RecordWorth::kOutcome) continue;
    (*outcomes)[static_cast<size_t>(number - part.first.statement())] =
        OutcomeOfRecord(part.list, write->second, std::move(record));
  }
  co_return absl::OkStatus();
}

bool MayAddDocument(const ListedStatement& statement) {
  return statement.kind == v1::WriteStatement::INSERT || statement.upsert;
}

}  // namespace

FormerList FormersToSearch(const StatementContext& context, std::string_view name, const v1::RetryId& first,
                           CollectionId present) {
  FormerList formers = FormerNamesOf(context).ToSearch(name, first, context.clock().Wall());
  std::erase_if(formers, [present](const auto& former) { return former->record.collection_id() == present.value(); });
  return formers;
}

Task<absl::StatusOr<EarlierOutcomes>> FindEarlierOutcomes(const StatementContext& context, const FormerList& formers,
                                                          const ListPart& part) {
  EarlierOutcomes outcomes(part.count);
  for (const routing::FormerNames::Shared& former : formers)
    TERRANE_CO_RETURN_IF_ERROR(co_await AddOutcomesIn(context, former, part, &outcomes));
  // A statement before one that has run has found nothing. It must not find something now.
  bool later_has_run = false;
  for (size_t i = part.count; part.list.ordered && i-- > 0;) {
    const ListedStatement& listed = part.list.statements[part.begin + i];
    if (later_has_run && !outcomes[i] && !MayAddDocument(listed) && !listed.multi) outcomes[i].emplace();
    later_has_run = later_has_run || (outcomes[i] && outcomes[i]->status.ok());
  }
  co_return outcomes;
}

Task<> RepeatWithoutCollection(const StatementContext& context, const WriteList& list, WriteAnswer* answer) {
  *answer = {};
  const absl::Status missing = NoSuchCollection(list.collection, {});
  const FormerList formers = FormersToSearch(context, list.collection, *list.retry);
  const ListPart all{list, 0, list.statements.size(), *list.retry};
  TERRANE_CO_ASSIGN_OR_RETURN(EarlierOutcomes outcomes, co_await FindEarlierOutcomes(context, formers, all));
  if (std::ranges::none_of(outcomes, &std::optional<WriteOutcome>::has_value)) co_return missing;
  bool stays_missing = true;  // no statement so far makes a driver's command create the collection
  for (size_t i = 0; i < outcomes.size(); ++i) {
    const ListedStatement& listed = list.statements[i];
    stays_missing = stays_missing && (outcomes[i] || !MayAddDocument(listed));
    if (!outcomes[i] && stays_missing && listed.search->of_driver()) outcomes[i].emplace();
    answer->outcomes.push_back(std::move(outcomes[i]).value_or(WriteOutcome{missing}));
    if (list.ordered && !answer->outcomes.back().status.ok()) break;
  }
  co_return absl::OkStatus();
}

Task<absl::StatusOr<int64_t>> DeletedBeforeResharding(const StatementContext& context, v1::RetryId id) {
  const auto map = context.environment->calls->table->Get();
  const routing::CollectionRoutes* const routes = map->FindCollection(context.collection->id);
  if (routes == nullptr || routes->replaces.value() == 0) co_return 0;
  v1::FindRecordsRequest request;
  request.set_session(id.session());
  request.add_statements()->set_number(id.statement());
  int64_t deleted = 0;
  const FormerList formers = FormersToSearch(context, routes->name, id);
  for (const routing::FormerNames::Shared& former : formers) {
    if (former->record.ending() != v1::FormerName::RESHARDED) continue;
    TERRANE_CO_ASSIGN_OR_RETURN(const RecordAnswers answers, co_await SearchFormer(context, former, request));
    for (const v1::FindRecordsResponse& answer : answers) {
      for (const v1::RetryRecord& record : answer.records()) deleted += record.deleted();
    }
  }
  co_return deleted;
}

Task<absl::StatusOr<std::optional<v1::RetryRecord>>> FindEarlierCommit(StatementContext context,
                                                                       std::vector<std::string_view> names,
                                                                       v1::RetryId id, bool also_present) {
  v1::FindRecordsRequest request;
  request.set_session(id.session());
  request.add_statements()->set_number(id.statement());
  const auto map = context.environment->calls->table->Get();
  for (const std::string_view name : names) {
    RecordsByNumber records;
    const FormerList formers = FormersToSearch(context, name, id);
    for (size_t i = 0; i < formers.size() && records.empty(); ++i) {
      TERRANE_CO_ASSIGN_OR_RETURN(RecordAnswers answers, co_await SearchFormer(context, formers[i], request));
      KeepBestRecords(&answers, &records);
    }
    if (const routing::CollectionRoutes* const present = map->FindCollection(name);
        also_present && present != nullptr) {
      request.set_collection_id(present->id.value());
      TERRANE_CO_ASSIGN_OR_RETURN(RecordAnswers answers, co_await AskAllForRecords(context, request));
      KeepBestRecords(&answers, &records);
    }
    if (!records.empty()) co_return std::move(records.begin()->second);
  }
  co_return std::nullopt;
}

}  // namespace terrane::proxy
