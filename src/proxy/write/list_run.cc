#include "proxy/write/list_run.h"

#include <algorithm>
#include <atomic>
#include <set>
#include <utility>

#include "common/base/mutex.h"
#include "net/rpc/part_status.h"
#include "proxy/route/replaced.h"
#include "proxy/transaction/step_owner.h"
#include "proxy/transaction/transaction.h"
#include "proxy/within_rights.h"
#include "proxy/write/all_matches.h"
#include "proxy/write/earlier_attempts.h"
#include "proxy/write/likely_duplicates.h"
#include "proxy/write/one_document.h"
#include "proxy/write/ordered_commit.h"
#include "proxy/write/record_release.h"
#include "proxy/write/value_commit.h"

namespace terrane::proxy {
namespace {

constexpr std::chrono::seconds kTimeOfAList{1};
// A window is the part of a list that is planned at once. It ends with one of these, so that a timed list can end in time.
constexpr size_t kWindowStatements = 1000;
constexpr size_t kWindowSearches = 64;
constexpr size_t kWindowBytes = 64 << 20;

class ListRun {
 public:
  ListRun(StatementContext context, const WriteList& list, WriteAnswer* answer)
      : context_{std::move(context)}, list_(list), answer_(*answer), outcomes_(answer->outcomes) {
    const MonotonicTime now = context_.clock().Now();
    // If the client waits only a short time, the half of it.
    answer_by_ = now + std::min<MonotonicTime>(kTimeOfAList, (context_.deadline - now) / 2);
    if (list.retry) {
      retry_ = *list.retry;
      if (context_.caller != nullptr) context_.first_open = context_.caller->waivers().first_open;
    } else if (list.step) {  // its resume token has the id
      retry_ = context_.environment->session->Take(std::ssize(list.statements));
    } else {
      retry_ = loan_.emplace(context_.environment->session, std::ssize(list.statements)).first();
      context_.first_open = retry_.statement();
    }
    if (list.keeps_records) context_.session = retry_.session();
    context_.durable = list.durable;
    context_.writer = list.writer;
    context_.is_repeatable = list.retry.has_value();
    context_.sent_after = list.sent_after;
    if (list.ends_at_rename) context_.needed_name = list.collection;
  }

  Task<> Run() {
    while (GoesOn() && first_ + window_.size() < list_.statements.size()) {
      PlanWindow();
      if (const FormerList formers = list_.retry ? Formers(context_.collection->id) : FormerList(); !formers.empty())
        TERRANE_CO_RETURN_IF_ERROR(co_await EndAsBefore(formers));
      while (true) {
        co_await RunWindow();
        if (!is_replaced_.exchange(false)) break;
        const absl::Status planned = co_await PlanForSuccessor();
        if (planned.ok()) continue;
        if (!absl::IsNotFound(planned)) co_return planned;
        EndWithoutCollection(planned);
        break;
      }
      is_repeating_ = false;
    }
    AssumeNoLaneRuns();
    if (!release_.empty())
      (co_await release_.Send(context_, retry_.statement() + std::ssize(list_.statements))).IgnoreError();
    const auto ended = static_cast<size_t>(std::ranges::find(has_ended_, 0) - has_ended_.begin());
    outcomes_.resize(std::min(first_ + ended, end_));
    answer_.is_out_of_time = outcomes_.size() < list_.statements.size() && !has_stopped_;
    answer_.was_sent_again = was_sent_again_;
    const auto has_effect = [](const WriteOutcome& outcome) {
      return outcome.status.ok() || (outcome.has_begun && absl::IsNotFound(outcome.status));
    };
    co_return MayPassAgain(refusal_) || std::ranges::none_of(outcomes_, has_effect) ? refusal_ : absl::OkStatus();
  }

 private:
  // Tells the lock analysis that the caller is alone with the guarded fields.
  void AssumeNoLaneRuns() const ABSL_ASSERT_EXCLUSIVE_LOCK(mutex_) {}

