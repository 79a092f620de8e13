#include "proxy/global/entry_work.h"

#include <set>

#include "document/builder.h"
#include "document/extended_json.h"
#include "document/key_encoding.h"
#include "net/rpc/duplicate_values.h"
#include "net/rpc/transaction_errors.h"
#include "proxy/global/take_values.h"
#include "proxy/route/key_order.h"
#include "proxy/transaction/transactions.h"

namespace terrane::proxy {
namespace {

constexpr int64_t kMostOfEntryPage = 2000;  // documents, and also the values of one transaction
constexpr int kMostReportedDuplicates = 100;

class EntryRun {
 public:
  EntryRun(const StatementEnvironment* environment, const v1::EntryWork& work)
      : environment_(*environment),
        work_(work),
        call_(std::nullopt, std::nullopt, environment->calls->clock),
        context_{environment, nullptr, {}, &call_},
        rest_(WalkPiece{routing::FromProto(work.range()), work.resume(), nullptr}) {
    context_.patient = true;
  }

  Task<v1::EntryReport> Run(MonotonicTime until) {
    const absl::Status status = co_await DoPages(until);
    report_.set_ticket(work_.ticket());
    report_.set_problem(std::string(MessageOf(status)));
    report_.set_done(!rest_);
    if (rest_) {
      report_.set_reached(rest_->range.min);
      report_.set_resume(rest_->resume);
    }
    co_return std::move(report_);
  }

 private:
  Task<> DoPages(MonotonicTime until) {
    TERRANE_CO_ASSIGN_OR_RETURN(
        index_, co_await OpenGlobal(&context_, CollectionId(work_.collection_id()), CollectionId(work_.entries())));
    if (index_ == nullptr) co_return Aborted("the index is dropped, or its collection is resharded");
    absl::Status status;
    for (bool is_first = true; rest_ && (is_first || context_.clock().Now() < until); is_first = false) {
      const WalkPiece piece = *rest_;
      const Task<> page = work_.kind() == v1::EntryWork::SWEEP ? SweepPage(piece) : FillPage(piece);
      status = co_await page;
      call_.Attach(nullptr);
      if (!status.ok() && (!rpc::MayRunAgain(status) || page_documents_ == 1)) break;
      // Applications write the same entries.
      page_documents_ =
          std::clamp<int64_t>(status.ok() ? 2 * page_documents_ : page_documents_ / 4, 1, kMostOfEntryPage);
    }
    co_return status;
  }

  Task<absl::StatusOr<WalkPage>> ReadPage(CollectionId collection, const WalkPiece& piece) {
    v1::ShardScanRequest request;
    request.set_limit(page_documents_);
    request.set_page_bytes(int64_t{4} << 20);
    const auto map = environment_.calls->table->Get();
    const routing::ChunkRoute* const chunk = map->Find(collection, piece.range.min);
    const KeyRange range = chunk != nullptr ? piece.range.Intersect(chunk->range) : piece.range;
    const auto scan = std::make_shared<ShardCall<v1::ShardScanRequest, v1::ShardScanResponse>>(
        environment_.calls, CallScope{collection, context_.NextDeadline(), &call_}, range.min, /*write=*/false, kScan);
    scan->request = std::move(request);
    scan->request.set_resume(piece.resume);
    routing::ToProto(range, scan->request.mutable_range());
    scan->fits = [&range](const routing::ChunkRoute& route) { return route.range.Contains(range); };
    TERRANE_CO_ASSIGN_OR_RETURN(const bool was_sent, co_await scan->Await());
    WalkPage page;
    WalkPiece& rest = page.rest.emplace(piece);
    if (!was_sent) co_return page;
    for (const std::string& found : scan->response.documents()) page.documents.Add(found);
    if (!scan->response.done()) {
      if (!ResumeAfter(scan->response.resume(), &rest))
        co_return Internal("the shard's resume key is outside the requested range");
    } else if (range.max && range.max != piece.range.max) {
      rest = {{*range.max, piece.range.max}, "", nullptr};
    } else {
      page.rest.reset();
    }
    co_return page;
  }

