// Changes, replaces, deletes or upserts one document. Writes that wait for the same one share a log entry (waiting_groups.h).
#include <algorithm>
#include <optional>
#include <utility>

#include "common/status.h"
#include "document/search/ranked_filter.h"
#include "document/sort_order.h"
#include "shard/read/first_match.h"
#include "shard/write/recent_match.h"
#include "shard/write/write_operation.h"
#include "shard/write/write_path.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
using replication::ProposeResult;

namespace {

constexpr int kMaxSelections = 32;
constexpr size_t kMostSharedBytes = 4 << 20;

class ModifyOperation : public WriteOperation {
 public:
  ModifyOperation(const Core* core, WaitingGroups* groups, CallState call, const v1::ShardModifyRequest* request,
                  v1::ShardModifyResponse* response, DoneCallback done)
      : WriteOperation(core, std::move(call), &request->route(), std::move(done)),
        request_(*request),
        response_(*response),
        groups_(groups),
        shard_key_(request->key().shard_key()),
        id_(request->key().id()) {}

  // Chooses the document in the whole collection.
  ModifyOperation(const Core* core, CallState call, const v1::ShardModifyUnshardedRequest* request,
                  v1::ShardModifyResponse* response, DoneCallback done)
      : WriteOperation(core, std::move(call), &request->route(), std::move(done)),
        request_(request->change()),
        response_(*response),
        anywhere_(true) {}

  void Start() {
    const size_t bytes = request_.kind() == v1::ShardModifyRequest::DELETE ? 0 : request_.update().size() + 1;
    if (absl::Status status = Admit(bytes); !status.ok()) return Finish(status);
    auto modification = Modification::Parse(core_, call_, route_, request_.kind(), request_.filter(), request_.update(),
                                            request_.now_ms());
    if (!modification.ok()) return Finish(modification.status());
    modification_ = *std::move(modification);
    modification_.AllowKeyChange(core_, call_, copy());
    if (request_.has_returned()) {
      if (absl::Status status = modification_.Return(request_.returned()); !status.ok()) return Finish(status);
    }
    if (absl::Status status = ParseOrder(); !status.ok()) return Finish(status);
    if (!id_.empty()) return MayShareEntry() ? LatchInGroup() : LatchDocument();
    // The request names no document, so this operation chooses one. Attempts of the same write choose one after the
    // other, so that a retry finds the document that the first attempt has changed (trap T67).
    const std::string_view among = anywhere_ ? request_.filter() : shard_key_;
    Acquire({SelectionLatch(copy(), among)}, [self = Self()](Latches::Hold hold) {
      self->selection_ = std::move(hold);
      self->AfterEarlyWrites(self->anywhere_ ? KeyRange() : RangeOfKey(self->shard_key_), [self] { self->Select(); });
    });
  }

 private:
  using Operations = std::vector<std::shared_ptr<ModifyOperation>>;

  absl::Status CheckOwned() const override {
    const std::string_view key = shard_key_;
    return anywhere_ ? CheckRange(core_, route_, KeyRange(), true) : CheckKeys(core_, route_, {&key, 1}, true);
  }

  std::shared_ptr<ModifyOperation> Self() { return std::static_pointer_cast<ModifyOperation>(shared_from_this()); }

  absl::Status ParseOrder() {
    if (request_.sort().empty()) return absl::OkStatus();
    TERRANE_ASSIGN_OR_RETURN(order_, document::SortOrder::Parse(request_.sort()));
    place_ = request_.sort_key();
    return absl::OkStatus();
  }

  void Select() {
    if (absl::Status status = TrySelect(); !status.ok()) return End(status);
    if (!id_.empty()) LatchDocument();
  }

  void SelectAgain() {
    id_.clear();
    place_.clear();
    upsert_.reset();
    hold_.Release();
    Select();
  }

  // A unique index has refused the new document. Another write may just have stored one that matches the filter.
  bool SearchesAgain() {
    constexpr int kSearchesAfterDuplicates = 2;
    if (!upsert_ || !request_.key().id().empty() || call_.statement != nullptr) return false;
    return ++duplicates_ <= kSearchesAfterDuplicates && core_.executor->Post([self = Self()] { self->SelectAgain(); });
  }