  // Whether the client should send the whole write again.
  bool MayPassAgain(const absl::Status& error) const {
    return list_.retry && (absl::IsUnavailable(error) || absl::IsDeadlineExceeded(error));
  }

  // Whether another statement may begin. The first one always may; otherwise a list might never end.
  bool GoesOn() {
    const MutexLock lock(mutex_);
    if (has_stopped_ || (list_.is_timed && MayPassAgain(refusal_))) return false;
    return !list_.is_timed || !has_ended_any_ || is_repeating_ || context_.clock().Now() < answer_by_;
  }

  size_t PlaceOf(const Write& write) const { return static_cast<size_t>(&write - window_.data()); }

  void PlanWindow() {
    first_ += window_.size();
    window_.clear();
    const size_t most =
        std::min(list_.statements.size() - first_, list_.is_timed ? kWindowStatements : 64 * kWindowStatements);
    window_.reserve(most);
    has_ended_.assign(most, 0);
    outcomes_.resize(first_ + most);
    for (size_t searches = 0, bytes = 0; window_.size() < most && searches < kWindowSearches && bytes < kWindowBytes;) {
      Write& write = window_.emplace_back();
      Plan(list_.statements[first_ + PlaceOf(write)], list_.format, &write);
      if (write.statement.scope() != v1::WriteStatement::NAMED && !write.value) ++searches;
      bytes += write.statement.update().size() + write.statement.filter().size();
    }
    has_ended_.resize(window_.size());
  }

  // A wrong statement gets its error now, but ends only in its turn.
  void Plan(const ListedStatement& listed, v1::DocumentFormat format, Write* write) {
    const size_t index = first_ + PlaceOf(*write);
    const int64_t number = retry_.statement() + static_cast<int64_t>(index);
    std::optional<v1::RetryId> retry;
    write->statement.set_number(number);
    if (list_.retry && listed.kind == v1::WriteStatement::INSERT) {
      retry = retry_;
      retry->set_statement(number);
    }
    outcomes_[index].status = PlanWrite(
        {*context_.collection, format, now_ms_, feature_level_, list_.retry.has_value()}, listed, retry, write);
  }

  v1::RetryId FirstIdOfWindow() const {
    v1::RetryId first = retry_;
    first.set_statement(first.statement() + static_cast<int64_t>(first_));
    return first;
  }

  // The collections that have had the name, and may have records of the window. A resume token names its collection.
  FormerList Formers(CollectionId present) const {
    if (context_.session.empty() || context_.in_transaction() || (list_.step && !list_.step->resume_token.empty()) ||
        !context_.environment->calls->table->former_names().Has(list_.collection, WallTime(now_ms_)))
      return {};
    return FormersToSearch(context_, list_.collection, FirstIdOfWindow(), present);
  }

  // Ends the statements that an earlier attempt has run in one of these collections.
  Task<> EndAsBefore(const FormerList& formers) {
    ListPart part{list_, first_, window_.size(), FirstIdOfWindow()};
    for (const Write& write : window_)
      part.new_documents.emplace_back(write.inserts() ? write.statement.update() : std::string_view());
    const WriteContext context = ContextFor(window_[0]);
    TERRANE_CO_ASSIGN_OR_RETURN(EarlierOutcomes earlier, co_await FindEarlierOutcomes(context, formers, part));
    for (size_t i = 0; i < earlier.size(); ++i) {
      if (earlier[i] && has_ended_[i] == 0) End(window_[i], *std::move(earlier[i]));
    }
    co_return absl::OkStatus();
  }

