#include "proxy/mongo/read/reading.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>
#include <vector>

#include "common/base/error_kind.h"
#include "document/bytes.h"
#include "document/filter.h"
#include "document/pipeline/pipeline.h"
#include "net/frames/missing_shards.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/collations.h"
#include "proxy/mongo/monitoring/written_values.h"
#include "proxy/mongo/protocol/cluster_time.h"
#include "proxy/mongo/read/change_stream.h"
#include "proxy/mongo/read/expression_errors.h"
#include "proxy/mongo/read/find_options.h"
#include "proxy/mongo/read/local_pipeline.h"
#include "proxy/mongo/read/tailing.h"
#include "proxy/mongo/server/system_collections.h"
#include "proxy/mongo/sharding/config_collections.h"
#include "proxy/mongo/users/user_lookup.h"

namespace terrane::mongo {
namespace {

// Begins the statement of a cursor.
using StartCursor = std::function<void(Results*, frames::Done)>;

Results& NewResults(const Command& command, Cursor* cursor) {
  Shared& shared = command.shared;
  cursor->results = std::make_shared<Results>(&shared.cursor_memory, &shared.statements);
  cursor->results->call().Attach(cursor->snapshot);
  cursor->results->call().SetId(command.call().id());
  cursor->results->call().SetUserRoles(command.call().user_roles());
  cursor->results->call().AllowMissingShards(command.call().missing_shards());
  cursor->results->call().waivers() = command.call().waivers();
  return *cursor->results;
}

v1::AggregateRequest PipelineRequest(const Command& command, std::string_view pipeline, const CursorOptions& options) {
  v1::AggregateRequest request;
  request.set_collection(command.collection);
  request.set_pipeline(PipelineWithErrors(command, pipeline));
  *request.mutable_read() = command.read;
  request.set_allow_disk_use(options.may_use_disk);
  *request.mutable_search() = options.search;
  return request;
}

StartCursor StartPipeline(Command& command, v1::AggregateRequest request) {
  return [&command, request = std::move(request)](Results* results, frames::Done done) {
    results->aggregate = request;
    command.shared.proxy.documents->Aggregate(results->call(), &results->aggregate, results, std::move(done));
  };
}

Task AwaitPage(Command& command, Cursor* cursor) {
  if (command.cancelled()) co_return absl::CancelledError("the proxy is shutting down");
  const MonotonicTime began = Clock::System()->Now();
  Timer::Id alarm = 0;
  if (cursor->time_left) {
    alarm = command.shared.timer.After(*cursor->time_left, [results = cursor->results] {
      results->Abandon(Error(Code::kMaxTimeMsExpired, "operation exceeded time limit"));
    });
  }
  command.awaited = cursor->results;
  const absl::Status status =
      co_await CallbackOnLoop([&](frames::Done done) { cursor->results->WhenMore(std::move(done)); });
  command.awaited.reset();
  if (cursor->time_left) {
    command.shared.timer.Cancel(alarm);
    *cursor->time_left -= Clock::System()->Now() - began;
  }
  co_return status;
}

constexpr size_t kSmallBatchBytes = size_t{256} << 10;

// Takes the memory for an answer of this size, unless the answer is small.
absl::Status ReserveAnswer(size_t bytes, Budget::Share* memory) {
  if (bytes <= 2 * kSmallBatchBytes || memory->Resize(static_cast<int64_t>(bytes))) return absl::OkStatus();
  return Error(Code::kExceededMemoryLimit, "too many large answers wait for their clients; try again later");
}

void ShortenIfCrowded(const Command& command, Batch* batch) {
  const Budget& budget = command.shared.answer_memory;
  if (batch->may_be_short && budget.used() > budget.limit() / 2) batch->most_bytes = kSmallBatchBytes;
}

// Leaves cursor->results null if the batch is the last one.
Task FillBatch(Command& command, Cursor* cursor, Batch* batch) {
  Budget::Share memory(&command.shared.answer_memory);
  while (true) {
    ShortenIfCrowded(command, batch);
    const absl::StatusOr<Results::Filled> filled = cursor->results->Fill(batch);
    command.call().AddWork(cursor->results->call().TakeWork());
    TERRANE_CO_RETURN_IF_ERROR(ReserveAnswer(batch->bytes, &memory));
    if (const auto& missing = command.call().missing_shards();
        missing != nullptr && !filled.ok() && CodeOf(filled.status()) == Code::kMaxTimeMsExpired) {
      missing->Add("");
      cursor->results.reset();
      co_return absl::OkStatus();
    }
    if (filled.ok() && *filled == Results::Filled::kEnded) cursor->results.reset();
    if (!filled.ok() || *filled != Results::Filled::kWaiting) co_return filled.status();
    TERRANE_CO_RETURN_IF_ERROR(co_await AwaitPage(command, cursor));
  }
}

Task FillFirstBatch(Command& command, const StartCursor& start, Cursor* cursor, Batch* batch) {
  cursor->time_left = command.max_time;
  if (command.transaction != nullptr)
    cursor->snapshot = batch->reads_anew ? command.transaction->ForCall() : command.transaction->ForCursor();
  while (true) {
    Results& results = NewResults(command, cursor);
    ShortenIfCrowded(command, batch);
    results.AskFirstFor(*batch);
    start(&results, [kept = cursor->results](absl::Status status) { kept->Finish(std::move(status)); });
    const absl::Status status = co_await FillBatch(command, cursor, batch);
    if (!WasReplaced(command, status)) co_return status;
    cursor->results->Abandon(status);
    batch->Clear();
  }
}

absl::Status CheckCursorMemory(const Budget& memory) {
  if (memory.used() <= memory.limit()) return absl::OkStatus();
  return Error(Code::kExceededMemoryLimit, "the open cursors of this proxy hold more than ", memory.limit() >> 20,
               " MiB; close those that are not read to their end");
}

Task AnswerWithCursor(Command& command, const StartCursor& start, const CursorOptions& options) {
  auto cursor = std::make_shared<Cursor>();
  cursor->follows_own_writes = command.transaction_id && command.FollowsMongoDb() && !options.single_batch;
  Batch batch{.most_documents = options.batch_size,
              .may_be_short = !options.single_batch,
              .reads_anew = cursor->follows_own_writes};
  TERRANE_CO_RETURN_IF_ERROR(co_await FillFirstBatch(command, start, cursor.get(), &batch));
  absl::StatusOr<int64_t> id = 0;
  if (cursor->results != nullptr && !options.single_batch) {
    TERRANE_CO_RETURN_IF_ERROR(CheckCursorMemory(command.shared.cursor_memory));
    cursor->collection = command.collection;
    cursor->session = command.session;
    cursor->user = command.user();
    cursor->needs = command.entered_with();
    cursor->shape = access::ShapeOfCall(command.call());
    cursor->in_transaction = command.transaction_id.has_value();
    cursor->never_expires = options.never_expires;
    id = command.shared.cursors.Add(cursor, Clock::System()->Now());
  }
  if (id.ok()) AppendBatch(command, "firstBatch", batch.documents, *id);
  co_return id.status();
}

// Needs no cursor.
Task AnswerWithFirstMatch(Command& command, const v1::FindRequest& find) {
  v1::FindOneRequest request;
  request.set_collection(find.collection());
  request.set_filter(find.filter());
  request.set_projection(find.projection());
  if (find.has_read()) *request.mutable_read() = find.read();
  request.set_in_steps(true);
  if (find.search().in_index_order()) *request.mutable_search() = find.search();
  while (true) {
    v1::FindOneResponse response;
    const absl::Status status = co_await command.Call(&proxy::DocumentHandlers::FindOne, request, &response);
    if (!status.ok() && !WasReplaced(command, status)) co_return status;
    if (status.ok() && response.resume_token().empty()) {
      Budget::Share memory(&command.shared.answer_memory);
      TERRANE_CO_RETURN_IF_ERROR(ReserveAnswer(response.document().size(), &memory));
      const std::string_view found = response.document();
      AppendBatch(command, "firstBatch", std::span(&found, response.found() ? 1 : 0), 0);
      co_return status;
    }
    request.set_resume_token(response.resume_token());
  }
}

Task AnswerWithMatches(Command& command, const v1::FindRequest& find, const CursorOptions& options) {
  const StartCursor start = [&](Results* results, frames::Done done) {
    results->find = find;
    command.shared.proxy.documents->Find(results->call(), &results->find, results, std::move(done));
  };
  co_return co_await AnswerWithCursor(command, start, options);
}

// `stages` stand for the find. They get the collation of its filter.
std::string PipelineOfFind(const v1::FindRequest& find, const ArrayBuilder& stages) {
  return WithCollation(AskedCollation::OfFilter(find.filter()), stages.Finish());
}

// False also for a wrong pipeline.
bool ReachesOtherCollections(std::string_view stages) {
  const absl::StatusOr<query::Pipeline> pipeline = query::Pipeline::Parse(stages, /*now_ms=*/1);
  if (absl::IsResourceExhausted(pipeline.status())) return true;  // the proxy can run both kinds
  return pipeline.ok() && (pipeline->output() != nullptr || !pipeline->OtherCollections().empty());
}

// A collection that no shard stores shows the cluster or the profile, or is empty.
Task MakeUnstored(Command& command, Documents* documents) {
  if (ShowsUsersOrRoles(command)) co_return co_await ReadUsersOrRoles(command, documents);
  if (IsConfig(command.collection)) co_return co_await ReadConfig(command, documents);
  if (command.collection.starts_with("local.") && !IsProfile(command.collection))
    co_return ReadLocalCollection(command, documents);
  if (IsProfile(command.collection))
    *documents = command.shared.profiler.EntriesOf(access::DatabaseIn(command.collection));
  if (documents->empty()) co_return absl::OkStatus();
  TERRANE_CO_RETURN_IF_ERROR(
      command.Require(access::Need::On(command.collection, kReadsProfile, access::Need::Kind::kOne)));
  HideWrittenValues(command, documents);
  co_return absl::OkStatus();
}

// Mistakes in the pipeline are reported also if there are no documents.
Task ReadUnstored(Command& command, std::string_view pipeline, Documents* results) {
  TERRANE_CO_RETURN_IF_ERROR(co_await MakeUnstored(command, results));
  co_return co_await RunLocally(command, pipeline, results);
}

}  // namespace

void AppendBatch(Command& command, std::string_view name, const Documents& documents, int64_t id) {
  AppendBatch(command, name, std::vector<std::string_view>(documents.begin(), documents.end()), id);
}

void AppendBatch(Command& command, std::string_view name, std::span<const std::string_view> documents, int64_t id) {
  command.NoteBatch(id, std::ssize(documents));
  const auto head = [](Type type, std::string_view field, std::string* out) {
    document::AppendElementHead(static_cast<uint8_t>(type), field, out);
  };
  size_t bytes = command.collection.size() + 96;
  for (const std::string_view one : documents) bytes += one.size() + 10;
  std::string& cursor = command.first_field;
  cursor.reserve(bytes);
  head(Type::kDocument, "cursor", &cursor);
  const size_t start = document::OpenDocument(&cursor);
  head(Type::kArray, name, &cursor);
  const size_t array = document::OpenDocument(&cursor);
  for (size_t i = 0; i < documents.size(); ++i) {
    std::array<char, 24> element{static_cast<char>(Type::kDocument)};  // the name ends with one of the zeros
    const char* const end = std::to_chars(&element[1], &element.back(), i).ptr + 1;
    cursor.append(element.data(), static_cast<size_t>(end - element.data())).append(documents[i]);
  }
  document::CloseDocument(array, &cursor);
  if (const auto& missing = command.call().missing_shards(); missing != nullptr && missing->Any()) {
    head(Type::kBool, "partialResultsReturned", &cursor);
    cursor += '\1';
  }
  head(Type::kInt64, "id", &cursor);
  document::AppendLittle(id, &cursor);
  head(Type::kString, "ns", &cursor);
  cursor += Value::String(command.collection).view().bytes();
  if (command.snapshot_time) {
    head(Type::kTimestamp, "atClusterTime", &cursor);
    cursor += SnapshotTimeOf(command).view().bytes();
  }
  document::CloseDocument(start, &cursor);
}

Value SnapshotTimeOf(const Command& command) {
  const uint64_t time = command.transaction->time();
  // Without a collection, no shard has chosen a time.
  return TimestampOf(time != 0 ? time
                               : std::max(command.shared.proxy.hybrid_clock->Latest(),
                                          HybridSpan(command.shared.proxy.hybrid_clock->Present())));
}

CursorOptions ReadCursorOptions(Command& command, int64_t usual_batch_size) {
  Arguments fields("cursor", command.arguments.Document("cursor"));
  CursorOptions options{.batch_size = fields.Count("batchSize").value_or(usual_batch_size)};
  command.arguments.Fail(fields.Finish());
  return options;
}

Task AnswerWithFind(Command& command, const v1::FindRequest& find, const CursorOptions& options) {
  const bool one = find.limit() == 1 && options.batch_size > 0 && find.skip() == 0 && find.sort().empty() &&
                   find.search().hint_name().empty() && find.search().hint_key().empty() &&
                   command.call().missing_shards() == nullptr;
  Task stored = one ? AnswerWithFirstMatch(command, find) : AnswerWithMatches(command, find, options);
  const absl::Status status = co_await std::move(stored);
  if (!IsMissingCollection(status)) co_return status;
  ArrayBuilder stages = StagesOfFind(find);
  if ((IsConfig(command.collection) || IsProfile(command.collection) || ShowsUsersOrRoles(command) ||
       command.collection == "local.system.replset") &&
      !find.projection().empty())
    stages.Add(Builder().AppendDocument("$project", find.projection()));
  const std::string pipeline = PipelineOfFind(find, stages);
  Documents documents;
  TERRANE_CO_RETURN_IF_ERROR(co_await ReadUnstored(command, pipeline, &documents));
  co_return co_await AnswerWithDocuments(command, documents, options);
}

Task AnswerWithPipeline(Command& command, std::string_view pipeline, const CursorOptions& options) {
  Documents documents;
  if (!IsConfig(command.collection) || !ReachesOtherCollections(pipeline)) {
    const StartCursor start = StartPipeline(command, PipelineRequest(command, pipeline, options));
    const absl::Status status = co_await AnswerWithCursor(command, start, options);
    if (!IsMissingCollection(status)) co_return status;
  } else {
    TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));
  }
  TERRANE_CO_RETURN_IF_ERROR(co_await MakeUnstored(command, &documents));
  co_return co_await AnswerWithPipelineOver(command, documents, pipeline, options);
}

