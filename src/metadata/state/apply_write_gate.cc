// The command that closes a collection to writes, or opens it. The shards get the gate with the indexes (index_backend.h).
#include "metadata/state/transition.h"

namespace terrane::metadata {

// The collection that would take the name has no gate.
absl::Status Transition::RefuseWhileClosed(const v1::Collection& collection, std::string_view afterwards) {
  if (!collection.write_gate().closed()) return absl::OkStatus();
  return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::WRITES_CLOSED,
                StrCat(collection.name(), " is closed to writes; ", afterwards, " when it is open"));
}

absl::Status Transition::Apply(const v1::MetadataCommand::SetWriteGate& command) {
  TERRANE_ASSIGN_OR_RETURN(State::CollectionEntry* const entry, ReadyCollection(command.collection()));
  v1::Collection& record = entry->record;
  const v1::WriteGate present = record.write_gate();
  v1::WriteGate gate = command.gate();
  if (gate.number() == 0) gate.set_number(present.number() + 1);
  if (gate.number() < present.number()) {
    return Refuse(absl::StatusCode::kAborted, v1::ErrorDetail::UNKNOWN,
                  StrCat("the write gate of ", record.name(), " has the number ", present.number(),
                         ", which is greater than ", gate.number()));
  }
  if (gate.closed()) {
    TERRANE_RETURN_IF_ERROR(RefuseWhileResharded(record, "close it"));
    if (ReplacementOf(record.id()) != 0) {
      return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
                    StrCat(record.name(), " is being sharded; close it afterwards"));
    }
  }
  if (gate.number() != present.number() || gate.closed() != present.closed()) {
    record.set_schema_revision(Change());
    *record.mutable_write_gate() = gate;
    out_.collections.push_back(record.id());
  }
  *out_.result.mutable_collection() = record;
  return absl::OkStatus();
}

}  // namespace terrane::metadata