  // The collection has lost its name. Statements that have ended do not run again: one that has found nothing might find
  // what a later one has inserted.
  Task<> PlanForSuccessor() {
    absl::StatusOr<StatementContext> successor = co_await Callback<absl::StatusOr<StatementContext>>(
        [&](auto then) { Reopen(context_, list_.collection, then); });
    if (!successor.ok() && !absl::IsNotFound(successor.status())) co_return successor.status();
    if (successor.ok()) static_cast<StatementContext&>(context_) = *successor;
    const FormerList formers = Formers(successor.ok() ? context_.collection->id : CollectionId());
    if (!formers.empty()) TERRANE_CO_RETURN_IF_ERROR(co_await EndAsBefore(formers));
    if (!successor.ok()) co_return successor.status();
    is_repeating_ = true;
    for (Write& write : window_) {
      if (has_ended_[PlaceOf(write)] != 0) continue;
      // A new document keeps the _id that it has got.
      const Write former = std::exchange(write, {});
      ListedStatement listed = list_.statements[first_ + PlaceOf(write)];
      const bool is_made = former.inserts() && !former.statement.update().empty();
      if (is_made) listed.update = former.statement.update();
      Plan(listed, is_made ? v1::BSON : list_.format, &write);
    }
    co_return absl::OkStatus();
  }

  // The collection was dropped or renamed, and no other one has its name. The statements that have ended keep their outcomes.
  void EndWithoutCollection(const absl::Status& missing) {
    for (const Write& write : window_) {
      if (has_ended_[PlaceOf(write)] != 0) continue;
      End(write, {missing});
      if (list_.ordered) return;
    }
  }

  // Returns whether all statements of the window have ended.
  Task<bool> RunWindow() {
    std::vector<Write*> left;
    for (Write& write : window_) {
      if (has_ended_[PlaceOf(write)] != 0) continue;
      WriteOutcome& outcome = outcomes_[first_ + PlaceOf(write)];
      if (outcome.status.ok()) {
        left.push_back(&write);
      } else if (list_.ordered) {
        break;
      } else {
        End(write, std::move(outcome));
      }
    }
    // Of two statements that want the same unique value, the first one gets it. Those that name a value share commits.
    const auto takes_values = [this](const Write* write) {
      return write->value || MayTakeValues(*context_.collection, write->statement);
    };
    keeps_order_ = list_.ordered || left.size() == 1 || std::ranges::any_of(left, takes_values);
    if (keeps_order_) {
      co_await RunLane(std::move(left));
      AssumeNoLaneRuns();
      const auto next = std::ranges::find(has_ended_, 0);
      if (next == has_ended_.end()) co_return true;
      const auto place = static_cast<size_t>(next - has_ended_.begin());
      if (!has_stopped_ && !outcomes_[first_ + place].status.ok()) End(window_[place], outcomes_[first_ + place]);
      co_return false;
    }
    for (std::span<Write* const> rest = left; !rest.empty() && !is_replaced_;) {
      if (rest.size() < left.size() && !GoesOn()) co_return false;
      std::vector<Task<bool>> running;
      for (Lane& lane : TakeLanes(context_.RoutingBy(*context_.Map()), &rest))
        running.push_back(RunLane(std::move(lane)));
      for (const Task<bool>& one : running) co_await one;
    }
    co_return !is_replaced_;
  }

  // What the commits of a lane have shown so far.
  struct Commits {
    bool are_possible = false;
    CommitSize size{};
    bool expect_entries = false;
    std::set<const Write*> duplicates{};  // they have let later inserts pass, and run alone
  };

  // Returns whether all its statements have ended.
  Task<bool> RunLane(Lane lane) {
    size_t most = kWindowStatements * 4;
    Commits commits{keeps_order_};
    while (!lane.empty() && !is_replaced_ && (!keeps_order_ || !commits.duplicates.empty() || GoesOn())) {
      const WriteContext context = ContextFor(*lane[0]);
      const bool has_tried = co_await CommitFirst(Recording(context), &lane, &commits);
      if (!has_tried) {
        const Way way = WayOf(context.RoutingBy(*context.Map()), *lane[0]);
        if (way == Way::kOneChunk) {
          most = co_await SendBatch(context, lane, most);
        } else {
          WriteOutcome outcome = co_await RunAlone(context, *lane[0], way);
          End(*lane[0], std::move(outcome));
        }
        commits.size.NoteAlone(outcomes_[first_ + PlaceOf(*lane[0])].status.ok());
      }
      const auto has_ended = [this](const Write* write) { return has_ended_[PlaceOf(*write)] != 0; };
      std::erase_if(lane, has_ended);
      std::erase_if(commits.duplicates, has_ended);
    }
    co_return lane.empty();
  }