Task AnswerWithPipelineOver(Command& command, Documents& documents, std::string_view pipeline,
                            const CursorOptions& options) {
  if (IsConfig(command.collection) || !ReachesOtherCollections(pipeline)) {
    TERRANE_CO_RETURN_IF_ERROR(co_await RunLocally(command, pipeline, &documents));
    co_return co_await AnswerWithDocuments(command, documents, options);
  }
  ArrayBuilder array;
  for (const std::string& one : documents) array.AddDocument(one);
  ArrayBuilder stages;
  stages.Add(Object("$documents", Object("$literal", array)));
  for (const Field& stage : Fields(pipeline)) stages.Add(stage.value);
  v1::AggregateRequest request = PipelineRequest(command, stages.Finish(), options);
  request.set_collection(StrCat(command.request.database, proxy::kWithoutCollection));
  const StartCursor start = StartPipeline(command, std::move(request));
  co_return co_await AnswerWithCursor(command, start, options);
}

Task AnswerWithDocuments(Command& command, Documents& documents, const CursorOptions& options) {
  const StartCursor start = [&](Results* results, const frames::Done& done) {
    proxy::FoundPage page;
    for (const std::string& one : std::exchange(documents, {})) page.documents.Add(one);
    results->Write(std::move(page));
    done(absl::OkStatus());
  };
  co_return co_await AnswerWithCursor(command, start, options);
}

