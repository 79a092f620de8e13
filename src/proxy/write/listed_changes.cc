#include "proxy/write/listed_changes.h"

#include <algorithm>
#include <utility>

#include "cluster/routing/range_proto.h"
#include "document/key_encoding.h"
#include "net/rpc/part_status.h"
#include "proxy/write/one_document.h"

namespace terrane::proxy {
namespace {

constexpr size_t kListedInPage = 512;
constexpr size_t kListedPageBytes = 1 << 20;

}  // namespace

void AddCountsOfPage(const v1::RetryRecord& counts, v1::RetryRecord* sum) {
  sum->set_matched(sum->matched() + counts.matched());
  sum->set_modified(sum->modified() + counts.modified());
  sum->set_deleted(sum->deleted() + counts.deleted());
}

// They go before the others.
void ListedChanges::AddLeftOut(const v1::WriteResult& page, const Listed& sent) {
  std::vector<Match> matches;
  auto next = sent.begin();
  for (const v1::RangeProgress& range : page.ranges()) {
    for (const v1::DocumentId& deferred : range.deferred()) {
      next = std::find_if(next, sent.end(), [&deferred](const v1::ListedMatch& one) {
        return one.id() == deferred.id() && one.shard_key() == deferred.shard_key();
      });
      Match& match = matches.emplace_back(Match{next != sent.end() ? *next : v1::ListedMatch(), true});
      match.listed.set_shard_key(deferred.shard_key());
      match.listed.set_id(deferred.id());
    }
  }
  for (const v1::ListedMatch& followed : page.followed()) {
    // Under other keys it does not match, and their shards may be down.
    const std::string& key = followed.shard_key();
    const auto range =
        std::ranges::partition_point(ranges_, [&key](const KeyRange& one) { return one.max && *one.max <= key; });
    if (range != ranges_.end() && range->Contains(key)) matches.push_back({followed});
  }
  left_.insert(left_.begin(), std::make_move_iterator(matches.begin()), std::make_move_iterator(matches.end()));
}

Task<> ListedChanges::Run(v1::RetryRecord* counts) {
  while (!left_.empty()) {
    if (left_.front().is_deferred || Alternates()) {
      TERRANE_CO_ASSIGN_OR_RETURN(const bool has_tried, co_await CommitFirst(counts));
      if (has_tried) continue;
    }
    if (left_.front().is_deferred) {
      TERRANE_CO_RETURN_IF_ERROR(co_await ChangeDeferred(counts));
    } else {
      TERRANE_CO_RETURN_IF_ERROR(co_await SendPage(counts));
    }
    size_.NoteAlone(true);
  }
  co_return absl::OkStatus();
}

void ListedChanges::Drop(size_t done) {
  has_begun_ = has_begun_ || done > 0;
  left_.erase(left_.begin(), left_.begin() + static_cast<ptrdiff_t>(done));
}

Write ListedChanges::WriteOf(const v1::ListedMatch& match) const {
  Write write{statement_};
  write.statement.set_of_many(true);
  write.statement.set_follows(match.follows());
  write.plan.id = match.id();
  write.AimAt(match.shard_key());
  return write;
}

// Whether the next documents would need more syncs in pages than in a commit.
bool ListedChanges::Alternates() const {
  if (context_.in_transaction()) return false;
  const auto map = context_.Map();
  const routing::ChunkRoute* chunk = nullptr;
  size_t runs = 0;
  for (size_t i = 0; i < std::min(left_.size(), kMostChangesInCommit); ++i) {
    const std::string& key = left_[i].listed.shard_key();
    if (chunk != nullptr && chunk->range.Contains(key)) continue;
    chunk = map->Find(context_.collection->id, key);
    if (++runs > kSyncsOfACommit) return true;
  }
  return false;
}

Task<absl::StatusOr<bool>> ListedChanges::CommitFirst(v1::RetryRecord* counts) {
  std::deque<Write> writes;
  Lane lane;
  for (size_t i = 0; i < std::min({left_.size(), size_.most(), kMostChangesInCommit}); ++i)
    lane.push_back(&writes.emplace_back(WriteOf(left_[i].listed)));
  lane.resize(CountWritesToCommit(context_, lane));
  if (lane.empty()) co_return false;
  TERRANE_CO_ASSIGN_OR_RETURN(const std::vector<v1::RetryRecord> all,
                              co_await CommitInOrder(context_, lane, /*expects_entries=*/true));
  size_.NoteCommit(lane.size(), !all.empty());
  for (const v1::RetryRecord& one : all) AddCountsOfPage(one, counts);
  Drop(all.size());
  co_return true;
}

Task<> ListedChanges::ChangeDeferred(v1::RetryRecord* counts) {
  const Write write = WriteOf(left_.front().listed);
  TERRANE_CO_ASSIGN_OR_RETURN(const v1::RetryRecord one, co_await ChangeOne(context_, write));
  AddCountsOfPage(one, counts);
  // Only the answer to a page says where the document has gone.
  left_.front().is_deferred = false;
  if (one.matched() > 0 || statement_.search().began() == 0) Drop(1);
  co_return absl::OkStatus();
}

Task<> ListedChanges::SendPage(v1::RetryRecord* counts) {
  ShardWrite page(context_);
  page.request.set_durable(v1::MAJORITY);
  v1::WriteStatement& statement = *page.request.add_statements() = statement_;
  const auto map = context_.Map();
  const routing::ChunkRoute* const chunk = map->Find(context_.collection->id, left_.front().listed.shard_key());
  std::string_view least = left_.front().listed.shard_key();
  std::string_view greatest = least;
  size_t bytes = 0;
  for (size_t i = 0; i < std::min(left_.size(), kListedInPage); ++i) {
    const Match& match = left_[i];
    const std::string_view key = match.listed.shard_key();
    const bool is_near = chunk != nullptr ? chunk->range.Contains(key) : key == least;
    if (match.is_deferred || !is_near || bytes > kListedPageBytes) break;
    *statement.add_listed() = match.listed;
    bytes += key.size() + match.listed.id().size();
    least = std::min(least, key);
    greatest = std::max(greatest, key);
  }
  routing::ToProto(KeyRange{std::string(least), document::PrefixEnd(greatest)}, statement.mutable_range());
  TERRANE_CO_ASSIGN_OR_RETURN(const bool was_sent, co_await page.Send());
  if (!was_sent) co_return absl::OkStatus();
  const v1::WriteResult& result = page.response.results(0);
  const Listed& sent = page.request.statements(0).listed();
  if (result.listed_done() > sent.size()) co_return Internal("the shard has changed more documents than were listed");
  AddCountsOfPage(result.counts(), counts);
  Drop(static_cast<size_t>(result.listed_done()));
  AddLeftOut(result, sent);
  co_return rpc::StatusOfPart(result);
}

}  // namespace terrane::proxy
