// How the clients of SystemOptions::moments search.
#include <utility>

#include "document/builder.h"
#include "net/rpc/transaction_errors.h"
#include "simulation/moments/system_moments_clients.h"
#include "simulation/system.h"
#include "simulation/system_cursor.h"

namespace terrane::simulation {
namespace {

using document::Builder;
using FoundPages = absl::StatusOr<std::vector<proxy::FoundPage>>;

// The result calls `then` once. If the proxy does not call it in time, it runs with an error.
template <typename Result>
std::function<void(const Result&)> OnceInTime(SimulatedSystem& system, Proxy* proxy, Time timeout,
                                              std::function<void(const Result&)> then) {
  auto once = [waiting = std::make_shared<decltype(then)>(std::move(then))](const Result& result) {
    if (*waiting) std::exchange(*waiting, nullptr)(result);
  };
  system.bystander->After(proxy->alive() ? timeout + 200ms : 20ms,
                          [once] { once(absl::UnavailableError("the proxy does not answer")); });
  return once;
}

template <typename Request>
void AskForPages(SimulatedSystem& system, Proxy* proxy, const Request& request, Time timeout,
                 std::function<void(const FoundPages&)> then) {
  proxy->After(system.world.Between(50us, 500us), [=, reply = OnceInTime(system, proxy, timeout, std::move(then))] {
    proxy->Stream(request, timeout, reply);
  });
}

}  // namespace

void MomentClient::Search(Proxy* proxy, MomentQuery::Filter filter, Then then) {
  TellTime(proxy, [this, proxy, filter, then = std::move(then)] { BeginSearch(proxy, {.filter = filter}, then); });
}

void MomentClient::BeginSearch(Proxy* proxy, MomentQuery query, Then then) {
  const uint64_t choice = world_.random().Below(100);
  if (choice < 12) return Count(proxy, query, std::move(then));
  if (choice < 20) return FindOne(proxy, query, std::move(then));
  if (choice < 32) return Aggregate(proxy, query, std::move(then));
  query.order = static_cast<MomentQuery::Order>(world_.random().Below(4));
  v1::FindRequest find;
  find.set_collection(kCollection);
  find.set_filter(query.FilterBson());
  find.set_sort(query.SortBson());
  find.set_ordered(query.order == MomentQuery::Order::kKey);
  if (world_.Chance(500)) return OpenCursor(proxy, find, NewBatch("cursor", query), std::move(then));
  if (query.order != MomentQuery::Order::kNone && world_.Chance(600)) find.set_limit(world_.random().Between(2, 6));
  Find(proxy, find, NewBatch("find", query), std::move(then));
}

MomentsLedger::Batch MomentClient::NewBatch(const char* kind, const MomentQuery& query) const {
  Batch batch;
  batch.kind = kind;
  batch.query = query;
  batch.asked = world_.now();
  return batch;
}

MomentsLedger::Batch MomentClient::EndBatch(Batch batch, bool is_last) {
  Batch next = batch;
  next.shown.clear();
  if (!is_last) {
    const bool has_place = batch.query.order != MomentQuery::Order::kNone && !batch.shown.empty();
    next.after = batch.up_to = has_place ? batch.query.PlaceOf(batch.shown.back()) : batch.after;
  }
  if (batch.previous) world_.Probe("search continued");
  next.previous = ledger_.Answered(std::move(batch));
  return next;
}

bool MomentClient::IsAnswer(Proxy* proxy, const absl::Status& status) {
  if (status.ok()) HearTime(proxy);
  const bool may_fail = system_.options.faults || system_.options.moves;
  if (!status.ok() && !(may_fail && rpc::IsUnanswered(status)))
    world_.Fail(StrCat("a search is told: ", status.ToString()));
  return status.ok();
}

void MomentClient::Count(Proxy* proxy, const MomentQuery& query, Then then) {
  v1::CountRequest count;
  count.set_collection(kCollection);
  count.set_filter(query.FilterBson());
  system_.AskProxy(
      proxy, count, kTimeout,
      [this, proxy, batch = NewBatch("count", query), then = std::move(then)](const Answer& answer) mutable {
        if (!IsAnswer(proxy, answer.status())) return then();
        batch.count = static_cast<const v1::CountResponse&>(**answer).count();
        EndBatch(std::move(batch), /*is_last=*/true);
        world_.Probe("documents counted");
        then();
      });
}

void MomentClient::FindOne(Proxy* proxy, const MomentQuery& query, Then then) {
  v1::FindOneRequest find;
  find.set_collection(kCollection);
  find.set_filter(query.FilterBson());
  system_.AskProxy(
      proxy, find, kTimeout,
      [this, proxy, batch = NewBatch("findOne", query), then = std::move(then)](const Answer& answer) mutable {
        if (!IsAnswer(proxy, answer.status())) return then();
        const auto& response = static_cast<const v1::FindOneResponse&>(**answer);
        if (response.found()) batch.shown = {DocumentVersion::Parse(response.document())};
        EndBatch(std::move(batch), /*is_last=*/!response.found());
        then();
      });
}

// One group has all matches.
void MomentClient::Aggregate(Proxy* proxy, const MomentQuery& query, Then then) {
  document::ArrayBuilder stages;
  stages.Add(Builder().AppendDocument("$match", query.FilterBson()));
  stages.Add(Builder().Append("$group", Builder().Append("_id", 0).Append("all", Builder().Append("$push", "$$ROOT"))));
  v1::AggregateRequest request;
  request.set_collection(kCollection);
  request.set_pipeline(stages.Finish());
  AskForPages(
      system_, proxy, request, kTimeout,
      [this, proxy, batch = NewBatch("pipeline", query), then = std::move(then)](const FoundPages& pages) mutable {
        if (!IsAnswer(proxy, pages.status())) return then();
        for (const proxy::FoundPage& page : *pages) {
          if (page.documents.empty()) continue;
          for (const document::Field& element :
               document::Fields(document::FindDirect(page.documents[0], "all")->bytes()))
            batch.shown.push_back(DocumentVersion::Parse(element.value.bytes()));
        }
        EndBatch(std::move(batch), /*is_last=*/true);
        world_.Probe("documents grouped");
        then();
      });
}

// These documents fit into one message, so a call is one batch.
void MomentClient::Find(Proxy* proxy, v1::FindRequest request, Batch batch, Then then) {
  const auto take = [this, proxy, request, batch, then = std::move(then)](const FoundPages& pages) mutable {
    if (!IsAnswer(proxy, pages.status())) return then();
    for (const proxy::FoundPage& page : *pages) {
      for (const std::string_view document : page.documents) batch.shown.push_back(DocumentVersion::Parse(document));
      request.set_resume_token(page.resume_token);
    }
    const bool is_last = request.limit() == 0 || std::ssize(batch.shown) < request.limit();
    batch = EndBatch(std::move(batch), is_last);
    if (is_last || request.resume_token().empty()) return then();
    system_.bystander->After(world_.Between(0ms, 40ms), [this, request, batch, then] {
      Proxy* const next = system_.AnyProxy();
      TellTime(next, [this, next, request, batch = batch, then]() mutable {
        batch.asked = world_.now();
        Find(next, request, batch, then);
      });
    });
  };
  AskForPages(system_, proxy, request, kTimeout, take);
}

void MomentClient::OpenCursor(Proxy* proxy, v1::FindRequest request, Batch batch, Then then) {
  // Without a sort, a driver gets the order of the key.
  if (request.sort().empty()) batch.query.order = MomentQuery::Order::kKey;
  request.set_ordered(request.sort().empty());
  request.mutable_search()->set_of_driver(true);
  proxy::Demand demand;
  demand.room.documents = world_.random().Between(1, 5);
  if (world_.Chance(600)) demand.reads_ahead_from = 1;
  const SimulatedCursor::Reply reply = AwaitBatch(proxy, std::move(batch), std::move(then));
  proxy->After(world_.Between(50us, 500us), [this, proxy, request, demand, reply] {
    cursor_ = proxy->OpenCursor(request, demand, kTimeout, reply);
  });
}

SimulatedCursor::Reply MomentClient::AwaitBatch(Proxy* proxy, Batch batch, Then then) {
  using Result = absl::StatusOr<SimulatedCursor::Batch>;
  const auto take = [this, proxy, batch, then = std::move(then)](const Result& result) mutable {
    const bool is_answer = IsAnswer(proxy, result.status());
    // A sort that uses no index has all its results from the start, as on MongoDB. A range of keys is the cheaper plan.
    const bool uses_index = system_.settled_indexes != 0 && batch.query.filter != MomentQuery::Filter::kMiddleKeys;
    const bool is_one_batch = !batch.query.SortBson().empty() && !uses_index;
    if (is_answer) {
      for (const std::string& document : result->documents) batch.shown.push_back(DocumentVersion::Parse(document));
      if (batch.previous) world_.Probe("cursor continued");
      if (result->is_last || !is_one_batch) batch = EndBatch(std::move(batch), result->is_last);
    }
    const bool goes_on = is_answer && !result->is_last && world_.Chance(950);
    system_.bystander->After(world_.Between(1ms, goes_on ? 40ms : 2ms), [this, proxy, batch, then, goes_on]() mutable {
      if (!goes_on) {
        CloseCursor(proxy);
        return then();
      }
      if (batch.shown.empty()) batch.asked = world_.now();
      proxy->After(world_.Between(50us, 500us),
                   [cursor = cursor_, reply = AwaitBatch(proxy, batch, then)] { cursor->GetMore(reply); });
    });
  };
  return OnceInTime<Result>(system_, proxy, kTimeout, take);
}

void MomentClient::CloseCursor(Proxy* proxy) {
  if (cursor_ != nullptr) proxy->After(Time(0), [cursor = std::exchange(cursor_, nullptr)] { cursor->Close(); });
}

}  // namespace terrane::simulation