Task AnswerWithMore(Command& command, int64_t id, int64_t batch_size) {
  Cursors& cursors = command.shared.cursors;
  const absl::StatusOr<std::shared_ptr<Cursor>> borrowed = cursors.Borrow(id, command.collection, command.user());
  if (!borrowed.ok()) co_return borrowed.status();
  Cursor* const cursor = borrowed->get();
  if (command.transaction != (cursor->in_transaction ? cursor->snapshot->transaction : nullptr)) {
    cursors.GiveBack(id, Clock::System()->Now());
    co_return Error(Code::kInvalidOptions,
                    "getMore must run in the transaction that has opened the cursor, or in none if none has");
  }
  if (cursor->changes != nullptr) co_return co_await AnswerWithMoreChanges(command, id, cursor, batch_size);
  if (absl::Status right =
          command.Require(access::Need::On(cursor->collection, cursor->needs, access::Need::Kind::kOne));
      !right.ok()) {
    cursors.GiveBack(id, Clock::System()->Now());
    co_return right;
  }
  access::ContinueQuery(command.call(), cursor->shape);
  if (cursor->tail != nullptr) co_return co_await AnswerWithMoreOfTail(command, id, cursor->tail.get(), batch_size);
  command.call().AllowMissingShards(cursor->results->call().missing_shards());
  Batch batch{.most_documents = batch_size,
              .is_streamed = command.request.allows_more_answers && !cursor->in_transaction,
              .reads_anew = cursor->follows_own_writes};
  const absl::Status status = co_await FillBatch(command, cursor, &batch);
  const bool stays_open = status.ok() && cursor->results != nullptr;
  command.repeats = stays_open && batch.is_streamed;
  if (stays_open) {
    cursors.GiveBack(id, Clock::System()->Now());
  } else {
    cursors.Kill(id);
  }
  if (status.ok()) AppendBatch(command, "nextBatch", batch.documents, stays_open ? id : 0);
  const bool gone = IsMissingCollection(status) || ErrorKindOf(status) == ErrorKind::kForeignResumeToken;
  co_return gone
      ? Error(Code::kQueryPlanKilled, "collection ", command.collection, " was dropped, renamed or resharded")
      : status;
}

