// Runs statements that change at most one document each. Those that do not name their document search for it first.
#include <absl/container/flat_hash_set.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "cluster/routing/statement_keys.h"
#include "common/base/status.h"
#include "migration/ownership/session_marks.h"
#include "net/rpc/part_status.h"
#include "shard/attempt_gate.h"
#include "shard/read/first_match.h"
#include "shard/retry_records.h"
#include "shard/write/change_run.h"
#include "shard/write/recent_match.h"
#include "shard/write/request_parts.h"
#include "shard/write/write_path.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

constexpr int kMaxSelections = 32;
// No further statement of the request begins its search after this time.
constexpr std::chrono::milliseconds kTimeForSearches{20};

bool Searches(const v1::WriteStatement& statement) {
  return statement.scope() != v1::WriteStatement::NAMED;
}

void AddSearchWork(const v1::SearchWork& more, v1::SearchWork* work) {
  work->set_keys(work->keys() + more.keys());
  work->set_documents(work->documents() + more.documents());
  work->set_matches(work->matches() + more.matches());
  work->set_scans(work->scans() || more.scans());
  work->set_sorts(work->sorts() || more.sorts());
  for (const v1::SearchWork::Index& index : more.indexes()) {
    if (std::ranges::count(work->indexes(), index.id(), &v1::SearchWork::Index::id) == 0) *work->add_indexes() = index;
  }
}

// The statements of one chunk.
class ChunkStatements : public ChangeRun {
 public:
  ChunkStatements(const Core* core, WaitingGroups* groups, CallState call, const v1::ShardWriteRequest* request,
                  const v1::Route* route)
      : ChangeRun(core, groups, std::move(call), request, route) {}

  void Add(int statement) { indexes_.push_back(statement); }

  Task<> Run() {
    absl::Status status = Prepare();
    if (status.ok() && choices_.empty()) status = co_await Change(targets_);
    if (status.ok() && !choices_.empty()) status = co_await SearchAndChange();
    co_return co_await Finished(std::move(status));
  }

  // After Run has succeeded. Returns whether any statement has got further.
  bool Report(v1::ShardWriteResponse* response) {
    if (work_) AddSearchWork(*work_, response->mutable_work());
    if (progress_) *response->mutable_results(indexes_[0])->mutable_progress() = *progress_;
    if (has_vanished_) response->mutable_results(indexes_[0])->set_vanished(true);
    for (size_t i = 0; i < targets_.size(); ++i) {
      Target& target = targets_[i];
      v1::WriteResult& result = *response->mutable_results(indexes_[i]);
      result.set_done(target.is_done);
      if (target.is_done || target.entry) rpc::SetStatusOfPart(target.error, &result);
      if (!target.is_done || !target.error.ok()) continue;
      result.set_repeated(target.is_repeated);
      result.mutable_taken()->Add(target.taken.begin(), target.taken.end());
      response->set_write_time(std::max(response->write_time(), target.time));
      if (target.modification != nullptr) result.mutable_counts()->Swap(&target.counts);
    }
    return progress_ || std::ranges::any_of(targets_, &Target::is_done);
  }

 private:
  absl::Status CheckOwned() const override {
    for (const KeyRange& range : ranges_) TERRANE_RETURN_IF_ERROR(CheckRange(core_, route_, range, true));
    return CheckKeys(core_, route_, keys_, true);
  }

  // A capped collection places new documents and removes old ones only when an entry is applied. So inserts share a request
  // with nothing else.
  void LeaveOutForCapped() {
    if (indexes_.size() < 2) return;
    const std::shared_ptr<const IndexesOfCopy> schema = core_.applier->IndexesOf(copy());
    if (schema == nullptr || !schema->options.has_capped_bytes()) return;
    const auto inserts = [this](int index) { return request_.statements(index).kind() == v1::WriteStatement::INSERT; };
    indexes_.erase(std::max(std::ranges::find_if_not(indexes_, inserts), indexes_.begin() + 1), indexes_.end());
  }

