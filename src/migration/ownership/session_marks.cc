#include "migration/ownership/session_marks.h"

#include <algorithm>
#include <optional>

#include "common/base/status.h"
#include "net/rpc/status.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

using storage::kCopyOfShard;

// Its mark refuses nothing, and expires last. The name has the length of all sessions.
constexpr std::string_view kSessionOfAllMarks = "all of the marks";

absl::StatusOr<v1::SessionMark> ParseMark(std::string_view bytes) {
  v1::SessionMark mark;
  if (!mark.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())))
    return DataLoss("the stored mark of a session is damaged");
  return mark;
}

template <typename Source>
absl::StatusOr<v1::SessionMark> StoredMark(Source& source, std::string_view session) {
  TERRANE_ASSIGN_OR_RETURN(const std::optional<std::string> bytes, source.GetRetry(kCopyOfShard, "", "", session, 0));
  return bytes ? ParseMark(*bytes) : v1::SessionMark();
}

void WidenMark(int64_t first_open, int64_t expires_ms, v1::SessionMark* mark) {
  mark->set_first_open(std::max(mark->first_open(), first_open));
  mark->set_expires_ms(std::max(mark->expires_ms(), expires_ms));
}

}  // namespace

absl::StatusOr<v1::SessionMark> MarkOf(const storage::ReadView& view, std::string_view session) {
  return StoredMark(view, session);
}

absl::StatusOr<int64_t> ExpiryOfAllMarks(const storage::ReadView& view) {
  TERRANE_ASSIGN_OR_RETURN(const v1::SessionMark mark, MarkOf(view, kSessionOfAllMarks));
  return mark.expires_ms();
}

absl::Status CheckNotEnded(const storage::ReadView& view, std::string_view session, int64_t statement) {
  if (session.empty()) return absl::OkStatus();
  TERRANE_ASSIGN_OR_RETURN(const v1::SessionMark mark, MarkOf(view, session));
  if (mark.session().empty() || statement >= mark.first_open()) return absl::OkStatus();
  return rpc::WithReason(FailedPrecondition("this write comes too late: its session has begun a later one"),
                         v1::ErrorDetail::WRITE_TOO_OLD);
}

absl::StatusOr<v1::MarksPage> ReadMarks(const storage::ReadView& view, std::string_view from) {
  constexpr int kMarksInAPage = 2000;
  v1::MarksPage page;
  const auto cursor = view.Retries(kCopyOfShard, {std::string(from), std::nullopt});
  for (; cursor->Valid() && page.marks_size() < kMarksInAPage; cursor->Next()) {
    TERRANE_ASSIGN_OR_RETURN(*page.add_marks(), ParseMark(cursor->record()));
  }
  TERRANE_RETURN_IF_ERROR(cursor->status());
  if (cursor->Valid()) page.mutable_next()->assign(cursor->session());
  return page;
}

bool Covers(const v1::SessionMark& mark, const v1::SessionMark& other) {
  return mark.first_open() >= other.first_open() && mark.expires_ms() >= other.expires_ms();
}

void NewMarks::Add(std::string_view session, int64_t first_open, int64_t expires_ms) {
  const auto widen = [&](std::string_view name, int64_t number) {
    auto found = marks_.find(name);
    if (found == marks_.end()) found = marks_.try_emplace(std::string(name)).first;
    WidenMark(number, expires_ms, &found->second);
  };
  widen(session, first_open);
  widen(kSessionOfAllMarks, 0);
}

absl::Status NewMarks::Store(storage::ApplyBatch* batch) const {
  for (const auto& [session, wanted] : marks_) {
    TERRANE_ASSIGN_OR_RETURN(v1::SessionMark mark, StoredMark(*batch, session));
    if (Covers(mark, wanted)) continue;
    mark.set_session(session);
    WidenMark(wanted.first_open(), wanted.expires_ms(), &mark);
    batch->PutRetry(kCopyOfShard, "", "", session, 0, mark.SerializeAsString(), /*by_statement=*/false);
  }
  return absl::OkStatus();
}

absl::Status RemoveMarkIfExpired(std::string_view session, int64_t before_ms, storage::ApplyBatch* batch) {
  TERRANE_ASSIGN_OR_RETURN(const v1::SessionMark mark, StoredMark(*batch, session));
  if (!mark.session().empty() && mark.expires_ms() < before_ms) batch->DeleteRetry(kCopyOfShard, "", "", session, 0);
  return absl::OkStatus();
}

}  // namespace terrane::shard