Task ReadAll(Command& command, std::string_view pipeline, const CursorOptions& options, Documents* results) {
  const StartCursor start = StartPipeline(command, PipelineRequest(command, pipeline, options));
  Cursor cursor;
  Batch batch{.may_be_short = false};
  const absl::Status status = co_await FillFirstBatch(command, start, &cursor, &batch);
  if (IsMissingCollection(status)) co_return co_await ReadUnstored(command, pipeline, results);
  if (status.ok() && cursor.results != nullptr) {
    co_return Error(Code::kBsonObjectTooLarge, "the result of ", command.name,
                    " has more than 16 MiB; use an aggregation with $group");
  }
  results->assign(batch.documents.begin(), batch.documents.end());
  co_return status;
}

Task ReadEach(Command& command, std::string_view pipeline, const std::function<bool(std::string_view)>& take) {
  const StartCursor start = StartPipeline(command, PipelineRequest(command, pipeline, CursorOptions()));
  Cursor cursor;
  Batch batch{.most_bytes = kSmallBatchBytes};
  TERRANE_CO_RETURN_IF_ERROR(co_await FillFirstBatch(command, start, &cursor, &batch));
  while (std::ranges::all_of(batch.documents, take) && cursor.results != nullptr) {
    batch.Clear();
    TERRANE_CO_RETURN_IF_ERROR(co_await FillBatch(command, &cursor, &batch));
  }
  co_return absl::OkStatus();
}

Task ReadBatches(Command& command, std::string_view pipeline, const std::function<Task(const Batch&)>& take) {
  const StartCursor start = StartPipeline(command, PipelineRequest(command, pipeline, CursorOptions()));
  Cursor cursor;
  Batch batch{.most_bytes = kSmallBatchBytes};
  TERRANE_CO_RETURN_IF_ERROR(co_await FillFirstBatch(command, start, &cursor, &batch));
  while (true) {
    if (!batch.documents.empty()) TERRANE_CO_RETURN_IF_ERROR(co_await take(batch));
    if (cursor.results == nullptr) co_return absl::OkStatus();
    batch.Clear();
    TERRANE_CO_RETURN_IF_ERROR(co_await FillBatch(command, &cursor, &batch));
  }
}

}  // namespace terrane::mongo
