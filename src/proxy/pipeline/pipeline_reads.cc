#include "proxy/pipeline/pipeline_reads.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "cluster/access/mongo_roles.h"
#include "common/base/error_kind.h"
#include "common/base/utf8.h"
#include "document/pipeline/needs.h"
#include "proxy/read/find_stream.h"
#include "proxy/read/plan_collector.h"
#include "proxy/read/query_plan.h"
#include "proxy/route/replaced.h"
#include "proxy/route/router.h"
#include "proxy/transaction/transaction.h"
#include "proxy/within_rights.h"

namespace terrane::proxy {
namespace {

// The executor has few threads, which also resume held requests.
constexpr std::chrono::milliseconds kPipelineTurn{20};
constexpr int64_t kQuickInputBytes = 32 << 10;
// A join may never need a shard that does not answer.
constexpr std::chrono::milliseconds kPatienceWithConfirmation{500};

int64_t InputBytesOf(const PackedStrings& page) {
  constexpr int64_t kBytesBeside = 128;  // the fixed cost of a page or document
  return kBytesBeside * (1 + std::ssize(page)) + static_cast<int64_t>(page.bytes());
}

}  // namespace

struct PipelineReads::Reading {
  std::string collection;
  query::Pipeline part;
  std::optional<query::SortedRead> sorted;  // set: instead of `part`
  std::unique_ptr<Search> search;           // null: it has not begun
  PackedStrings page;
  size_t next = 0;                  // in the page
  std::optional<absl::Status> end;  // set: no page follows
  bool is_requested = false;
  bool is_reopened = false;
  // Of a paced read: as in query::Pace, and what it has got for that batch.
  uint64_t batch = 0;
  uint64_t changes = 0;
  int64_t documents = 0;
  int64_t bytes = 0;
};

class PipelineReads::Reader final : public query::Source {
 public:
  Reader(PipelineReads* reads, Reading reading)
      : reads_(*reads), reading_(std::make_shared<Reading>(std::move(reading))) {}
  ~Reader() override {
    std::erase(reads_.wanted_, reading_);
    reading_->search.reset();
  }

  absl::StatusOr<query::Pulled> Pull(std::string* document) override {
    Reading& reading = *reading_;
    if (reading.next < reading.page.size()) {
      document->assign(reading.page[reading.next++]);
      return query::Pulled::kDocument;
    }
    if (reading.end) {
      TERRANE_RETURN_IF_ERROR(*reading.end);
      return query::Pulled::kEnd;
    }
    if (!std::exchange(reading.is_requested, true)) reads_.wanted_.push_back(reading_);
    return query::Pulled::kWaiting;
  }
  const std::shared_ptr<Reading>& reading() const { return reading_; }

