// Updates or deletes one page of all matches. Each document is a separate change.
//
// A page finds matches in snapshots of its ranges. Then each range latches its matches, reads them again and proposes the
// changes. The next page continues at the resume key, never from the start (trap T21). Documents that have a retry record
// of this statement are not changed again; their counts come from the record.
//
// If a document has left the page's keys since the statement began, the page names its new key. The proxy changes it there,
// unless it has a retry record by then.
//
// A page is answered when it is committed. So the next one searches while this one is applied.
#include <algorithm>
#include <map>
#include <memory>
#include <utility>

#include "cluster/routing/statement_keys.h"
#include "common/base/status.h"
#include "net/rpc/part_status.h"
#include "shard/read/shard_search.h"
#include "shard/request_gate.h"
#include "shard/retry_records.h"
#include "shard/write/many_run.h"
#include "shard/write/request_parts.h"
#include "shard/write/write_path.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

constexpr int64_t kPageDocuments = 512;
constexpr int64_t kPageBytes = 4 << 20;

using Key = std::pair<std::string, std::string>;  // encoded shard key, encoded id

absl::StatusOr<std::optional<Key>> KeyOfResume(std::string_view resume) {
  if (resume.empty()) return std::nullopt;
  TERRANE_ASSIGN_OR_RETURN(const routing::ResumeKey key, DecodeResume(resume));
  return Key(key.shard_key, key.id);
}

// What a page has found in one of its ranges.
struct PageOfRange {
  v1::Route route;
  KeyRange keys;
  std::optional<Key> after;  // the page begins after this document
  std::optional<Key> last;   // and ends with this one; nullopt: with the range
  std::vector<Key> matches;
};

class RangeChange : public ManyRun {
 public:
  RangeChange(const Core* core, WaitingGroups* groups, CallState call, const v1::ShardWriteRequest* request,
              const PageOfRange* page, std::string early_name)
      : ManyRun(core, groups, std::move(call), request, &page->route), page_(*page) {
    early_name_ = std::move(early_name);
  }

  Task<> Run() {
    absl::Status status = Prepare();
    if (status.ok()) status = co_await ChangeTargets();
    co_return co_await Finished(std::move(status));
  }

  // After Run has succeeded. If a document has failed or must wait, the next page begins with it.
  void Report(v1::WriteResult* result, v1::RangeProgress* progress, v1::ShardWriteResponse* response) const {
    const size_t done = ReportTargets(result, progress, response).size();
    const std::optional<Key> end = done < targets_.size() ? page_.matches[done - 1] : page_.last;
    for (const auto& [key, counts] : recorded_) {
      if (!end || key <= *end) AddCounts(counts, result->mutable_counts());
    }
    if (MayHaveKeyChanges()) ReportDepartures(end, result);
    progress->set_done(!end);
    if (end) progress->set_resume(EncodeResume(end->first, end->second));
  }

 private:
  absl::Status CheckOwned() const override { return CheckRange(core_, route_, page_.keys, true); }

  absl::Status Prepare() {
    for (const Key& key : page_.matches) TERRANE_RETURN_IF_ERROR(AddTarget({.place = key, .may_have_record = false}));
    return absl::OkStatus();
  }

  void ReportDepartures(const std::optional<Key>& end, v1::WriteResult* result) const {
    std::optional<DocumentPlace> until = end;
    if (!end && page_.keys.max) until.emplace(*page_.keys.max, "");
    const DocumentPlace after = page_.after ? DocumentPlace(*page_.after) : DocumentPlace(page_.keys.min, "");
    for (const KeyChange& change : key_changes().Departures(collection(), statement().search().began(), after, until)) {
      const Key key(change.from, change.id);
      const auto match = std::ranges::lower_bound(page_.matches, key);
      const bool is_met = match != page_.matches.end() && *match == key &&
                          !HasMissed(targets_[static_cast<size_t>(match - page_.matches.begin())]);
      if (!is_met && !recorded_.contains(key)) AddFollowed(change, /*follows=*/0, result);
    }
  }