  // Chooses a document and sets id_. If there is nothing to write yet, ends the operation and leaves id_ empty.
  absl::Status TrySelect() {
    if (++selections_ > kMaxSelections) return Unavailable("the matching documents change too fast");
    TERRANE_ASSIGN_OR_RETURN(const Ground ground, Stand());
    if (request_.has_retry()) {
      const CopyId copies[] = {copy()};
      TERRANE_ASSIGN_OR_RETURN(
          const auto records, ground.view->FindRetry(copies, request_.retry().session(), request_.retry().statement()));
      for (const storage::FoundRetry& found : records) {
        v1::RetryRecord record;
        if ((!anywhere_ && found.shard_key != shard_key_) || !record.ParseFromString(found.record)) continue;
        TERRANE_RETURN_IF_ERROR(CheckKind(record, modification_.write_kind(), modification_.returns()));
        Repeat(record);
        End(absl::OkStatus());
        return absl::OkStatus();
      }
    }
    TERRANE_ASSIGN_OR_RETURN(v1::ShardFindFirstResponse page, SearchPage(ground));
    response_.mutable_work()->Swap(page.mutable_work());
    if (!page.done()) {
      ReportProgress(page, ground.view->AppliedPosition());
      End(absl::OkStatus());
      return absl::OkStatus();
    }
    if (page.has_first()) {
      shard_key_ = page.first().shard_key();
      id_ = page.first().id();
      place_ = page.sort_key();
      return absl::OkStatus();
    }
    if (!Upserts()) {
      End(CheckOpen());
      return absl::OkStatus();
    }
    std::optional<std::string_view> required_key;
    if (!anywhere_) required_key = shard_key_;
    TERRANE_ASSIGN_OR_RETURN(upsert_, modification_.Upsert(required_key, core_.clock->Wall().count()));
    if (anywhere_) {
      TERRANE_ASSIGN_OR_RETURN(shard_key_, modification_.pattern().EncodeFromDocument(*upsert_));
    }
    TERRANE_ASSIGN_OR_RETURN(id_, document::EncodeIdFromDocument(*upsert_));
    return absl::OkStatus();
  }

  absl::StatusOr<v1::ShardFindFirstResponse> SearchPage(const Ground& ground) const {
    SearchRequest wanted;
    wanted.query.filter = modification_.filter();
    wanted.query.sort = order_;
    wanted.ranges.push_back({copy(), anywhere_ ? KeyRange() : RangeOfKey(shard_key_), ground.view});
    wanted.options = &request_.search();
    wanted.in_pages = request_.has_progress();
    v1::ShardFindFirstResponse page;
    if (selections_ == 1 && !request_.progress().resume().empty()) TERRANE_RETURN_IF_ERROR(Resume(&wanted, &page));
    if (!page.done()) TERRANE_RETURN_IF_ERROR(FindFirstMatch(core_, call_, std::move(wanted), &page));
    return page;
  }

  // Takes over what the earlier pages have found, unless the search must begin again.
  absl::Status Resume(SearchRequest* wanted, v1::ShardFindFirstResponse* page) const {
    const v1::SelectionProgress& progress = request_.progress();
    if (progress.has_first()) {
      *page->mutable_first() = progress.first();
      page->set_sort_key(progress.sort_key());
    } else if (Upserts() && call_.statement == nullptr) {
      if (progress.copy_id() != route_.copy_id() || progress.token() != route_.token()) return absl::OkStatus();
      const auto written =
          MatchWrittenAfter(core_, call_, wanted->ranges[0], modification_.filter(), Position(progress.position()));
      if (!written.ok()) return absl::IsOutOfRange(written.status()) ? absl::OkStatus() : written.status();
      if (const std::optional<v1::DocumentId>& match = *written) {
        if (!order_.parts().empty()) return absl::OkStatus();
        *page->mutable_first() = *match;
        page->set_done(true);
      }
    }
    return wanted->Resume(progress.resume());
  }

  void ReportProgress(const v1::ShardFindFirstResponse& page, Position position) {
    v1::SelectionProgress& progress = *response_.mutable_progress();
    progress.set_resume(page.resume());
    if (page.has_first()) *progress.mutable_first() = page.first();
    progress.set_sort_key(page.sort_key());
    progress.set_position(position.value());
    progress.set_copy_id(route_.copy_id());
    progress.set_token(route_.token());
  }

  void LatchDocument() {
    Acquire({DocumentLatch(copy(), shard_key_, id_)}, [self = Self()](Latches::Hold hold) {
      self->hold_ = std::move(hold);
      self->Latched();
    });
  }

  bool MayShareEntry() const {
    if (call_.statement != nullptr || modification_.pattern().by_insertion()) return false;
    return core_.latches->Holds(DocumentLatch(copy(), shard_key_, id_));
  }

