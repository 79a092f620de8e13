#include "shard/write/session_lists.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "cluster/routing/retry_records.h"
#include "common/base/status.h"
#include "migration/ownership/session_marks.h"
#include "shard/jobs/retention.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

// A mark stands for records that are gone, whatever their collection was.
absl::Status VisitMarks(const storage::ReadView& view, absl::FunctionRef<void(std::string_view, int64_t)> visit) {
  v1::MarksPage page;
  do {
    TERRANE_ASSIGN_OR_RETURN(page, ReadMarks(view, page.next()));
    for (const v1::SessionMark& mark : page.marks()) {
      if (mark.first_open() > 0) visit(mark.session(), mark.first_open() - 1);
    }
  } while (!page.next().empty());
  return absl::OkStatus();
}

}  // namespace

struct SessionLists::Scan {
  static constexpr int kRecordsInAStep = 20'000;
  static constexpr size_t kMostSessions = 200'000;

  void Add(std::string_view session, int64_t number) {
    int64_t& last = last_numbers[routing::NameOfSession(session)];
    last = std::max(last, number);
  }

  // A split keeps the records of a chunk.
  bool HasRead(const RecordPlace& place) const {
    const auto next = read.upper_bound({place.copy, place.range.min});
    return next != read.begin() && std::prev(next)->first.first == place.copy &&
           std::prev(next)->second.Contains(place.range);
  }

  // Returns whether all places are read.
  absl::StatusOr<bool> Step(std::span<const RecordPlace> places, const storage::ReadView& view) {
    int left = kRecordsInAStep;
    for (const RecordPlace& place : places) {
      if (HasRead(place)) continue;
      KeyRange rest = place.range;
      if (begun.copy == place.copy && begun.range == place.range) rest.min = resume;
      const auto cursor = view.Retries(place.copy, rest);
      for (; cursor->Valid() && left > 0; cursor->Next(), --left) Add(cursor->session(), cursor->statement());
      TERRANE_RETURN_IF_ERROR(cursor->status());
      if (cursor->Valid()) {
        begun = place;
        resume = PlaceOfRetry(*cursor);
        return false;
      }
      std::erase_if(read,
                    [&](const auto& one) { return one.first.first == place.copy && place.range.Contains(one.second); });
      read[{place.copy, place.range.min}] = place.range;
      has_marks = false;
    }
    if (!has_marks) TERRANE_RETURN_IF_ERROR(VisitMarks(view, std::bind_front(&Scan::Add, this)));
    has_marks = true;
    return true;
  }

  absl::flat_hash_map<uint64_t, int64_t> last_numbers;
  std::map<std::pair<CopyId, std::string>, KeyRange> read;
  RecordPlace begun;
  std::string resume;      // in `begun`
  bool has_marks = false;  // as they were after the last place was read
};

absl::Status DescribeSessions(const storage::ReadView& view, std::vector<CopyId> copies, const v1::PlaceOfRecord& from,
                              v1::DescribeResponse* response) {
  constexpr int kRecordsInAPage = 100'000;
  std::erase_if(copies, [&from](CopyId copy) { return copy.value() < from.copy_id(); });
  std::ranges::sort(copies);
  absl::flat_hash_map<uint64_t, int64_t> last_numbers;
  const auto add = [&last_numbers](std::string_view session, int64_t number) {
    int64_t& last = last_numbers[routing::NameOfSession(session)];
    last = std::max(last, number);
  };
  int left = kRecordsInAPage;
  for (auto copy = copies.begin(); copy != copies.end() && !response->has_next_record(); ++copy) {
    const auto cursor = view.Retries(*copy, {copy->value() == from.copy_id() ? from.key() : "", std::nullopt});
    for (; cursor->Valid() && left > 0; cursor->Next(), --left) add(cursor->session(), cursor->statement());
    TERRANE_RETURN_IF_ERROR(cursor->status());
    if (!cursor->Valid()) continue;
    response->mutable_next_record()->set_copy_id(copy->value());
    response->mutable_next_record()->set_key(PlaceOfRetry(*cursor));
  }
  if (!copies.empty() && !response->has_next_record()) TERRANE_RETURN_IF_ERROR(VisitMarks(view, add));
  for (const auto& [name, last] : last_numbers) {
    response->mutable_dropped_sessions()->add_names(name);
    response->mutable_dropped_sessions()->add_last_numbers(last);
  }
  return absl::OkStatus();
}

absl::StatusOr<std::optional<v1::SessionList>> SessionLists::Continue(const v1::FindRecordsRequest& request,
                                                                      std::span<const RecordPlace> places,
                                                                      std::span<const v1::RetryId> prepared,
                                                                      const storage::ReadView& view,
                                                                      MonotonicTime now) {
  constexpr std::chrono::minutes kUnusedListsStay(5);
  const std::pair key(request.collection_id(), request.lost_name_at());
  MutexLock lock(mutex_);
  if (now - cleaned_ > kUnusedListsStay) {
    std::erase_if(slots_,
                  [since = std::exchange(cleaned_, now)](const auto& slot) { return slot.second.used < since; });
  }
  const auto [slot, is_new] = slots_.try_emplace(key);
  slot->second.used = now;
  const std::shared_ptr<Scan> scan = is_new ? std::make_shared<Scan>() : std::move(slot->second.scan);
  lock.unlock();
  if (scan == nullptr) return std::nullopt;

  const auto fits = [&scan] { return scan->last_numbers.size() <= Scan::kMostSessions; };
  absl::StatusOr<bool> is_complete = false;
  if (fits()) {
    for (const v1::RetryId& id : prepared) scan->Add(id.session(), id.statement());
    is_complete = scan->Step(places, view);
  }
  std::optional<v1::SessionList> list;
  if (is_complete.value_or(false) && fits()) {
    list.emplace();
    for (const auto& [name, last] : scan->last_numbers) {
      list->add_names(name);
      list->add_last_numbers(last);
    }
  }
  lock.lock();
  slots_[key] = {scan, now};
  TERRANE_RETURN_IF_ERROR(is_complete.status());
  return list;
}

}  // namespace terrane::shard