  // Finds the statement's retry records in the page, including those of deleted documents.
  absl::Status Look(const storage::ReadView& view, std::span<Target> targets) override {
    if (request_.session().empty()) return absl::OkStatus();
    KeyRange keys = page_.keys;
    if (page_.last) keys.max = RangeOfKey(page_.last->first).max;
    const auto cursor = view.RetriesOf(copy(), request_.session(), statement().number(), keys);
    for (int visited = 1; cursor->Valid(); cursor->Next(), ++visited) {
      if (visited % kCheckEvery == 0) TERRANE_RETURN_IF_ERROR(call_.Check(*core_.clock));
      Key key(cursor->shard_key(), cursor->id());
      if ((page_.after && key <= *page_.after) || (page_.last && key > *page_.last)) continue;
      TERRANE_RETURN_IF_ERROR(TakeRecord(std::move(key), cursor->record()));
    }
    TERRANE_RETURN_IF_ERROR(cursor->status());
    // If the filter names one document, the statement may have upserted it. That record is found only by the key.
    if (page_.matches.size() == 1) {
      const Key& only = page_.matches[0];
      TERRANE_ASSIGN_OR_RETURN(
          const auto record, view.GetRetry(copy(), only.first, only.second, request_.session(), statement().number()));
      if (record) TERRANE_RETURN_IF_ERROR(TakeRecord(only, *record));
    }
    for (size_t i = 0; i < targets.size(); ++i) targets[i].is_settled = recorded_.contains(page_.matches[i]);
    return absl::OkStatus();
  }

  absl::Status TakeRecord(Key key, std::string_view bytes) {
    v1::RetryRecord record;
    if (!record.ParseFromString(std::string(bytes))) return DataLoss("a stored retry record is damaged");
    if (record.left_behind() || IsBareOutcome(bytes)) return absl::OkStatus();
    // If a statement is repeated from an old token, it meets its retry records in the order in which they were made. If
    // it is slower than the first run, it gets closer and closer to records that have expired, and would change their
    // documents again. So it stops before that.
    const WallTime left = WallTime(record.expires_ms()) - std::max(core_.clock->Wall(), core_.proposer->LogWall());
    Target earlier{.statement = &statement()};
    earlier.Repeat(std::move(record));
    TERRANE_RETURN_IF_ERROR(earlier.error);
    if (left <= core_.retry_lifetime / 10) {
      return FailedPrecondition(
          "this statement is too old to be repeated: the shard will soon forget which documents it has changed");
    }
    recorded_[std::move(key)] = std::move(earlier.counts);
    return absl::OkStatus();
  }

  const PageOfRange& page_;
  std::map<Key, v1::RetryRecord> recorded_;
};

class PageSearch : public WriteOperation {
 public:
  PageSearch(const Core* core, WaitingGroups* groups, CallState call, const v1::ShardWriteRequest* request,
             v1::ShardWriteResponse* response)
      : WriteOperation(core, std::move(call), &request->route()),
        groups_(groups),
        request_(*request),
        statement_(request->statements(0)),
        response_(*response) {}

  Task<> Run() {
    absl::Status status = co_await SearchAndChange();
    co_return co_await Finished(std::move(status));
  }

 private:
  absl::Status CheckOwned() const override { return CheckRange(core_, route_, pages_[0].keys, true); }

  // The changes of a page that ends here concern no later document, so the next page need not wait for them.
  static std::string NameOfPageBefore(const v1::Route& route, std::string_view resume) {
    return resume.empty() ? "" : StrCat(route.copy_id(), " ", resume);
  }

  Task<> SearchAndChange() {
    TERRANE_CO_RETURN_IF_ERROR(Prepare());
    std::vector<CopyRange> ranges;
    ranges.reserve(pages_.size());
    for (const PageOfRange& page : pages_) ranges.emplace_back(CopyId(page.route.copy_id()), page.keys);
    const std::string page_before = NameOfPageBefore(route_, statement_.progress().resume());
    TERRANE_CO_ASSIGN_OR_RETURN(const Modification modification, Modification::Parse(core_, call_, route_, statement_));
    std::vector<const document::Filter*> filters = {&modification.filter()};
    TERRANE_CO_RETURN_IF_ERROR(co_await AfterEarlyWrites(std::move(ranges), std::move(filters), page_before));
    TERRANE_CO_ASSIGN_OR_RETURN(const RangesProgress searched, Search(modification.filter()));

    std::string name;
    std::vector<int> reached;
    for (int i = 0; i < searched.size(); ++i) {
      if (!searched[i].done() && searched[i].resume().empty()) continue;
      PageOfRange& page = pages_[static_cast<size_t>(i)];
      if (!searched[i].done()) {
        TERRANE_CO_ASSIGN_OR_RETURN(page.last, KeyOfResume(searched[i].resume()));
        name = NameOfPageBefore(page.route, searched[i].resume());
      }
      reached.push_back(i);
    }
    if (reached.empty()) co_return Internal("a page of a search has ended without a place");
    std::vector<std::shared_ptr<RangeChange>> parts;
    std::vector<Task<>> running;
    for (const int i : reached) {
      parts.push_back(
          std::make_shared<RangeChange>(&core_, groups_, call_, &request_, &pages_[static_cast<size_t>(i)], name));
      running.push_back(parts.back()->Run());
    }

    v1::WriteResult& result = *response_.add_results();
    result.set_done(true);
    while (result.ranges_size() < searched.size()) result.add_ranges();
    std::vector<absl::Status> answers(parts.size());
    for (size_t i = 0; i < parts.size(); ++i) {
      answers[i] = co_await running[i];
      if (answers[i].ok()) parts[i]->Report(&result, result.mutable_ranges(reached[i]), &response_);
    }
    // Otherwise the statement would first change all later ranges.
    if (absl::IsInvalidArgument(answers[0]) || absl::IsAlreadyExists(answers[0]))
      rpc::SetStatusOfPart(answers[0], &result);
    co_return AnswerOfParts(answers, std::ranges::any_of(answers, &absl::Status::ok));
  }

