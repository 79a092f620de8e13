#include "shard/state/carried_retries.h"

#include <map>

#include "common/base/error_kind.h"
#include "common/base/status.h"
#include "document/key_encoding.h"

namespace terrane::shard {

absl::StatusOr<std::vector<terrane::v1::RetryRecord>> CarriedRetries(const storage::ReadView& view, CopyId copy,
                                                                     const terrane::v1::Change& document) {
  const std::string place = document.shard_key() + document.id();
  const auto cursor = view.Retries(copy, {place, document::PrefixEnd(place)});
  std::vector<terrane::v1::RetryRecord> records;
  std::multimap<int64_t, size_t> with_answers;  // by their times of expiry
  size_t answer_bytes = 0;
  for (; cursor->Valid(); cursor->Next()) {
    if (view.reach() != storage::Reach::kDisk) return NeedsWorker();
    if (records.size() == kMostCarriedRetries) {
      return InvalidArgument("a document cannot get another shard key while it has the retry records of more than ",
                             kMostCarriedRetries, " writes; each expires after 30 minutes");
    }
    terrane::v1::RetryRecord& record = records.emplace_back();
    if (!record.ParseFromString(std::string(cursor->record()))) return DataLoss("a stored retry record is damaged");
    record.clear_left_behind();
    const size_t bytes = record.answer().document().size();
    if (bytes > 0) with_answers.emplace(bytes > kMostCarriedAnswerBytes ? 0 : record.expires_ms(), records.size() - 1);
    for (answer_bytes += bytes; answer_bytes > kMostCarriedAnswerBytes;) {
      terrane::v1::RetryRecord& oldest = records[with_answers.extract(with_answers.begin()).mapped()];
      answer_bytes -= oldest.answer().document().size();
      oldest.clear_answer();
      oldest.set_answer_dropped(true);
    }
  }
  TERRANE_RETURN_IF_ERROR(cursor->status());
  return records;
}

}  // namespace terrane::shard