  absl::Status Prepare() {
    LeaveOutForCapped();
    size_t bytes = 0;
    size_t inserts = 0;
    for (const int index : indexes_) {
      const v1::WriteStatement& statement = request_.statements(index);
      if (statement.kind() != v1::WriteStatement::DELETE) bytes += statement.update().size() + 1;
      if (statement.kind() == v1::WriteStatement::INSERT) ++inserts;
      if (Searches(statement)) choices_.resize(indexes_.size());
      if (routing::NamesShardKey(statement)) {
        if (keys_.empty() || keys_.back() != statement.shard_key()) keys_.push_back(statement.shard_key());
        continue;
      }
      TERRANE_ASSIGN_OR_RETURN(KeyRange range, RequestedRange(route_, &statement.range(), ""));
      if (ranges_.empty() || ranges_.back() != range) ranges_.push_back(std::move(range));
    }
    TERRANE_RETURN_IF_ERROR(Admit(bytes));
    if (inserts > 1 && inserts == indexes_.size() && bytes <= kMaxEntryBytes) SortInserts();
    modifications_.reserve(indexes_.size() - inserts);
    targets_.resize(indexes_.size());
    for (size_t i = 0; i < targets_.size(); ++i) {
      Target& target = targets_[i];
      target.statement = &request_.statements(indexes_[i]);
      target.follows = target.statement->follows();
      if (!Searches(*target.statement)) target.place = {target.statement->shard_key(), target.statement->id()};
      if (target.statement->kind() == v1::WriteStatement::INSERT) continue;
      absl::StatusOr<Modification> parsed = Modification::Parse(core_, call_, route_, *target.statement);
      TERRANE_RETURN_IF_ERROR(SettleIfWrong(parsed.status(), &target));
      if (parsed.ok()) target.modification = &modifications_.emplace_back(*std::move(parsed));
    }
    return absl::OkStatus();
  }

  // The store takes sorted documents much faster. But the first of two equal unique values must win.
  void SortInserts() {
    const std::shared_ptr<const IndexesOfCopy> schema = core_.applier->IndexesOf(copy());
    if (request_.ordered() || (schema != nullptr && (schema->ChecksUnique() || schema->options.has_capped_bytes() ||
                                                     schema->GlobalSince(v1::GlobalIndex::ANNOUNCED) != 0)))
      return;
    if (route_.checks_ids() && IdHolders::CanFind(core_, copy())) {
      absl::flat_hash_set<std::string_view> ids(indexes_.size());
      for (const int index : indexes_) ids.insert(request_.statements(index).id());
      if (ids.size() < indexes_.size()) return;
    }
    std::ranges::stable_sort(indexes_, {}, [this](int index) {
      return DocumentPlace(request_.statements(index).shard_key(), request_.statements(index).id());
    });
  }

  static absl::Status SettleIfWrong(const absl::Status& status, Target* target) {
    if (status.ok() || ConcernsRequest(status)) return status;
    target->error = status;
    target->is_settled = true;
    return absl::OkStatus();
  }

  Task<> SearchAndChange() {
    std::vector<LatchName> names;
    std::vector<CopyRange> searched;
    std::vector<const document::Filter*> filters;
    for (const Target& target : targets_) {
      if (!Searches(*target.statement)) continue;
      if (const std::optional<LatchName> name = LatchOfSearch(*target.statement)) names.push_back(*name);
      searched.emplace_back(copy(), routing::KeysOf(*target.statement));
      if (target.modification != nullptr) filters.push_back(&target.modification->filter());
    }
    const Latches::Hold selection =
        co_await Callback<Latches::Hold>([&](auto then) { Acquire(std::move(names), then); });
    TERRANE_CO_RETURN_IF_ERROR(BeginAttempt());
    TERRANE_CO_RETURN_IF_ERROR(co_await AfterEarlyWrites(std::move(searched), std::move(filters)));
    for (int selections = 0; selections < kMaxSelections; ++selections) {
      TERRANE_CO_ASSIGN_OR_RETURN(const std::span<Target> chosen, Select(/*resumes=*/selections == 0));
      if (chosen.empty()) break;
      TERRANE_CO_RETURN_IF_ERROR(co_await Change(chosen));
      hold_.Release();
      has_vanished_ = has_vanished_ || chosen[0].has_vanished;
      if (call_.statement == nullptr && std::ranges::any_of(chosen, IsRefusedUpsert)) {
        const absl::Status on_worker = co_await OnWorker();
        if (on_worker.ok()) SearchAgain(chosen);
      }
      if (std::ranges::any_of(chosen, &Target::is_done)) break;
      if (chosen[0].entry) TERRANE_CO_RETURN_IF_ERROR(co_await OnWorker());
      for (Target& target : chosen) target.ClearResult();
    }
    co_return absl::OkStatus();
  }

  // A statement with an attempt has a request to itself.
  absl::Status BeginAttempt() {
    Target& target = targets_[0];
    if (target.statement->attempt() == 0 || target.is_settled) return absl::OkStatus();
    const absl::StatusOr<v1::WriteTickets> ticket = TakeOwnTicket(core_, route_, request_.session(), *target.statement);
    if (ticket.ok()) target.own_ticket = &own_ticket_.emplace(*ticket);
    return SettleIfWrong(ticket.status(), &target);
  }