  // `time`: as in Transaction::Options.
  void Begin(uint64_t time) {
    transaction_ =
        environment_.transactions->Unlisted({.id = environment_.session->Take(1), .time = time, .claims = {}});
    call_.Attach(transaction_->ForCall());
  }

  // In a snapshot. Otherwise a value that passes from one document to another could look like a duplicate.
  Task<> FillPage(const WalkPiece& piece) {
    const OpenCollection& collection = *context_.collection;
    Begin(0);
    TERRANE_CO_ASSIGN_OR_RETURN(const WalkPage page, co_await ReadPage(collection.id, piece));
    std::vector<WantedEntry> wanted;
    for (const std::string_view found : page.documents) {
      routing::GlobalEntry holder{"", collection.id, "", "", context_.NowMs()};
      TERRANE_CO_ASSIGN_OR_RETURN(holder.shard_key, collection.pattern.EncodeWithNulls(found));
      TERRANE_CO_ASSIGN_OR_RETURN(holder.id, document::EncodeIdFromDocument(found));
      TERRANE_CO_RETURN_IF_ERROR(AddWantedEntries(index_, found, holder, &wanted));
    }
    v1::EntryReport found;
    for (std::span<const WantedEntry> left = wanted; !left.empty();) {
      const std::span some = left.first(std::min<size_t>(left.size(), kMostOfEntryPage));
      TERRANE_CO_RETURN_IF_ERROR(co_await Fill(some, &found));
      left = left.subspan(some.size());
    }
    report_.set_seen(report_.seen() + std::ssize(page.documents));
    report_.set_found(report_.found() + found.found());
    for (const v1::EntryReport::Duplicate& duplicate : found.duplicates()) {
      if (report_.duplicates_size() < kMostReportedDuplicates) *report_.add_duplicates() = duplicate;
    }
    rest_ = page.rest;
    co_return absl::OkStatus();
  }

  Task<> Fill(std::span<const WantedEntry> wanted, v1::EntryReport* found) {
    if (wanted.empty()) co_return absl::OkStatus();
    std::vector<std::string_view> names;
    for (const WantedEntry& one : wanted) names.push_back(one.entry.name);
    TERRANE_CO_ASSIGN_OR_RETURN(const auto stored, co_await ReadEntries(context_, *wanted[0].index, names));
    std::vector<WantedEntry> absent;
    std::vector<WantedEntry> doubtful;
    std::map<std::string_view, std::string_view> ids;  // of the first document with each value
    for (const WantedEntry& one : wanted) {
      const auto entry = stored.find(one.entry.name);
      const bool is_absent = entry == stored.end();
      if (!is_absent && entry->second.Names(one.entry) && !entry->second.is_leftover) continue;
      const auto [first, is_first] = ids.emplace(one.entry.name, one.entry.id);
      is_first ? (is_absent ? absent : doubtful).push_back(one) : NoteDuplicate(one, first->second, found);
    }
    // A duplicate must not get the entry. So the others are taken again without it.
    std::vector<TakenEntry> taken;
    do {
      Begin(transaction_->time());
      TERRANE_CO_ASSIGN_OR_RETURN(taken, co_await TakeEntries(context_, doubtful));
      for (size_t i = taken.size(); i-- > 0;) {
        if (taken[i].other_id.empty()) continue;
        NoteDuplicate(doubtful[i], taken[i].other_id, found);
        doubtful.erase(doubtful.begin() + static_cast<ptrdiff_t>(i));
      }
    } while (doubtful.size() < taken.size());
    found->set_found(found->found() + std::ssize(absent) + std::ranges::count(taken, false, &TakenEntry::was_right));
    if (work_.kind() == v1::EntryWork::CHECK || (absent.empty() && doubtful.empty())) co_return absl::OkStatus();
    co_return co_await Commit(absent);
  }