  absl::Status Prepare() {
    const std::string& resume = statement_.progress().resume();
    PageOfRange& first = pages_.emplace_back(PageOfRange{route_});
    TERRANE_ASSIGN_OR_RETURN(first.keys, RequestedRange(route_, &statement_.range(), resume));
    TERRANE_ASSIGN_OR_RETURN(first.after, KeyOfResume(resume));
    for (int i = 0; i < request_.others_size(); ++i)
      pages_.push_back({RouteOfOther(request_, i), routing::FromProto(request_.others(i).range())});
    return Admit(statement_.kind() == v1::WriteStatement::DELETE ? 0 : statement_.update().size() + 1);
  }

  // Fills in the matches.
  absl::StatusOr<RangesProgress> Search(const document::Filter& filter) {
    SearchRequest wanted;
    wanted.query.filter = filter;
    wanted.query.limit = kPageDocuments;
    wanted.query.page_bytes = kPageBytes;
    wanted.options = &statement_.search();
    wanted.uses_former_keys = false;
    TERRANE_RETURN_IF_ERROR(wanted.Resume(statement_.progress().resume()));
    TERRANE_ASSIGN_OR_RETURN(wanted.ranges, ViewRanges());
    TERRANE_ASSIGN_OR_RETURN(const auto matches, ShardSearch::Open(core_, call_, std::move(wanted)));
    for (int64_t count = 0, bytes = 0;;) {
      TERRANE_ASSIGN_OR_RETURN(const bool found, matches->Next());
      if (!found) break;
      TERRANE_ASSIGN_OR_RETURN(const std::string_view document, matches->Document());
      if (document.empty()) continue;  // the index is damaged
      pages_[matches->range()].matches.emplace_back(matches->match().place.shard_key, matches->match().place.id);
      bytes += std::ssize(document);
      if (++count >= kPageDocuments || bytes >= kPageBytes) matches->EndPage();
    }
    matches->ReportWork(response_.mutable_work());
    RangesProgress progress;
    matches->ReportRanges(&progress);
    return progress;
  }

  absl::StatusOr<SearchedRanges> ViewRanges() {
    TERRANE_ASSIGN_OR_RETURN(const Ground ground, Stand());
    std::map<CopyId, std::shared_ptr<const storage::ReadView>> views = {{copy(), ground.view}};
    SearchedRanges ranges = {{copy(), pages_[0].keys, ground.view}};
    for (const PageOfRange& page : std::span(pages_).subspan(1)) {
      SearchedRange& range = ranges.emplace_back(SearchedRange{CopyId(page.route.copy_id()), page.keys});
      const auto [view, is_new] = views.try_emplace(range.copy);
      if (is_new) view->second = ViewOf(range.copy).value_or(nullptr);
      if (!page.keys.Empty() && MayServe(core_, core_.applier->View()->Check(RouteOf(page.route), page.keys, true)))
        range.view = view->second;
    }
    return ranges;
  }

  WaitingGroups* const groups_;
  const v1::ShardWriteRequest& request_;
  const v1::WriteStatement& statement_;
  v1::ShardWriteResponse& response_;
  std::vector<PageOfRange> pages_;  // for the statement's range and each of the others
};

}  // namespace

Task<> WritePath::RunPage(CallState call, const v1::ShardWriteRequest& request, v1::ShardWriteResponse* response) {
  const auto search = std::make_shared<PageSearch>(core_, &groups_, std::move(call), &request, response);
  const absl::Status status = co_await search->Run();
  for (const v1::WriteResult& result : response->results()) {
    core_->sessions->NoteRecords(request.session(), CollectionId(request.route().collection_id()),
                                 result.counts().matched());
  }
  co_return status;
}

}  // namespace terrane::shard
