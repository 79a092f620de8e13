#include "cluster/routing/retry_records.h"

#include <xxhash.h>

#include "common/base/status.h"

namespace terrane::routing {

RecordWorth WorthOf(const v1::RetryRecord& record) {
  if (record.decision() == v1::RetryRecord::ABORTED) return RecordWorth::kNone;
  if (record.decision() == v1::RetryRecord::COMMITTED && !record.of_key_change()) return RecordWorth::kOutcome;
  return record.answer_dropped() ? RecordWorth::kWithoutAnswer : RecordWorth::kWhole;
}

absl::Status RetryIdOfAnotherWrite() {
  return InvalidArgument("this retry id was used for another write. Take a new one for each write");
}

bool FitsChecksum(const v1::RetryRecord& record, uint32_t checksum) {
  return record.checksum() == checksum || record.checksum() == 0 || checksum == 0;
}

absl::Status CheckRecordFits(const v1::RetryRecord& record, const v1::WriteStatement& statement) {
  if (!FitsChecksum(record, statement.checksum())) return RetryIdOfAnotherWrite();
  if (statement.has_returned() && record.answer_dropped())
    return FailedPrecondition(
        "this write has taken effect before, but the document that it returned is no longer known");
  const bool inserts = statement.kind() == v1::WriteStatement::INSERT;
  const bool deletes = statement.kind() == v1::WriteStatement::DELETE;
  const bool found_nothing = record.matched() + record.deleted() + record.inserted() == 0;
  const bool has_inserted = record.inserted() > 0 && record.upserted_id().empty();
  const bool is_alike = has_inserted == inserts && (found_nothing || (record.deleted() > 0) == deletes);
  const bool answers_alike = found_nothing || record.has_answer() == statement.has_returned();
  return is_alike && answers_alike && WorthOf(record) > RecordWorth::kOutcome ? absl::OkStatus()
                                                                              : RetryIdOfAnotherWrite();
}

uint64_t NameOfSession(std::string_view session) {
  return XXH3_64bits(session.data(), session.size());
}

}  // namespace terrane::routing