  // Attempts of the same write choose one after the other, so that a retry finds the document that the first attempt has
  // changed (trap T67). So do equal upserts, which must insert only one, and sorts, which would all want the same one.
  std::optional<LatchName> LatchOfSearch(const v1::WriteStatement& statement) const {
    if (routing::NamesShardKey(statement)) return SelectionLatch(copy(), statement.shard_key());
    if (statement.upsert() || !statement.sort().empty()) return SelectionLatch(copy(), statement.filter());
    if (request_.session().empty()) return std::nullopt;
    return StatementLatch(copy(), request_.session(), statement.number());
  }

  // Returns the first targets, which know their documents now. None: the search of the first one has not ended.
  absl::StatusOr<std::span<Target>> Select(bool resumes) {
    TERRANE_ASSIGN_OR_RETURN(const Ground ground, Stand());
    const MonotonicTime until = core_.clock->Now() + kTimeForSearches;
    for (size_t i = 0; i < targets_.size(); ++i) {
      Target& target = targets_[i];
      if (!Searches(*target.statement) || target.is_settled) continue;
      if (i > 0 && core_.clock->Now() >= until) return std::span(targets_).first(i);
      target.place = {};
      TERRANE_RETURN_IF_ERROR(FindEarlierChange(*ground.view, &target));
      if (target.is_settled) continue;
      absl::StatusOr<v1::ShardFindFirstResponse> page = SearchPage(ground, target, resumes);
      if (page.ok() && !page->done()) {
        if (i == 0) NoteProgress(*page, ground.view->AppliedPosition());
        return std::span(targets_).first(i);
      }
      TERRANE_RETURN_IF_ERROR(SettleIfWrong(page.ok() ? Choose(*page, &target, &choices_[i]) : page.status(), &target));
    }
    return std::span(targets_);
  }

  absl::Status FindEarlierChange(const storage::ReadView& view, Target* target) const {
    if (request_.session().empty()) return absl::OkStatus();
    const v1::WriteStatement& statement = *target->statement;
    TERRANE_RETURN_IF_ERROR(CheckNotEnded(view, request_.session(), statement.number()));
    const CopyId copies[] = {copy()};
    TERRANE_ASSIGN_OR_RETURN(const auto records, view.FindRetry(copies, request_.session(), statement.number()));
    for (const storage::FoundRetry& found : records) {
      const bool has_key = routing::NamesShardKey(statement);
      if ((has_key && found.shard_key != statement.shard_key()) || IsBareOutcome(found.record)) continue;
      v1::RetryRecord record;
      if (!record.ParseFromString(found.record)) return DataLoss("a stored retry record is damaged");
      target->Repeat(std::move(record));
      target->is_settled = true;
      break;
    }
    return absl::OkStatus();
  }

  absl::StatusOr<v1::ShardFindFirstResponse> SearchPage(const Ground& ground, const Target& target, bool resumes) {
    const v1::WriteStatement& statement = *target.statement;
    SearchRequest wanted;
    wanted.query.filter = target.modification->filter();
    wanted.query.sort = target.modification->order();
    wanted.ranges.push_back({copy(), routing::KeysOf(statement), ground.view});
    wanted.options = &statement.search();
    wanted.in_pages = statement.has_progress();
    v1::ShardFindFirstResponse page;
    if (resumes && !statement.progress().resume().empty()) TERRANE_RETURN_IF_ERROR(Resume(target, &wanted, &page));
    if (!page.done()) TERRANE_RETURN_IF_ERROR(FindFirstMatch(core_, call_, std::move(wanted), /*preferred=*/{}, &page));
    AddSearchWork(page.work(), work_ ? &*work_ : &work_.emplace());
    return page;
  }

  // Takes over what the earlier pages have found, unless the search must begin again.
  absl::Status Resume(const Target& target, SearchRequest* wanted, v1::ShardFindFirstResponse* page) const {
    const v1::SelectionProgress& progress = target.statement->progress();
    if (progress.has_first()) {
      *page->mutable_first() = progress.first();
      page->set_sort_key(progress.sort_key());
    } else if (Upserts(target) && call_.statement == nullptr) {
      if (progress.copy_id() != route_.copy_id() || progress.token() != route_.token()) return absl::OkStatus();
      const auto written = MatchWrittenAfter(core_, call_, wanted->ranges[0], target.modification->filter(),
                                             Position(progress.position()));
      if (!written.ok()) return absl::IsOutOfRange(written.status()) ? absl::OkStatus() : written.status();
      if (const std::optional<v1::DocumentId>& match = *written) {
        if (!target.statement->sort().empty()) return absl::OkStatus();
        *page->mutable_first() = *match;
        page->set_done(true);
      }
    }
    return wanted->Resume(progress.resume());
  }

