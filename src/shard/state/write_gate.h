// Decides whether a write passes the gate of its collection (v1::WriteGate). Pure.
//
// The gate travels with the indexes of a copy. So the target of a move has it before the commit.
#pragma once

#include <cstdint>

#include "absl/status/status.h"
#include "common/base/status.h"
#include "net/rpc/status.h"
#include "shard/state/indexes.h"

namespace terrane::shard {

// `copy` may be null. WRITES_CLOSED, with kUnavailable if the write should wait, or else with kFailedPrecondition.
inline absl::Status CheckWriteGate(const IndexesOfCopy* copy, uint64_t writer) {
  const uint64_t admitted = copy != nullptr && copy->write_gate.closed() ? copy->write_gate.number() : 0;
  if (writer == admitted) return absl::OkStatus();
  if (writer == 0 && !copy->write_gate.closed_by().empty()) {
    const terrane::v1::WriteGate& gate = copy->write_gate;
    terrane::v1::ErrorDetail detail;
    detail.set_reason(terrane::v1::ErrorDetail::WRITES_CLOSED);
    detail.set_held_by_step(gate.holds_writes());
    return rpc::WithDetail(gate.holds_writes()
                               ? Unavailable("writes to the collection wait for ", gate.closed_by())
                               : FailedPrecondition("the collection is closed to writes until ", gate.closed_by(),
                                                    " has finished; see terrane status"),
                           detail);
  }
  if (writer == 0 && copy->write_gate.holds_writes()) {
    return rpc::WithReason(Unavailable("the collection is being converted; if not, run `terrane collection open`"),
                           terrane::v1::ErrorDetail::WRITES_CLOSED);
  }
  return rpc::WithReason(writer == 0 ? FailedPrecondition("the collection is closed to writes, by a cutover or by ",
                                                          "`terrane collection close`")
                                     : FailedPrecondition("the collection no longer admits writer ", writer),
                         terrane::v1::ErrorDetail::WRITES_CLOSED);
}

}  // namespace terrane::shard
