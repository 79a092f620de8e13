#include "shard/state/carried_retries.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "common/base/error_kind.h"
#include "common/base/status.h"
#include "common/limits/feature_level.h"
#include "document/key_encoding.h"
#include "migration/ownership/session_marks.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

// The mark is a retry record of this session, which has the length of all others.
constexpr std::string_view kSessionOfMark = "records are left";

class RetriesToCarry {
 public:
  RetriesToCarry(bool may_leave, int64_t left_until_ms) : may_leave_(may_leave), left_until_ms_(left_until_ms) {}

  absl::Status Add(v1::RetryRecord record) {
    record.clear_left_behind();
    // The outcome of a transaction is found where it is.
    if (may_leave_ && record.decision() != v1::RetryRecord::NO_TRANSACTION) return absl::OkStatus();
    const bool may_stay = may_leave_ && (record.of_one() || record.has_answer());
    if (record.id().session() == kSessionOfMark || (may_stay && ++of_one_ > kMostCarriedRetries)) {
      Leave(record);
      return absl::OkStatus();
    }
    if (!may_stay && ++of_many_ > kMostCarriedRetries) {
      return InvalidArgument("a document cannot get another shard key while it has the retry records of more than ",
                             kMostCarriedRetries, may_leave_ ? " changes of many documents" : " writes",
                             "; each expires after 30 minutes");
    }
    const size_t bytes = record.answer().document().size();
    if (bytes > 0) with_answers_.emplace(bytes > kMostCarriedAnswerBytes ? 0 : record.expires_ms(), records_.size());
    records_.push_back(std::move(record));
    for (answer_bytes_ += bytes; answer_bytes_ > kMostCarriedAnswerBytes;) {
      v1::RetryRecord& oldest = records_[with_answers_.extract(with_answers_.begin()).mapped()];
      answer_bytes_ -= oldest.answer().document().size();
      oldest.clear_answer();
      oldest.set_answer_dropped(true);
    }
    return absl::OkStatus();
  }

  std::vector<v1::RetryRecord> Take() && {
    if (!may_leave_) return std::move(records_);
    std::erase_if(records_, [this](const v1::RetryRecord& record) {
      const bool stays = record.answer_dropped() || (record.of_one() && of_one_ > kMostCarriedRetries);
      if (stays) Leave(record);
      return stays;
    });
    if (left_until_ms_ != 0) {
      v1::RetryRecord& mark = records_.emplace_back();
      mark.mutable_id()->mutable_session()->assign(kSessionOfMark);
      mark.set_expires_ms(left_until_ms_);
    }
    return std::move(records_);
  }

 private:
  void Leave(const v1::RetryRecord& record) { left_until_ms_ = std::max(left_until_ms_, record.expires_ms()); }

  const bool may_leave_;
  std::vector<v1::RetryRecord> records_;
  std::multimap<int64_t, size_t> with_answers_;  // by their times of expiry
  size_t answer_bytes_ = 0;
  size_t of_one_ = 0;
  size_t of_many_ = 0;
  int64_t left_until_ms_;
};

}  // namespace

absl::StatusOr<std::vector<v1::RetryRecord>> CarriedRetries(const storage::ReadView& view, CopyId copy,
                                                            const v1::Change& document, uint32_t feature_level) {
  const std::string place = document.shard_key() + document.id();
  const auto cursor = view.Retries(copy, {place, document::PrefixEnd(place)});
  // The marks of sessions may stand for records of this document, and stay behind.
  TERRANE_ASSIGN_OR_RETURN(const int64_t marked_until_ms, ExpiryOfAllMarks(view));
  RetriesToCarry carried(/*may_leave=*/feature_level >= kVersion03Level, marked_until_ms);
  for (; cursor->Valid(); cursor->Next()) {
    if (view.reach() != storage::Reach::kDisk) return NeedsWorker();
    v1::RetryRecord record;
    if (!record.ParseFromString(std::string(cursor->record()))) return DataLoss("a stored retry record is damaged");
    TERRANE_RETURN_IF_ERROR(carried.Add(std::move(record)));
  }
  TERRANE_RETURN_IF_ERROR(cursor->status());
  return std::move(carried).Take();
}

absl::StatusOr<bool> HasLeftRetries(const storage::ReadView& view, CopyId copy, std::string_view shard_key,
                                    std::string_view id) {
  TERRANE_ASSIGN_OR_RETURN(const auto mark, view.GetRetry(copy, shard_key, id, kSessionOfMark, /*statement=*/0));
  return mark.has_value();
}

}  // namespace terrane::shard