  // Lets the first statements of the lane share a commit. False: that is not possible, or not faster.
  Task<bool> CommitFirst(WriteContext context, Lane* lane, Commits* commits) {
    if (!commits->are_possible) co_return false;
    std::span<Write* const> together = commits->size.Of(*lane);
    if (!commits->duplicates.empty())
      together = {together.begin(),
                  std::ranges::find_if(together, [&](const Write* one) { return commits->duplicates.contains(one); })};
    const size_t by_value = CountWritesByValue(context, together);
    together = together.first(by_value > 0 ? by_value : CountWritesToCommit(context, together));
    if (together.empty()) co_return false;
    const Task<absl::StatusOr<std::vector<v1::RetryRecord>>> commit =
        by_value > 0 ? CommitByValue(context, together) : CommitInOrder(context, together, commits->expect_entries);
    absl::StatusOr<std::vector<v1::RetryRecord>> counts = co_await commit;
    const bool has_passed = counts.ok() && !counts->empty();
    for (size_t i = 0; has_passed && i < counts->size(); ++i) End(*together[i], OutcomeOf(std::move((*counts)[i])));
    if (!counts.ok()) {
      was_sent_again_ = true;
      Refuse(*together[0], counts.status());
    }
    // Without a global index, the others need no commit.
    commits->are_possible = has_passed || !context.collection->global_indexes.empty();
    if (counts.ok() && !has_passed && commits->are_possible && !list_.ordered && together[0]->inserts() &&
        together.size() > 1 && commits->duplicates.empty()) {
      commits->duplicates = co_await FindLikelyDuplicates(context, together);
      std::ranges::stable_partition(std::span(*lane).first(together.size()),
                                    [&](const Write* one) { return !commits->duplicates.contains(one); });
      if (!commits->duplicates.empty()) co_return true;
    }
    commits->size.NoteCommit(together.size(), has_passed);
    commits->expect_entries = commits->expect_entries || !has_passed;
    co_return true;
  }

  // A transaction needs retry records, also if the list wants none.
  WriteContext Recording(WriteContext context) const {
    context.session = retry_.session();
    return context;
  }

  WriteContext ContextFor(const Write& write) {
    WriteContext context = context_;
    const MutexLock lock(mutex_);
    // Otherwise one statement after the other would wait for a dead shard.
    if (refusal_.ok()) context.SetPatience(*list_.statements[first_ + PlaceOf(write)].search);
    return context;
  }

  Task<WriteOutcome> RunAlone(const WriteContext& context, const Write& write, Way way) {
    if (way == Way::kAllMatches && list_.step)
      co_return co_await ChangeSomeMatches(context, write, *list_.step, answer_by_, &answer_.resume_token);
    if (way == Way::kAllMatches) {
      WriteOutcome outcome = co_await ChangeAllMatches(context, write);
      const MutexLock lock(mutex_);
      if (loan_ && outcome.status.ok()) release_.Add(context, write, outcome.counts);
      co_return outcome;
    }
    Counts counts = co_await ChangeOne(context, write);
    co_return OutcomeOf(std::move(counts));
  }

  static WriteOutcome OutcomeOf(Counts counts) {
    if (!counts.ok()) return {counts.status()};
    return {absl::OkStatus(), *std::move(counts)};
  }

