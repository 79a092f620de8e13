// Checks the copies of the target's other voters. Each compares its data on disk with its running digest, because any
// of them may lead later.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>

#include "absl/status/status.h"
#include "common/base/ids.h"
#include "common/base/key_range.h"
#include "migration/transfer/peer_replicas.h"

namespace terrane::shard {

struct PeerAudit {
  CopyId copy;
  KeyRange range;
  Position position;  // each voter reads its own copy as of this position or later
  uint64_t run = 0;   // not 0; the same number continues the audits that have begun (background_audit.h)
  // A voter of an older version answers only when it has hashed everything, which must not take longer than this.
  std::chrono::milliseconds first_answer{120000};
  std::chrono::milliseconds ask_again{200};  // at the latest
  // A voter whose audit makes no progress for this time counts as one that does not answer.
  std::chrono::milliseconds patience{60000};
};

// Asks all other voters at once, and asks again until their audits end, however long that takes. A voter that does not
// answer is skipped, as long as a majority is sound, counting this replica, which was verified before. Blocks. Calls
// `cancelled` now and then, and stops `peers` if it returns true.
//   DATA_LOSS with DIGEST_MISMATCH  a replica is damaged; the message names it
//   kUnavailable                    no majority has answered
//   kCancelled                      `cancelled` returned true
absl::Status AuditPeers(PeerReplicas* peers, const PeerAudit& audit, const std::function<bool()>& cancelled);

}  // namespace terrane::shard
