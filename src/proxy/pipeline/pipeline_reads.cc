#include "proxy/pipeline/pipeline_reads.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "cluster/access/mongo_roles.h"
#include "common/base/error_kind.h"
#include "common/base/utf8.h"
#include "document/pipeline/needs.h"
#include "proxy/read/by_value.h"
#include "proxy/read/find_plan.h"
#include "proxy/read/find_stream.h"
#include "proxy/read/plan_collector.h"
#include "proxy/read/sorted_order.h"
#include "proxy/route/key_order.h"
#include "proxy/route/replaced.h"
#include "proxy/route/router.h"
#include "proxy/transaction/transaction.h"
#include "proxy/within_rights.h"

namespace terrane::proxy {
namespace {

// The executor has few threads, which also resume held requests.
constexpr std::chrono::milliseconds kPipelineTurn{20};
constexpr int64_t kQuickInputBytes = 32 << 10;

int64_t InputBytesOf(const PackedStrings& page) {
  constexpr int64_t kBytesBeside = 128;  // the fixed cost of a page or document
  return kBytesBeside * (1 + std::ssize(page)) + static_cast<int64_t>(page.bytes());
}

}  // namespace

struct PipelineReads::Reading {
  std::string collection;
  query::Pipeline part;
  std::optional<query::SortedRead> sorted;  // set: instead of `part`
  std::shared_ptr<Walk> walk;               // null: it has not begun
  bool awaits_page = false;
  PackedStrings page;
  size_t next = 0;                  // in the page
  std::optional<absl::Status> end;  // set: no page follows
  bool is_requested = false;
  bool is_abandoned = false;
  bool is_reopened = false;
  std::optional<Lookup> lookup{};  // of a unique value in its filter
  Lookup fruitless{};              // the last one whose document has not matched
};

class PipelineReads::Reader final : public query::Source {
 public:
  Reader(PipelineReads* reads, Reading reading)
      : reads_(*reads), reading_(std::make_shared<Reading>(std::move(reading))) {}
  ~Reader() override {
    reading_->is_abandoned = true;
    if (reading_->walk != nullptr && !reading_->awaits_page) reading_->walk->Stop();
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
  return context_.has_no_order || !context_.statement.ShardsCanSort(read.filter)
             ? nullptr
             : std::make_unique<Reader>(this, Reading{collection, {}, read});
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

void PipelineReads::BeginTurn() {
  turn_ends_ = context_.statement.clock().Now() + kPipelineTurn;
  has_paused_ = false;
}

bool PipelineReads::WantsPause() {
  has_paused_ = context_.statement.clock().Now() >= turn_ends_;
  return has_paused_;
}

void PipelineReads::Continue() {
  for (const std::shared_ptr<Reading>& reading : std::exchange(wanted_, {})) Request(reading);
  if (has_paused_ || !context_.strand->is_waiting()) context_.strand->StepAgain();
}

std::string PipelineReads::FullName(const std::string& collection) const {
  if (IsOfStatement(collection)) return context_.collection;
  return StrCat(access::DatabaseIn(context_.collection), ".", collection.empty() ? source_ : collection);
}

void PipelineReads::Request(const std::shared_ptr<Reading>& reading) {
  if (reading->is_abandoned) return;
  if (reading->walk != nullptr) return NextPage(reading);
  const auto known = known_.find(reading->collection);
  if (known == known_.end()) return Open(reading);
  StatementContext statement = context_.statement;
  statement.collection = known->second.collection;
  statement.follows_collection = known->second.has_answered;
  absl::Status status;
  if (statement.collection != nullptr && statement.collection->is_view()) {
    status = rpc::WithReason(
        Unavailable("the view ", FullName(reading->collection), " has changed meanwhile; send the request again"),
        v1::ErrorDetail::COLLECTION_REPLACED);
  } else if (statement.collection != nullptr) {
    if (!reading->lookup && BeginLookup(statement, reading)) return;
    const std::optional<query::SortedRead>& sorted = reading->sorted;
    status = sorted ? WalkSorted(statement, *sorted, reading.get()) : WalkRanges(statement, reading.get());
    if (status.ok()) return NextPage(reading);
  }
  reading->end = status;
}

bool PipelineReads::BeginLookup(StatementContext statement, const std::shared_ptr<Reading>& reading) {
  if (statement.collection->global_indexes.empty()) return false;
  const std::optional<query::SortedRead>& sorted = reading->sorted;
  const document::ShardKeyPattern& pattern = statement.collection->pattern;
  const absl::StatusOr<FilterPlan> keys =
      sorted ? PlanFilter(pattern, sorted->filter, sorted->now_ms)
             : PlanFilter(pattern, query::FirstMatchesOf(reading->part).filter, reading->part.now_ms());
  const std::optional<NamedValue> value =
      keys.ok() ? ValueToLookUp(statement, *keys, OptionsFor(reading->collection), context_.read) : std::nullopt;
  if (!value) return false;
  const auto found = [this, reading](const absl::StatusOr<Lookup>& lookup) {
    if (!lookup.ok()) return Ended(reading, lookup.status());
    if (lookup->is_known && *lookup == reading->fruitless) {
      reading->end = absl::OkStatus();
      return;
    }
    reading->lookup = *lookup;
    Request(reading);
  };
  statement.deadline = context_.deadline();
  WhenEnded(LookUpFor(std::move(statement), *value, context_.read), context_.strand->Await(found));
  return true;
}

void PipelineReads::Open(const std::shared_ptr<Reading>& reading) {
  const std::string name = FullName(reading->collection);
  const auto opened = [this, reading, name](const absl::StatusOr<std::shared_ptr<const OpenCollection>>& collection) {
    const frames::Call* const caller = context_.statement.caller;
    const std::shared_ptr<InTransaction> in = caller != nullptr ? InTransaction::Of(*caller) : nullptr;
    const absl::Status status = in != nullptr ? in->transaction->NoteOpened(name, collection) : collection.status();
    if (!status.ok() && !IsNoSuchCollection(status)) {
      reading->end = status;
      return;
    }
    known_.try_emplace(reading->collection, Known{.collection = collection.value_or(nullptr)});
    Request(reading);
  };
  context_.statement.environment->catalog->OpenFor(context_.statement.caller, name, context_.deadline(),
                                                   context_.strand->Await(opened));
}

// Hints and explain are about the pipeline's own collection.
v1::SearchOptions PipelineReads::OptionsFor(const std::string& collection) const {
  v1::SearchOptions options = collection.empty() ? context_.search : v1::SearchOptions();
  if (!source_.empty()) options.clear_distinct();
  options.set_of_driver(context_.search.of_driver());
  options.set_in_index_order(context_.search.in_index_order());
  return options;
}

absl::Status PipelineReads::WalkRanges(const StatementContext& statement, Reading* reading) const {
  TERRANE_ASSIGN_OR_RETURN(
      FilterPlan keys,
      PlanFilter(statement.collection->pattern, query::FirstMatchesOf(reading->part).filter, reading->part.now_ms()));
  if (reading->lookup) reading->lookup->Narrow(&keys);
  std::deque<WalkPiece> pieces;
  // The pipeline has its own filter, so this one is never sent. It lets the ranges of a chunk be requested together.
  const auto shared = std::make_shared<const std::string>();
  for (const KeyRange& range : keys.ranges) pieces.push_back({range, "", shared});
  v1::ShardAggregateRequest request;
  TERRANE_ASSIGN_OR_RETURN(*request.mutable_pipeline(), VisiblePart(statement, reading->part));
  *request.mutable_read() = context_.read;
  *request.mutable_search() = OptionsFor(reading->collection);
  if (!IsOfStatement(reading->collection) || !ignores_order_of_fields_)
    request.mutable_search()->clear_in_index_order();
  const auto note_work = [plans = statement.plans, examined = examined_](v1::ShardAggregateResponse& page) {
    *examined += page.work().keys() + page.work().documents();
    if (plans != nullptr) plans->Add(page.plans());
  };
  reading->walk = WalkInKeyOrder({statement.environment->calls, statement.Scope(), context_.deadline},
                                 std::move(pieces), kAggregate, std::move(request), note_work);
  return absl::OkStatus();
}

absl::Status PipelineReads::WalkSorted(const StatementContext& statement, const query::SortedRead& read,
                                       Reading* reading) const {
  TERRANE_ASSIGN_OR_RETURN(FilterPlan keys, PlanFilter(statement.collection->pattern, read.filter, read.now_ms));
  if (reading->lookup) reading->lookup->Narrow(&keys);
  v1::ShardSortedRequest request;
  request.set_filter(VisibleMatches(statement, read.filter));
  request.set_now_ms(read.now_ms);
  request.set_sort(read.sort);
  request.set_skip(read.skip);
  request.set_limit(read.limit);
  request.set_projection(read.projection);
  // $sort keeps ties in key order. Drivers do not expect that.
  if (!context_.search.of_driver()) {
    request.mutable_order()->set_fields(read.sort);
    request.mutable_order()->set_descending_keys(read.descending_keys);
  }
  if (!read.preferred.empty()) PreferOrder(read.preferred, &request);
  *request.mutable_read() = context_.read;
  *request.mutable_search() = OptionsFor(reading->collection);
  if (IsUtf8(read.distinct)) request.mutable_search()->set_distinct(read.distinct);
  // Of the later stages, only a group is sure not to see the order of fields.
  if (read.distinct.empty()) request.mutable_search()->clear_in_index_order();
  request.mutable_search()->set_keeps_failures(read.keeps_failures);
  const auto note_work = [examined = examined_](const v1::SearchWork& work) {
    *examined += work.keys() + work.documents();
  };
  reading->walk = WalkInSortOrder(statement, context_.deadline, keys.ranges, std::move(request), note_work);
  return absl::OkStatus();
}

void PipelineReads::NextPage(const std::shared_ptr<Reading>& reading) {
  const auto take = [this, reading, quick_bytes = quick_bytes_](absl::StatusOr<WalkPage> answer) {
    if (answer.ok() && answer->no_order) answer = query::NoOrder();
    const int64_t bytes = answer.ok() && quick_bytes > 0 ? InputBytesOf(answer->documents) : quick_bytes;
    Strand::Task task = [this, reading, bytes, page = std::make_shared<absl::StatusOr<WalkPage>>(std::move(answer))] {
      reading->awaits_page = false;
      quick_bytes_ = std::max<int64_t>(0, quick_bytes_ - bytes);
      if (!page->ok()) return Ended(reading, page->status());
      if (const auto known = known_.find(reading->collection); known != known_.end()) known->second.has_answered = true;
      reading->page = std::move((*page)->documents);
      reading->next = 0;
      reading->is_requested = false;
      if (!reading->page.empty()) reading->lookup = Lookup();
      if ((*page)->is_last && reading->lookup && reading->lookup->is_known && reading->lookup->entry) {
        // Another document may have taken the value since.
        reading->fruitless = *reading->lookup;
        reading->lookup.reset();
        return reading->walk.reset();
      }
      if ((*page)->is_last) reading->end = absl::OkStatus();
      if (reading->is_abandoned && reading->walk != nullptr) reading->walk->Stop();
    };
    context_.strand->Arrive(std::move(task), bytes < quick_bytes);
  };
  reading->awaits_page = true;
  context_.strand->Expect();
  reading->walk->Next(take);
}

void PipelineReads::Ended(const std::shared_ptr<Reading>& reading, const absl::Status& status) {
  reading->walk.reset();
  reading->lookup.reset();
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
      return;
    }
    if (!has_lost_name || !has_answered) known_.erase(reading->collection);
    return Request(reading);
  }
  if (!is_own && IsNoSuchCollection(status) && !has_answered && !std::exchange(reading->is_reopened, true)) {
    // The routes were old. They are newer now.
    known_.erase(reading->collection);
    return Request(reading);
  }
  const bool may_begin_again = is_own && !(writes_ && has_answered);
  reading->end = may_begin_again ? status : UnlessGone(status, FullName(reading->collection));
}

}  // namespace terrane::proxy