  // Sends the first statements of the lane. Returns how many the next request should have at most.
  Task<size_t> SendBatch(const WriteContext& context, const Lane& lane, size_t most) {
    ShardWrite sent(context);
    const std::vector<Write*> batch = FillRequest(context, lane, most, &sent);
    const absl::StatusOr<bool> was_sent = co_await sent.Send();
    if (sent.maybe_applied) was_sent_again_ = true;
    if (sent.maybe_applied && !list_.retry) is_repeating_ = true;
    size_t done = 0;
    for (size_t i = 0; i < batch.size(); ++i)
      batch[i]->statement.Swap(sent.request.mutable_statements(static_cast<int>(i)));
    for (size_t i = 0; i < batch.size(); ++i) {
      Write& write = *batch[i];
      if (write.statement.has_progress()) write.statement.mutable_progress()->Clear();
      // The error may be that of the first chunk alone, for example because it is switched.
      if (!was_sent.ok() && (sent.maybe_applied || write.statement.chunk() == 0)) Refuse(write, was_sent.status());
      if (!was_sent.value_or(false)) continue;
      v1::WriteResult& result = *sent.response.mutable_results(static_cast<int>(i));
      if (result.has_progress()) write.statement.mutable_progress()->Swap(result.mutable_progress());
      if (!result.done()) continue;
      ++done;
      WriteOutcome outcome{rpc::StatusOfPart(result)};
      if (result.has_counts()) outcome.counts.Swap(result.mutable_counts());
      if (HasRecordsElsewhere(outcome.status)) {
        Counts counts = co_await RepeatOrChange(context, write);
        outcome = OutcomeOf(std::move(counts));
      } else if (NeedsTransaction(context, write, outcome.status)) {
        const WriteContext recording = Recording(context);
        Counts counts = co_await ChangeInTransaction(recording, write, outcome.status);
        outcome = OutcomeOf(std::move(counts));
      }
      End(write, std::move(outcome));
    }
    // A shard that ends its requests early should not get all statements each time.
    co_return !was_sent.value_or(false) ? most : done == batch.size() ? std::max(most, 2 * done) : 2 * done + 2;
  }

  // Lends the statements to the request.
  std::vector<Write*> FillRequest(const WriteContext& context, const Lane& lane, size_t most, ShardWrite* sent) const {
    const auto map = context.Map();
    WriteBatch batch = NextBatch(context.RoutingBy(*map), lane, keeps_order_, most);
    sent->request.set_ordered(list_.ordered);
    sent->request.set_keeps_misses(list_.keeps_misses);
    for (const routing::ChunkRoute* const other : batch.others) sent->AddOther(*other, other->range);
    sent->request.mutable_statements()->Reserve(static_cast<int>(batch.writes.size()));
    for (size_t i = 0; i < batch.writes.size(); ++i) {
      batch.writes[i]->statement.set_chunk(batch.chunk_of[i]);
      sent->request.add_statements()->Swap(&batch.writes[i]->statement);
    }
    return std::move(batch.writes);
  }

  // A request has failed as a whole.
  void Refuse(const Write& write, const absl::Status& error) {
    End(write, {error}, /*is_refused=*/write.statement.scope() == v1::WriteStatement::NAMED);
  }

  void End(const Write& write, WriteOutcome outcome, bool is_refused = false) {
    const absl::Status& status = outcome.status;
    if (!status.ok() && IsCollectionReplaced(status)) {
      is_replaced_ = true;
      return;
    }
    const size_t index = first_ + PlaceOf(write);
    if (status.ok() && list_.wants_ids && write.inserts() && outcome.inserted_id.empty())
      outcome.inserted_id = IdOf(write.statement.update());
    has_ended_[PlaceOf(write)] = 1;
    const MutexLock lock(mutex_);
    has_ended_any_ = true;
    if (!status.ok() && list_.ordered) {
      has_stopped_ = true;
      end_ = std::min(end_, index + 1);
    }
    is_refused = is_refused || absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status) ||
                 absl::IsCancelled(status) || (absl::IsNotFound(status) && !outcome.has_begun);
    if (is_refused && (refusal_.ok() || (MayPassAgain(status) && !MayPassAgain(refusal_)))) refusal_ = status;
    outcomes_[index] = std::move(outcome);
  }