  Task<> Commit(std::span<const WantedEntry> absent) {
    if (!absent.empty()) {
      v1::DocumentId primary;
      primary.set_shard_key(routing::KeyOfEntry(absent[0].entry.name));
      primary.set_id(routing::IdOfEntry(absent[0].entry.name));
      transaction_->SetPrimary(index_->entries(), primary);
      AddAbsentEntries(absent, transaction_.get());
    }
    call_.Attach(nullptr);
    co_return co_await Callback([&](auto then) { transaction_->Commit(call_, then); });
  }

  void NoteDuplicate(const WantedEntry& wanted, std::string_view other_id, v1::EntryReport* found) const {
    v1::EntryReport::Duplicate& duplicate = *found->add_duplicates();
    duplicate.set_text(rpc::WhyNotUnique(index_->key, wanted.values));
    duplicate.set_entry(wanted.entry.name);
    document::ArrayBuilder ids;
    for (std::string_view id : {other_id, std::string_view(wanted.entry.id)})
      ids.Add(document::DecodeKey(&id).value_or(document::Value::Null()));
    duplicate.set_ids(ids.Finish());
    // The values are sort keys, so name documents that users can find.
    if (!index_->key.collation().is_simple())
      StrAppend(duplicate.mutable_text(), "; their _ids are ",
                document::ToRelaxedJson(document::Value::Array(duplicate.ids())));
  }

  // It needs no transaction: a document that takes the value meanwhile changes the entry, and then the filter does not match.
  Task<> SweepPage(const WalkPiece& piece) {
    TERRANE_CO_ASSIGN_OR_RETURN(const WalkPage page, co_await ReadPage(index_->entries(), piece));
    std::vector<routing::GlobalEntry> entries;
    for (const std::string_view stored : page.documents) {
      TERRANE_CO_ASSIGN_OR_RETURN(routing::GlobalEntry entry, routing::GlobalEntry::Parse(stored));
      if (!entry.is_leftover) entries.push_back(std::move(entry));
    }
    TERRANE_CO_ASSIGN_OR_RETURN(const std::vector<std::string> keys, co_await FindHolders(context_, *index_, entries));
    std::vector<v1::WriteStatement> statements;
    int64_t freed = 0;
    for (size_t i = 0; i < entries.size(); ++i) {
      routing::GlobalEntry& entry = entries[i];
      if (!keys[i].empty() && entry.collection == context_.collection->id) continue;
      // An old duplicate that the entry does not name may still have the value.
      if (keys[i].empty() && index_->definition.prepare_unique()) continue;
      freed += keys[i].empty() ? 1 : 0;
      entry.collection = context_.collection->id;
      entry.shard_key = keys[i];
      v1::WriteStatement& statement = statements.emplace_back(StatementFor(entry));
      statement.set_filter(entry.Unchanged());
      statement.set_update(keys[i].empty() ? routing::GlobalEntry::Freeing(context_.NowMs()) : entry.Relocating());
    }
    const absl::StatusOr<std::vector<v1::RetryRecord>> written =
        co_await WriteEntries(context_, index_->entries(), statements);
    TERRANE_CO_RETURN_IF_ERROR(written.status());
    report_.set_seen(report_.seen() + std::ssize(entries));
    report_.set_found(report_.found() + freed);
    rest_ = page.rest;
    co_return absl::OkStatus();
  }

  const StatementEnvironment& environment_;
  const v1::EntryWork& work_;
  const frames::Call call_;
  StatementContext context_;
  std::shared_ptr<const OpenGlobalIndex> index_;
  std::optional<WalkPiece> rest_;
  int64_t page_documents_ = kMostOfEntryPage / 4;
  std::shared_ptr<Transaction> transaction_;
  v1::EntryReport report_;
};

}  // namespace

Task<v1::EntryReport> DoEntryWork(const StatementEnvironment* environment, const v1::EntryWork& work,
                                  MonotonicTime until) {
  EntryRun run(environment, work);
  co_return co_await run.Run(until);
}

}  // namespace terrane::proxy
