// Transactions. The proxy keeps an open transaction; the shard evaluates its statements and checks its commit.
#pragma once

#include "shard/claims.h"
#include "shard/core.h"
#include "shard/read_path.h"
#include "shard/time_reservation.h"
#include "shard/write_path.h"

namespace terrane::shard {

// Thread-safe. Request and response must live until `done` is called, on any thread, perhaps during the call.
class TransactionPath {
 public:
  TransactionPath(const Core* core, ReadPath* reads, WritePath* writes, Timer* timer)
      : core_(core),
        reads_(reads),
        writes_(writes),
        claims_(core->latches, core->clock, timer),
        reservation_(core->proposer, core->clock) {}

  // evaluate.cc
  void Evaluate(CallState call, const terrane::v1::ShardEvaluateRequest* request,
                terrane::v1::ShardEvaluateResponse* response, DoneCallback done);
  // commit.cc
  void Commit(CallState call, const terrane::v1::ShardCommitRequest* request,
              terrane::v1::ShardCommitResponse* response, DoneCallback done);

  Claims& claims() { return claims_; }
  TimeReservation& reservation() { return reservation_; }

 private:
  const Core* const core_;
  ReadPath* const reads_;
  WritePath* const writes_;
  Claims claims_;
  TimeReservation reservation_;
};

// WRITE_CONFLICT: the document was written after `time`, even if it has the same content again.
absl::Status CheckUnchanged(const Core& core, CopyId copy, const DocumentPlace& place, uint64_t time);

}  // namespace terrane::shard