  void LatchInGroup() {
    // All that an entry and its proposal say about its changes.
    std::string name = StrCat(route_.collection_id(), " ", route_.copy_id(), " ", route_.token(), " ", route_.writer(),
                              " ", validator_epoch_, " ", shard_key_.size(), " ", shard_key_, id_);
    if (groups_->Join(name, Self())) return;
    Acquire({DocumentLatch(copy(), shard_key_, id_)}, [self = Self(), name = std::move(name)](Latches::Hold hold) {
      self->hold_ = std::move(hold);
      Operations others;
      for (const auto& other : self->groups_->Close(name))
        others.push_back(std::static_pointer_cast<ModifyOperation>(other));
      self->Latched(&others);
      for (const auto& other : others) other->RunAlone();
    });
  }

  void RunAlone() {
    response_.Clear();
    upsert_.reset();
    LatchDocument();
  }

  // Takes those out of `others` whose changes it proposes too.
  void Latched(Operations* others = nullptr) {
    const auto ground = Stand();
    if (!ground.ok()) return End(ground.status());
    const auto old = ground->view->GetDocument(copy(), shard_key_, id_);
    if (!old.ok()) return End(old.status());
    auto change = Decide(*ground->view, *old);
    if (!change.ok()) return End(change.status());
    if (std::exchange(choose_again_, false)) return SelectAgain();
    if (!*change) return End(response_.repeated() ? absl::OkStatus() : CheckOpen());
    std::vector<v1::ShardEntry> entries;
    entries.push_back(NewEntry());
    v1::WriteEntry& write = *entries.back().mutable_write();
    *write.add_changes() = **std::move(change);
    if (absl::Status status = PrefetchUniqueValues(*ground->view, entries); !status.ok()) return End(status);
    Operations sharing = others == nullptr ? Operations() : AddChangesOf(others, *ground->view, *old, &write);
    // Only this write could be answered early.
    const auto durable = sharing.empty() ? std::optional(request_.durable()) : std::nullopt;
    auto then = [self = Self(), sharing = std::move(sharing)](std::vector<ProposeResult> results) {
      absl::Status status = self->core_.proposer->StatusOf(results[0]);
      if (!status.ok()) self->response_.Clear();
      if (absl::IsAlreadyExists(status) && self->SearchesAgain()) return;
      self->End(status);
      for (const auto& other : sharing) {
        if (!status.ok()) other->response_.Clear();
        other->End(status);
      }
    };
    Shorten(*ground->view, &entries);
    Propose(ground->term, std::move(entries), std::move(then), durable);
  }

  // A write without a change of its own stays in `others`, because its answer would rest on changes that may yet be lost.
  Operations AddChangesOf(Operations* others, const storage::ReadView& view, std::optional<std::string_view> document,
                          v1::WriteEntry* write) {
    Operations sharing;
    if (!Follow(write->changes(0), &document)) return sharing;
    size_t bytes = write->changes(0).document().size();
    std::erase_if(*others, [&](const std::shared_ptr<ModifyOperation>& other) {
      const auto is_repeated = [&other](const auto& earlier) { return other->Repeats(*earlier); };
      if (bytes > kMostSharedBytes || !other->call_.Check(*core_.clock).ok() || other->Repeats(*this) ||
          std::ranges::any_of(sharing, is_repeated))
        return false;
      auto change = other->Decide(view, document);
      if (!change.ok() || !*change) return false;
      const v1::Change& added = *write->add_changes() = **std::move(change);
      if (!Follow(added, &document)) {
        write->mutable_changes()->RemoveLast();
        return false;
      }
      bytes += added.document().size() + added.retry().size();
      sharing.push_back(other);
      return true;
    });
    return sharing;
  }

  bool Repeats(const ModifyOperation& other) const {
    const v1::RetryId &own = request_.retry(), &its = other.request_.retry();
    return request_.has_retry() && own.statement() == its.statement() && own.session() == its.session();
  }

  // Makes `document` the result of the change. False: the change needs an entry of its own, because it has other values in a
  // unique index, and those are checked only for the last change of an entry.
  bool Follow(const v1::Change& change, std::optional<std::string_view>* document) const {
    if (change.document().empty() && !change.deleted()) return true;
    if (const std::shared_ptr<const IndexesOfCopy> schema = core_.applier->IndexesOf(copy())) {
      for (const CopyIndex& index : schema->indexes) {
        if (!index.record.definition().unique()) continue;
        if (change.deleted() || !*document) return false;
        const auto before = index.key->EntriesOf(**document), after = index.key->EntriesOf(change.document());
        if (!before.ok() || !after.ok() || before->values != after->values) return false;
      }
    }
    *document = change.deleted() ? std::nullopt : std::optional<std::string_view>(change.document());
    return true;
  }