  void NoteProgress(const v1::ShardFindFirstResponse& page, Position position) {
    v1::SelectionProgress& progress = progress_.emplace();
    progress.set_resume(page.resume());
    if (page.has_first()) *progress.mutable_first() = page.first();
    progress.set_sort_key(page.sort_key());
    progress.set_position(position.value());
    progress.set_copy_id(route_.copy_id());
    progress.set_token(route_.token());
  }

  absl::Status Choose(const v1::ShardFindFirstResponse& page, Target* target, Choice* choice) const {
    *choice = {page.first().shard_key(), page.first().id(), page.order().empty() ? page.sort_key() : "", std::nullopt};
    if (!page.has_first() && Upserts(*target)) {
      const Modification& modification = *target->modification;
      std::optional<std::string_view> key;
      if (routing::NamesShardKey(*target->statement)) key = choice->shard_key = target->statement->shard_key();
      TERRANE_ASSIGN_OR_RETURN(choice->upsert, modification.Upsert(key, core_.clock->Wall().count()));
      if (!key) {
        TERRANE_ASSIGN_OR_RETURN(choice->shard_key, modification.pattern().EncodeFromDocument(*choice->upsert));
      }
      TERRANE_ASSIGN_OR_RETURN(choice->id, document::EncodeIdFromDocument(*choice->upsert));
    }
    target->choice = choice;
    target->place = {choice->shard_key, choice->id};
    return absl::OkStatus();
  }

  static bool Upserts(const Target& target) { return target.statement->upsert() && !target.modification->deletes(); }

  static bool IsRefusedUpsert(const Target& target) {
    return target.is_done && target.entry && absl::IsAlreadyExists(target.error) && target.choice != nullptr &&
           target.choice->upsert;
  }

  // Another write may just have stored a document that matches the filter of a refused upsert. Then that runs again.
  void SearchAgain(std::span<Target> targets) {
    const absl::StatusOr<Ground> ground = Stand();
    for (Target& target : targets) {
      if (!ground.ok() || !IsRefusedUpsert(target)) continue;
      const absl::StatusOr<v1::ShardFindFirstResponse> page = SearchPage(*ground, target, /*resumes=*/false);
      if (page.ok() && page->has_first()) target.ClearResult();
    }
  }

  std::vector<int> indexes_;  // of the statements in the request, in the order of targets_
  std::vector<std::string_view> keys_;
  std::vector<KeyRange> ranges_;
  std::vector<Modification> modifications_;
  std::vector<Target> targets_;
  std::vector<Choice> choices_;  // by target; empty: no statement searches
  std::optional<v1::SearchWork> work_;
  // These three: of the first statement.
  std::optional<v1::WriteTickets> own_ticket_;
  std::optional<v1::SelectionProgress> progress_;
  bool has_vanished_ = false;
};

}  // namespace

Task<> WritePath::RunStatements(CallState call, const v1::ShardWriteRequest& request,
                                v1::ShardWriteResponse* response) {
  std::vector<v1::Route> others(static_cast<size_t>(request.others_size()));
  std::vector<std::shared_ptr<ChunkStatements>> parts;
  for (int chunk = 0; chunk <= request.others_size(); ++chunk) {
    const v1::Route* route = &request.route();
    if (chunk > 0) route = &(others[static_cast<size_t>(chunk - 1)] = RouteOfOther(request, chunk - 1));
    parts.push_back(std::make_shared<ChunkStatements>(core_, &groups_, call, &request, route));
  }
  for (int i = 0; i < request.statements_size(); ++i) {
    parts[request.statements(i).chunk()]->Add(i);
    response->add_results();
  }
  std::vector<Task<>> running;
  running.reserve(parts.size());
  for (const std::shared_ptr<ChunkStatements>& part : parts) running.push_back(part->Run());
  std::vector<absl::Status> answers(parts.size());
  bool has_done_any = false;
  for (size_t i = 0; i < parts.size(); ++i) {
    answers[i] = co_await running[i];
    if (answers[i].ok() && parts[i]->Report(response)) has_done_any = true;
  }
  co_return AnswerOfParts(answers, has_done_any);
}

}  // namespace terrane::shard