 private:
  PipelineReads& reads_;
  const std::shared_ptr<Reading> reading_;
};

PipelineReads::PipelineReads(const PipelineContext* context, const query::Pipeline& whole, bool is_light)
    : context_(*context),
      writes_(whole.output() != nullptr),
      ignores_order_of_fields_(query::IgnoresOrderOfFields(whole)),
      quick_bytes_(is_light ? kQuickInputBytes : 0) {
  known_[""].collection = context_.statement.collection;
}

std::unique_ptr<query::Source> PipelineReads::Read(const std::string& collection, const query::Pipeline& part) {
  return std::make_unique<Reader>(this, Reading{collection, part});
}

std::unique_ptr<query::Source> PipelineReads::ReadSorted(const std::string& collection, const query::SortedRead& read) {
  if (!read.in_key_order && (context_.has_no_order || !context_.statement.ShardsCanSort(read.filter))) return nullptr;
  auto reader = std::make_unique<Reader>(this, Reading{collection, {}, read});
  if (read.is_paced) paced_ = reader->reading();
  return reader;
}

absl::StatusOr<std::optional<query::View>> PipelineReads::ViewOf(const std::string& collection,
                                                                 const query::Pipeline& reader) {
  if (IsOfStatement(collection) && !context_.statement.collection->is_view()) return std::nullopt;
  if (views_ == nullptr) views_ = context_.statement.environment->calls->table->Get();
  const routing::CollectionRoutes* const routes = views_->FindCollection(FullName(collection));
  if (routes == nullptr || routes->options == nullptr || !routes->options->has_view_on()) return std::nullopt;
  const v1::CollectionOptions& view = *routes->options;
  if (view.collation() != reader.collation().ToBson())
    return Invalid(ErrorKind::kNotForViews, "a query must have the collation of the view ", routes->name);
  const frames::Call* const caller = context_.statement.caller;
  const std::string stages =
      access::WithUserRoles(view.pipeline(), caller == nullptr ? nullptr : caller->user_roles().get());
  TERRANE_ASSIGN_OR_RETURN(query::Pipeline pipeline, query::Pipeline::Parse(stages, reader.now_ms()));
  if (!collection.empty()) return query::View{view.view_on(), std::move(pipeline)};
  // The empty name passes on to the source. So a hint does not reach a $lookup in the same collection.
  source_ = view.view_on();
  known_.erase(collection);
  return query::View{collection, std::move(pipeline)};
}

bool PipelineReads::HasHintedOrder(const std::string& collection) const {
  return collection.empty() && HintsOrder(context_.search);
}

std::string PipelineReads::PreferredOrder(const std::string& collection, const query::SortedRead& read) const {
  const OpenCollection* const own = context_.statement.collection.get();
  // A $merge into its own collection would meet the changed documents again.
  if (!IsOfStatement(collection) || writes_ || !context_.search.in_index_order() || own == nullptr ||
      own->definitions == nullptr)
    return "";
  // The read reports a wrong filter.
  const absl::StatusOr<FilterPlan> keys = PlanFilter(own->pattern, read.filter, read.now_ms);
  return keys.ok() ? proxy::PreferredOrder(*own, context_.search, *keys) : "";
}

bool PipelineReads::LacksNaturalOrder(const std::string& collection, const query::SortedRead& read) const {
  const auto known = known_.find(collection);
  std::shared_ptr<const OpenCollection> opened = known != known_.end() ? known->second.collection : nullptr;
  if (opened == nullptr) {
    const auto map = context_.statement.environment->calls->table->Get();
    const routing::CollectionRoutes* const routes = map->FindCollection(FullName(collection));
    if (routes == nullptr || !routes->spread) return false;
    opened = context_.statement.environment->catalog->Known(routes->id).value_or(nullptr);
  }
  if (opened == nullptr || !opened->pattern.is_spread()) return false;
  const absl::StatusOr<FilterPlan> keys = PlanFilter(opened->pattern, read.filter, read.now_ms);
  return keys.ok() && proxy::LacksNaturalOrder(*opened, *keys);
}

void PipelineReads::NoteMerge(const std::string& collection, const query::Pipeline& merge) {
  if (collection.empty() && context_.statement.plans != nullptr)
    context_.statement.plans->SetMergeStages(merge.StepNames());
}

std::vector<NamedView> PipelineReads::ViewsReadBy(const query::Pipeline& whole) {
  const std::string_view database = access::DatabaseIn(context_.collection);
  const OpenCollection* const own = context_.statement.collection.get();
  std::vector<std::string> names = whole.OtherCollections();
  if (own != nullptr && own->is_view()) names.push_back(context_.collection.substr(database.size() + 1));
  if (views_ == nullptr && !names.empty()) views_ = context_.statement.environment->calls->table->Get();
  std::vector<NamedView> views;
  for (size_t i = 0; i < names.size(); ++i) {
    const routing::CollectionRoutes* const routes = views_->FindCollection(StrCat(database, ".", names[i]));
    if (routes == nullptr || routes->options == nullptr || !routes->options->has_view_on() ||
        std::ranges::count(views, routes->id, &NamedView::id) > 0)
      continue;
    views.push_back({routes->id, routes->name_revision});
    names.insert(names.end(), routes->options->reads().begin(), routes->options->reads().end());
  }
  return views;
}

void PipelineReads::BeginBatch(const Room& room) {
  const std::shared_ptr<InTransaction> in = InTransaction::Of(*context_.statement.caller);
  if (pace_ && context_.moment != nullptr) context_.moment->Renew();
  const auto bytes = static_cast<int64_t>(std::min<size_t>(room.bytes, INT64_MAX));
  pace_ = query::Pace{.only_finds = in == nullptr,
                      .batch = pace_ ? pace_->batch + 1 : 1,
                      .changes = in != nullptr ? in->transaction->WithChanges(std::mem_fn(&WriteSet::step)) : 0,
                      .documents = {room.documents, room.documents},
                      .bytes = {bytes, bytes}};
}

void PipelineReads::SettlePace() {
  if (pace_ && pace_->only_finds && paced_ == nullptr) pace_.reset();
}

bool PipelineReads::IsBatchFull() const {
  if (!pace_ || (pace_->documents.left > 0 && pace_->bytes.left > 0)) return false;
  // Then no result follows, and the client learns that with this batch.
  return !(pace_->only_finds && paced_->end && paced_->end->ok() && paced_->next == paced_->page.size());
}

void PipelineReads::NoteResult(size_t bytes) {
  if (!pace_) return;
  --pace_->documents.left;
  pace_->bytes.left -= static_cast<int64_t>(bytes + Room::kBytesBeside);
}

void PipelineReads::BeginTurn() {
  turn_ends_ = context_.statement.clock().Now() + kPipelineTurn;
  has_paused_ = false;
}

bool PipelineReads::WantsPause() {
  has_paused_ = context_.statement.clock().Now() >= turn_ends_;
  return has_paused_;
}

Task<> PipelineReads::Continue() {
  std::vector<std::shared_ptr<Reading>> asked = std::exchange(wanted_, {});
  for (const std::shared_ptr<Reading>& reading : asked) {
    if (reading->search != nullptr) continue;
    const absl::Status begun = co_await Begin(reading.get());
    if (reading->search == nullptr) reading->end = begun;
  }
  std::erase_if(asked, [](const auto& reading) { return reading->search == nullptr; });
  std::vector<Task<absl::StatusOr<WalkPage>>> pages;
  pages.reserve(asked.size());
  for (const auto& reading : asked) pages.push_back(reading->search->Next(RoomOfPage(reading.get())));
  bool has_passed = false;
  for (size_t i = 0; i < asked.size(); ++i) {
    absl::StatusOr<WalkPage> page = co_await pages[i];
    if (page.ok() && page->no_order) page = query::NoOrder();
    // No other page could be read at its time.
    if (page.ok() && !page->is_last && !page->is_full && context_.moment != nullptr) {
      const Moment::State moment = context_.moment->state();
      if (moment.time == 0 && moment.changes == 0 && !moment.is_over) page = MomentPassed();
    }
    quick_bytes_ = page.ok() ? quick_bytes_ - InputBytesOf(page->documents) : 0;
    has_passed = has_passed || IsMomentPassed(page.status());
    if (page.ok()) {
      Take(asked[i].get(), *std::move(page));
    } else if (IsMomentPassed(page.status()) || Failed(asked[i].get(), page.status())) {
      wanted_.push_back(asked[i]);
    }
  }
  if (has_passed) {
    must_begin_again_ = may_begin_again_;
    co_await Callback<bool>([&](auto then) { context_.moment->Advance(then); });
    // The results so far are of the earlier moment, so they end the batch.
    if (pace_ && pace_->documents.left != pace_->documents.whole) pace_->documents.left = 0;
  }
  if (quick_bytes_ > 0 && !asked.empty() && !has_paused_) co_return absl::OkStatus();
  co_return co_await OnExecutor(context_.environment().executor);
}

Task<> PipelineReads::ConfirmMomentOfJoin() {
  const bool joins = known_.size() > known_.count("");
  if (!joins || context_.moment == nullptr || context_.moment->state().is_over) co_return absl::OkStatus();
  StatementContext statement = context_.statement;
  const auto until = std::min<MonotonicTime>(context_.deadline(), statement.clock().Now() + kPatienceWithConfirmation);
  bool holds = true;
  for (const auto& [name, known] : known_) {
    if (!known.has_answered || !holds) continue;
    statement.collection = known.collection;
    Query all{.read = context_.read};
    TERRANE_CO_ASSIGN_OR_RETURN(all.keys, PlanFilter(known.collection->pattern, "", statement.NowMs()));
    const auto deadline = [until] { return until; };
    Search search(statement, std::move(all), {}, deadline, context_.moment);
    const absl::StatusOr<bool> confirmed = co_await search.ConfirmMoment();
    holds = confirmed.value_or(true);
  }
  Moment& moment = *context_.moment;
  const uint64_t changes = moment.state().changes;
  co_await Callback<bool>([&](auto then) { holds ? moment.Settle(then) : moment.Advance(then); });
  must_begin_again_ = moment.state().changes != changes;
  co_return co_await OnExecutor(context_.environment().executor);
}

std::string PipelineReads::FullName(const std::string& collection) const {
  if (IsOfStatement(collection)) return context_.collection;
  return StrCat(access::DatabaseIn(context_.collection), ".", collection.empty() ? source_ : collection);
}

// Sets the reading's search, unless there is no such collection.
Task<> PipelineReads::Begin(Reading* reading) {
  StatementContext statement = context_.statement;
  if (!known_.contains(reading->collection)) {
    const std::string name = FullName(reading->collection);
    const auto opened = co_await Callback<absl::StatusOr<std::shared_ptr<const OpenCollection>>>(
        [&](auto then) { statement.environment->catalog->OpenFor(statement.caller, name, context_.deadline(), then); });
    const std::shared_ptr<InTransaction> in = InTransaction::Of(*statement.caller);
    const absl::Status status = in != nullptr ? in->transaction->NoteOpened(name, opened) : opened.status();
    if (!status.ok() && !IsNoSuchCollection(status)) co_return status;
    known_[reading->collection].collection = opened.value_or(nullptr);
  }
  const Known& known = known_[reading->collection];
  if (known.collection == nullptr) co_return absl::OkStatus();
  if (known.collection->is_view()) {
    co_return rpc::WithReason(
        Unavailable("the view ", FullName(reading->collection), " has changed meanwhile; send the request again"),
        v1::ErrorDetail::COLLECTION_REPLACED);
  }
  statement.collection = known.collection;
  statement.follows_collection = known.has_answered;
  TERRANE_CO_ASSIGN_OR_RETURN(Query query, QueryOf(statement, *reading));
  const Place start = reading->sorted ? Place{"", reading->sorted->skip, reading->sorted->limit} : Place();
  const auto note = [examined = examined_](const v1::SearchWork& work) { *examined += work.keys() + work.documents(); };
  reading->search =
      std::make_unique<Search>(std::move(statement), std::move(query), start, context_.deadline, context_.moment, note);
  co_return absl::OkStatus();
}

// Hints and explain are about the pipeline's own collection.
v1::SearchOptions PipelineReads::OptionsFor(const std::string& collection) const {
  v1::SearchOptions options = collection.empty() ? context_.search : v1::SearchOptions();
  if (!source_.empty()) options.clear_distinct();
  options.set_of_driver(context_.search.of_driver());
  options.set_in_index_order(context_.search.in_index_order());
  return options;
}

absl::StatusOr<Query> PipelineReads::QueryOf(const StatementContext& statement, const Reading& reading) const {
  const document::ShardKeyPattern& pattern = statement.collection->pattern;
  Query query{.is_of_pipeline = true, .read = context_.read, .options = OptionsFor(reading.collection)};
  if (!reading.sorted) {
    query.gives = Query::Gives::kResultsOfPipeline;
    TERRANE_ASSIGN_OR_RETURN(query.keys,
                             PlanFilter(pattern, query::FirstMatchesOf(reading.part).filter, reading.part.now_ms()));
    TERRANE_ASSIGN_OR_RETURN(query.pipeline, VisiblePart(statement, reading.part));
    if (!IsOfStatement(reading.collection) || !ignores_order_of_fields_) query.options.clear_in_index_order();
    return query;
  }
  const query::SortedRead& read = *reading.sorted;
  TERRANE_ASSIGN_OR_RETURN(query.keys, PlanFilter(pattern, read.filter, read.now_ms));
  query.keys.now_ms = read.now_ms;
  query.filter = VisibleMatches(statement, read.filter);
  query.projection = read.projection;
  query.sort = read.sort;
  query.preferred = read.preferred;
  query.is_sorted = !read.in_key_order;
  if (query.is_sorted && read.sort.empty()) {
    query.needs_order_of_ids = proxy::LacksNaturalOrder(*statement.collection, query.keys);
    if (query.needs_order_of_ids && query.preferred.empty() && !HintsOrder(query.options))
      query.preferred = BsonOfIdOrder();
  }
  // $sort keeps ties in key order. Drivers do not expect that.
  if (!context_.search.of_driver()) {
    query.order.emplace().set_fields(read.sort);
    query.order->set_descending_keys(read.descending_keys);
  }
  if (IsUtf8(read.distinct)) query.options.set_distinct(read.distinct);
  // Of the later stages, only a group is sure not to see the order of fields.
  if (read.distinct.empty()) query.options.clear_in_index_order();
  query.options.set_keeps_failures(read.keeps_failures);
  return query;
}

Room PipelineReads::RoomOfPage(Reading* reading) const {
  if (!pace_ || !reading->sorted || !reading->sorted->is_paced) return {};
  const bool has_written = std::exchange(reading->changes, pace_->changes) != pace_->changes;
  if (!pace_->only_finds && (has_written || reading->batch == 0)) reading->search->ReadAnew();
  if (std::exchange(reading->batch, pace_->batch) != pace_->batch) reading->documents = reading->bytes = 0;
  // Without a limit, the shards choose the size of a page.
  return {pace_->documents.whole == INT64_MAX ? INT64_MAX : pace_->documents.Next(reading->documents),
          static_cast<size_t>(pace_->bytes.Next(reading->bytes))};
}

void PipelineReads::Take(Reading* reading, WalkPage page) {
  if (const auto known = known_.find(reading->collection); known != known_.end()) known->second.has_answered = true;
  reading->page = std::move(page.documents);
  reading->documents += std::ssize(reading->page);
  reading->bytes += static_cast<int64_t>(reading->page.bytes());
  reading->next = 0;
  reading->is_requested = false;
  if (page.is_last) reading->end = absl::OkStatus();
}

bool PipelineReads::Failed(Reading* reading, const absl::Status& status) {
  reading->search.reset();
  const bool is_own = IsOfStatement(reading->collection);
  const auto known = known_.find(reading->collection);
  const bool has_answered = known != known_.end() && known->second.has_answered;
  if (IsCollectionReplaced(status)) {  // before the first page
    const bool has_lost_name =
        known != known_.end() && known->second.collection != nullptr &&
        !context_.statement.environment->calls->table->Get()->IsReplaced(known->second.collection->id);
    // The plan rests on the options of the statement's collection, so the whole statement begins again.
    if (has_lost_name && is_own && !has_answered) {
      reading->end = status;
      return false;
    }
    if (!has_lost_name || !has_answered) known_.erase(reading->collection);
    return true;
  }
  if (!is_own && IsNoSuchCollection(status) && !has_answered && !std::exchange(reading->is_reopened, true)) {
    // The routes were old. They are newer now.
    known_.erase(reading->collection);
    return true;
  }
  const bool may_begin_again = is_own && !(writes_ && has_answered);
  reading->end = may_begin_again ? status : UnlessGone(status, FullName(reading->collection));
  return false;
}

}  // namespace terrane::proxy