  // Returns the change to propose, or nullopt if there is none, and sets the response. Sets choose_again_ if another
  // write has changed the chosen document first.
  absl::StatusOr<std::optional<v1::Change>> Decide(const storage::ReadView& view, std::optional<std::string_view> old) {
    if (request_.has_retry()) {
      TERRANE_ASSIGN_OR_RETURN(const auto record, FindRecord(view, copy(), shard_key_, id_, request_.retry()));
      if (record) {
        TERRANE_RETURN_IF_ERROR(CheckKind(*record, modification_.write_kind(), modification_.returns()));
        Repeat(*record);
        return std::nullopt;
      }
    }
    v1::Change change;
    change.set_shard_key(shard_key_);
    change.set_id(id_);
    // If a search has found the document, a repeated write begins with a search too.
    change.set_named(!request_.key().id().empty() && request_.sort_key().empty());
    v1::RetryRecord counts;
    TERRANE_ASSIGN_OR_RETURN(const bool matches, modification_.Matches(old));
    if (matches && !upsert_ && HasItsPlace(*old)) {
      TERRANE_RETURN_IF_ERROR(modification_.Change(*old, shard_key_, core_.clock->Wall().count(), &change, &counts));
    } else if (request_.key().id().empty() && (!upsert_ || matches)) {
      choose_again_ = true;  // another write was faster
      return std::nullopt;
    } else if (Upserts()) {
      TERRANE_RETURN_IF_ERROR(Upsert(old.has_value(), &change, &counts));
    } else {
      return std::nullopt;
    }
    Answer(counts);
    const bool nothing = change.document().empty() && !change.deleted();
    if (nothing && !request_.has_retry()) return std::nullopt;
    if (request_.has_retry()) change.set_retry(NewRetry(request_.retry(), std::move(counts)));
    return change;
  }

  // Whether the document still has the place in the order with which it was chosen.
  bool HasItsPlace(std::string_view document) const {
    return place_.empty() || document::SortKeyOf(modification_.filter(), order_, document) == place_;
  }

  absl::Status Upsert(bool id_is_taken, v1::Change* change, v1::RetryRecord* counts) {
    if (!upsert_) {
      TERRANE_ASSIGN_OR_RETURN(upsert_, modification_.Upsert(shard_key_, core_.clock->Wall().count()));
    }
    return modification_.Insert(*std::move(upsert_), shard_key_, id_, id_is_taken, change, counts);
  }

  bool Upserts() const { return request_.upsert() && !modification_.deletes(); }

  void Answer(const v1::RetryRecord& counts) {
    response_.set_matched(counts.matched());
    response_.set_modified(counts.modified());
    response_.set_deleted(counts.deleted());
    response_.set_upserted_id(counts.upserted_id());
    if (counts.has_answer()) *response_.mutable_answer() = counts.answer();
  }
  void Repeat(const v1::RetryRecord& record) {
    Answer(record);
    response_.set_repeated(true);
  }

  void End(absl::Status status) {
    selection_.Release();
    Finish(std::move(status));
  }

  const v1::ShardModifyRequest& request_;
  v1::ShardModifyResponse& response_;
  WaitingGroups* const groups_ = nullptr;  // set if the request can name its document
  const bool anywhere_ = false;            // the request names no shard key, so shard_key_ is chosen together with id_
  std::string shard_key_;
  std::string id_;
  Modification modification_;
  document::SortOrder order_;  // without parts: by id
  std::string place_;          // of the chosen document in this order
  Latches::Hold selection_;
  std::optional<std::string> upsert_;
  int selections_ = 0;
  int duplicates_ = 0;
  bool choose_again_ = false;
};

}  // namespace

void WritePath::Modify(CallState call, const v1::ShardModifyRequest* request, v1::ShardModifyResponse* response,
                       DoneCallback done) {
  std::make_shared<ModifyOperation>(core_, &groups_, std::move(call), request, response, std::move(done))->Start();
}

void WritePath::ModifyUnsharded(CallState call, const v1::ShardModifyUnshardedRequest* request,
                                v1::ShardModifyResponse* response, DoneCallback done) {
  if (absl::Status status = CheckAnswersLevel(*core_); !status.ok()) return done(std::move(status));
  const v1::KeyRange& range = request->route().range();
  if (!range.min().empty() || !range.unbounded() || request->change().has_key()) {
    return done(InvalidArgument("a change of an unsharded collection names no key, and its route covers all keys"));
  }
  std::make_shared<ModifyOperation>(core_, std::move(call), request, response, std::move(done))->Start();
}

}  // namespace terrane::shard
