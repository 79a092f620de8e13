#include "proxy/pipeline/pipeline_reads.h"

#include <chrono>
#include <optional>
#include <utility>

#include "access/roles.h"
#include "proxy/route/page_walk.h"
#include "proxy/route/replaced.h"
#include "proxy/route/router.h"
#include "proxy/transaction/transaction.h"

namespace terrane::proxy {
namespace {

using AggregateWalk = PageWalk<v1::ShardAggregateRequest, v1::ShardAggregateResponse>;

// The executor has few threads, which also resume held requests.
constexpr std::chrono::milliseconds kPipelineTurn{20};

}  // namespace

struct PipelineReads::Reading {
  std::string collection;
  query::Pipeline part;
  v1::ShardAggregateResponse page;
  int next = 0;                     // in the page
  AggregateWalk::GoOn go_on;        // null: the walk has not begun, has ended, or a page is on its way
  std::optional<absl::Status> end;  // set: no page follows
  bool is_requested = false;
  bool is_abandoned = false;
  bool is_reopened = false;
};

class PipelineReads::Reader final : public query::Source {
 public:
  Reader(PipelineReads* reads, const std::string& collection, const query::Pipeline& part) : reads_(*reads) {
    reading_->collection = collection;
    reading_->part = part;
  }
  ~Reader() override {
    reading_->is_abandoned = true;
    reading_->go_on = nullptr;  // frees the walk
  }

  absl::StatusOr<query::Pulled> Pull(std::string* document) override {
    Reading& reading = *reading_;
    if (reading.next < reading.page.documents_size()) {
      *document = std::move(*reading.page.mutable_documents(reading.next++));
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
  const std::shared_ptr<Reading> reading_ = std::make_shared<Reading>();
};

PipelineReads::PipelineReads(const PipelineContext* context, bool writes) : context_(*context), writes_(writes) {
  known_[""].collection = context_.statement.collection;
}

std::unique_ptr<query::Source> PipelineReads::Read(const std::string& collection, const query::Pipeline& part) {
  return std::make_unique<Reader>(this, collection, part);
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
  return collection.empty() ? context_.collection : StrCat(access::DatabaseIn(context_.collection), ".", collection);
}

void PipelineReads::Request(const std::shared_ptr<Reading>& reading) {
  if (reading->is_abandoned) return;
  if (reading->go_on != nullptr) {
    context_.strand->Expect();
    return std::exchange(reading->go_on, nullptr)(true);
  }
  const auto known = known_.find(reading->collection);
  if (known == known_.end()) return Open(reading);
  if (known->second.collection == nullptr) {
    reading->end = absl::OkStatus();
  } else if (absl::Status bad = Walk(reading, *known->second.collection); !bad.ok()) {
    reading->end = std::move(bad);
  }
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
  context_.statement.environment->catalog->Open(name, context_.deadline(), context_.strand->Await(opened));
}

absl::Status PipelineReads::Walk(const std::shared_ptr<Reading>& reading, const OpenCollection& collection) {
  TERRANE_ASSIGN_OR_RETURN(const FilterPlan keys, PlanFilter(collection.pattern, reading->part.filter()));
  const StatementContext& statement = context_.statement;
  const auto walk = std::make_shared<AggregateWalk>(statement.environment->calls, collection.id, context_.deadline,
                                                    statement.caller, /*write=*/false, kAggregate);
  // The pipeline has its own filter, so this one is never sent. It lets the ranges of a chunk be requested together.
  const auto shared = std::make_shared<const std::string>();
  for (const KeyRange& range : keys.ranges) walk->pieces.push_back({range, "", shared});
  walk->prepare = [pipeline = reading->part.ToBson(), read = context_.read](v1::ShardAggregateRequest& page) {
    page.set_pipeline(pipeline);
    *page.mutable_read() = read;
  };
  // Each request is answered by one of these two.
  walk->page = [this, reading, &pieces = walk->pieces](v1::ShardAggregateResponse& answer, AggregateWalk::GoOn go_on) {
    auto page = std::make_shared<v1::ShardAggregateResponse>(std::move(answer));
    context_.strand->Arrive([this, reading, page, is_last = pieces.empty(), go_on = std::move(go_on)] {
      if (const auto known = known_.find(reading->collection); known != known_.end()) known->second.has_answered = true;
      reading->page = std::move(*page);
      reading->next = 0;
      reading->is_requested = false;
      if (is_last) reading->end = absl::OkStatus();
      if (!is_last && !reading->is_abandoned) reading->go_on = go_on;
    });
  };
  walk->end = [this, reading](const absl::Status& status) {
    context_.strand->Arrive([this, reading, status] { Ended(reading, status); });
  };
  context_.strand->Expect();
  walk->Start();
  return absl::OkStatus();
}

void PipelineReads::Ended(const std::shared_ptr<Reading>& reading, const absl::Status& status) {
  if (IsCollectionReplaced(status)) {  // before the first page
    known_.erase(reading->collection);
    return Request(reading);
  }
  const bool is_own = reading->collection.empty();
  const auto known = known_.find(reading->collection);
  const bool has_answered = known != known_.end() && known->second.has_answered;
  if (!is_own && IsNoSuchCollection(status) && !has_answered && !std::exchange(reading->is_reopened, true)) {
    // The routes were old. They are newer now.
    known_.erase(reading->collection);
    return Request(reading);
  }
  const bool may_begin_again = is_own && !(writes_ && has_answered);
  reading->end = may_begin_again ? status : UnlessGone(status, FullName(reading->collection));
}

}  // namespace terrane::proxy
