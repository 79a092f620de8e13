// The command that closes a collection to writes, or opens it, and what gates allow of other commands. The shards get the
// gate with the indexes (index_backend.h).
#include "metadata/state/transition.h"

namespace terrane::metadata {

// The collection that would take the name has no gate.
absl::Status Transition::RefuseWhileClosed(const v1::Collection& collection, std::string_view afterwards) {
  if (!collection.write_gate().closed()) return absl::OkStatus();
  return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::WRITES_CLOSED,
                StrCat(collection.name(), " is closed to writes; ", afterwards, " when it is open"));
}

absl::Status Transition::CheckDatabaseGate(const std::string& name, uint64_t writer) {
  const std::string prefix = StrCat(DatabaseOf(name), ".");
  for (auto next = state_.names_.lower_bound(prefix); next != state_.names_.end() && next->first.starts_with(prefix);
       ++next) {
    const v1::WriteGate& gate = state_.collections_.at(next->second).record.write_gate();
    if (writer == 0 && gate.closed() && gate.covers_database()) {
      return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::WRITES_CLOSED,
                    StrCat("the database ", DatabaseOf(name), " is closed to writes by a cutover, so it cannot get ",
                           "the collection ", name));
    }
    if (writer != 0 && (gate.number() > writer || (gate.number() == writer && !gate.closed()))) {
      return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::WRITES_CLOSED,
                    StrCat("the database ", DatabaseOf(name), " no longer admits writer ", writer, ": ", next->first,
                           " is ", gate.closed() ? "closed" : "open", " with the number ", gate.number()));
    }
  }
  return absl::OkStatus();
}

absl::Status Transition::CheckWriter(const v1::Collection& collection, uint64_t writer) {
  const v1::WriteGate& gate = collection.write_gate();
  if (writer == 0) {
    // CheckNotClosed looks at the other gates. The service itself drops a collection that it cannot create.
    const bool covered = gate.covers_database() && collection.state() == v1::Collection::READY;
    return covered ? RefuseWhileClosed(collection, "drop, rename or replace it") : absl::OkStatus();
  }
  if (gate.closed() && gate.number() == writer) return absl::OkStatus();
  return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::WRITES_CLOSED,
                StrCat(collection.name(), " does not admit writer ", writer, ": it is ",
                       gate.closed() ? "closed" : "open", " with the number ", gate.number()));
}

void Transition::CloseForWriter(uint64_t writer, v1::Collection* collection) {
  if (writer == 0) return;
  v1::WriteGate& gate = *collection->mutable_write_gate();
  gate.set_number(writer);
  gate.set_closed(true);
  gate.set_covers_database(true);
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
  if (gate.number() != present.number() || gate.closed() != present.closed() ||
      gate.covers_database() != present.covers_database() || gate.holds_writes() != present.holds_writes() ||
      !present.closed_by().empty()) {
    record.set_schema_revision(Change());
    *record.mutable_write_gate() = gate;
    out_.collections.push_back(record.id());
  }
  *out_.result.mutable_collection() = record;
  return absl::OkStatus();
}

}  // namespace terrane::metadata
