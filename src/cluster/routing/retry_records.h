// What proxies and shards agree on when they search for retry records. Pure.
#pragma once

#include <cstdint>
#include <string_view>

#include "absl/status/status.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::routing {

// A statement can leave several records. The one with the greatest worth answers its retry.
enum class RecordWorth {
  kNone,           // a transaction was aborted
  kOutcome,        // a transaction has committed; the records of its statements lie beside their documents
  kWithoutAnswer,  // the record has lost the document that its statement returned
  kWhole,
};
RecordWorth WorthOf(const v1::RetryRecord& record);

absl::Status RetryIdOfAnotherWrite();
// False: both have a checksum, and they differ.
bool FitsChecksum(const v1::RetryRecord& record, uint32_t checksum);
// Whether the record can answer this statement. kInvalidArgument: another write has left it.
absl::Status CheckRecordFits(const v1::RetryRecord& record, const v1::WriteStatement& statement);

// As in SessionList. It is the same in all versions.
uint64_t NameOfSession(std::string_view session);

}  // namespace terrane::routing