  WriteContext context_;  // this field and the next ones change only while no lane runs
  const WriteList& list_;
  WriteAnswer& answer_;
  const int64_t now_ms_ = context_.NowMs();
  const uint32_t feature_level_ = context_.Map()->feature_level();
  MonotonicTime answer_by_;
  std::optional<ProxySession::Loan> loan_;
  v1::RetryId retry_;  // of the first statement
  size_t first_ = 0;   // the index of the window's first statement
  std::vector<Write> window_;
  bool keeps_order_ = false;  // the window has one lane

  // Each lane writes the elements of its own statements.
  std::vector<WriteOutcome>& outcomes_;
  std::vector<uint8_t> has_ended_;  // by place in the window
  std::atomic<bool> is_replaced_ = false;
  std::atomic<bool> was_sent_again_ = false;
  // The window repeats statements that may have been applied. A later call might give them other RetryIds.
  std::atomic<bool> is_repeating_ = false;

  Mutex mutex_;  // needed only while several lanes run
  bool has_ended_any_ ABSL_GUARDED_BY(mutex_) = false;
  bool has_stopped_ ABSL_GUARDED_BY(mutex_) = false;  // an ordered statement has failed
  size_t end_ ABSL_GUARDED_BY(mutex_) = SIZE_MAX;     // after that one
  absl::Status refusal_ ABSL_GUARDED_BY(mutex_);      // preferably one that may pass again
  RecordRelease release_ ABSL_GUARDED_BY(mutex_);
};

// If another client's open transaction has created the collection with a collation, no document may enter. The undo would have
// to keep the collation with the document.
bool MayKeepForeignCollation(const StatementContext& context, const WriteList& list) {
  if (context.collection->collation.is_simple()) return false;
  const auto map = context.environment->calls->table->Get();
  if (!IsOfOpenTransaction(map->FindCollection(context.collection->id))) return false;
  const auto in = context.caller != nullptr ? InTransaction::Of(*context.caller) : nullptr;
  const auto step = in != nullptr ? in->transaction->step() : nullptr;
  if (step != nullptr && step->noted().contains(context.collection->id)) return false;
  return std::ranges::any_of(list.statements, [](const ListedStatement& statement) {
    return statement.kind == v1::WriteStatement::INSERT || statement.upsert;
  });
}

// Succeeds if that transaction has ended meanwhile.
Task<> CheckCreatorHasEnded(const StatementContext& context, const WriteList& list) {
  v1::CatalogStepRequest::Contest contest;
  contest.set_collection_id(context.collection->id.value());
  contest.set_wish(v1::CatalogStepRequest::Contest::LOOK);
  const absl::Status looked =
      co_await Callback([&](auto then) { Contest(*context.environment, contest, context.deadline, then); });
  if (!looked.ok() || !MayKeepForeignCollation(context, list)) co_return looked;
  co_return rpc::WithReason(NotFound("no collection ", list.collection, " yet; an open transaction creates it"),
                            v1::ErrorDetail::NO_SUCH_COLLECTION);
}

}  // namespace

Task<> RunWriteList(StatementContext context, const WriteList& list, WriteAnswer* answer) {
  TERRANE_CO_RETURN_IF_ERROR(CheckDurable(list.durable));
  if (list.retry) TERRANE_CO_RETURN_IF_ERROR(CheckRetryId(*list.retry));
  const WriteWithinRights allowed(context.caller, list);
  if (context.collection == nullptr) {
    absl::Status repeated = co_await RepeatWithoutCollection(context, allowed.list(), answer);
    co_return allowed.Finish(std::move(repeated), answer);
  }
  if (MayKeepForeignCollation(context, list)) TERRANE_CO_RETURN_IF_ERROR(co_await CheckCreatorHasEnded(context, list));
  ListRun run(std::move(context), allowed.list(), answer);
  absl::Status status = co_await run.Run();
  co_return allowed.Finish(std::move(status), answer);
}

}  // namespace terrane::proxy
