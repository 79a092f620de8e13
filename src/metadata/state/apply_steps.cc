// Steps that close collections or half make them (docs/internals/steps.md): the command that changes a step, and what
// steps mean for the other commands.
#include <algorithm>
#include <cstdint>
#include <limits>
#include <string>
#include <utility>
#include <vector>

#include "common/limits/request_settings.h"
#include "metadata/state/index_variants.h"
#include "metadata/state/step_table.h"
#include "metadata/state/transition.h"

namespace terrane::metadata {

class Transition::Steps {
 public:
  explicit Steps(Transition* transition)
      : transition_(*transition), state_(transition->state_), table_(state_.steps_), out_(transition->out_) {}

  absl::Status Apply(const v1::StepChange& change) {
    if (change.action() == v1::StepChange::BEGIN) return Begin(change.step());
    if (change.action() == v1::StepChange::RELEASE) return ReleaseBare(change.collection_id());
    Step* const step = Find(change.step().id());
    const bool undoes = change.action() == v1::StepChange::UNDO || change.action() == v1::StepChange::END_UNDO;
    if (step == nullptr) return undoes ? absl::OkStatus() : HasEnded();
    if (!undoes && step->stage() == Step::UNDOING) return HasEnded();
    const uint64_t id = step->id();
    TERRANE_RETURN_IF_ERROR(Change(change, step));
    if (const Step* const open = Find(id)) *out_.result.mutable_step() = *open;
    return absl::OkStatus();
  }

  absl::Status Check(const v1::MetadataCommand& command) {
    const uint64_t id = StepOf(command);
    if (id == 0 && table_.open().empty()) return absl::OkStatus();
    const Step* const step = Find(id);
    if (id != 0 && (step == nullptr || !IsRunning(*step))) return HasEnded();
    switch (command.command_case()) {
      case Command::kDropCollection:
        return Guard(Named(command.drop_collection().name()), Use::kDrop,
                     RestoreOf(command.drop_collection().writer()));
      case Command::kRenameCollection:
        return CheckRename(command.rename_collection(), step);
      case Command::kShardCollection:
        return Guard(Named(command.shard_collection().name()), Use::kTakeAway, step);
      case Command::kStartResharding:
        return Guard(Named(command.start_resharding().collection()), Use::kReshard, step);
      case Command::kCreateIndex:
        return Guard(Named(command.create_index().collection()), Use::kChange, step);
      case Command::kConfigureCollection:
        return Guard(Named(command.configure_collection().name()), Use::kChange, step);
      default:
        return absl::OkStatus();
    }
  }

  void Follow(const v1::MetadataCommand& command) {
    if (table_.open().empty()) return;
    Step* const step = Find(StepOf(command));
    const uint32_t id = out_.result.collection().id();
    switch (command.command_case()) {
      case Command::kCreateCollection:
      case Command::kCreateUnsharded:
        if (step != nullptr) Created(&RecordOf(id), step);
        return;
      case Command::kCreateIndex:
        return Indexed(id, out_.result.index().id(), step);
      case Command::kEndIndexBuild:
        return WithholdEvents(command.end_index_build().collection_id());
      case Command::kRenameCollection:
        return step != nullptr ? Renamed(&RecordOf(id), step) : Release(id);
      case Command::kShardCollection:
        return Release(Named(command.shard_collection().name())->id());
      case Command::kStartResharding:
        return Release(Named(command.start_resharding().collection())->id());
      case Command::kAdvanceResharding:
        if (const auto& advance = command.advance_resharding();
            advance.from() == v1::Resharding::SWITCHING && advance.to() == v1::Resharding::SWITCHED)
          Resharded(command.advance_resharding().collection_id(), id);
        return;
      case Command::kConfigureCollection:
        return Release(id);
      case Command::kDropCollection:
      case Command::kSetWriteGate:
        return TakenOver(id);
      case Command::kSetSetting:
        return EndAbandonedRestore();
      default:
        return;
    }
  }

 private:
  using Command = v1::MetadataCommand;
  using Step = v1::CatalogStep;
  using Part = Step::Part;
  // What a command does to a collection.
  enum class Use : uint8_t { kChange, kTakeAway, kReshard, kDrop };

  static uint64_t StepOf(const Command& command) {
    // At most one of them is set.
    return command.create_collection().step() | command.create_unsharded().step() | command.rename_collection().step() |
           command.create_index().step() | command.start_resharding().wanted().step();
  }
  // The collections of an interrupted restore still admit its writer, so it may go on until a successor begins.
  static bool IsRunning(const Step& step) { return step.stage() == Step::RUNNING || step.stage() == Step::INTERRUPTED; }
  static bool IsClosedByStep(const v1::Collection& collection) { return !collection.write_gate().closed_by().empty(); }

  static Part& AddPart(uint32_t collection, Part::Role role, Step* step) {
    const auto known = std::ranges::find(*step->mutable_parts(), collection, &Part::collection_id);
    if (known != step->mutable_parts()->end()) return *known;
    Part& part = *step->add_parts();
    part.set_collection_id(collection);
    part.set_role(role);
    return part;
  }
  template <typename List, typename Test>
  static void EraseIf(List* list, Test test) {
    list->erase(std::remove_if(list->begin(), list->end(), test), list->end());
  }
  static void RemovePart(uint32_t collection, Step* step) {
    EraseIf(step->mutable_parts(), [collection](const Part& part) { return part.collection_id() == collection; });
  }

  Step* Find(uint64_t id) {
    const auto found = table_.mutable_open().find(id);
    return found == table_.mutable_open().end() ? nullptr : &found->second;
  }
  // Null: no restore has this writer.
  const Step* RestoreOf(uint64_t writer) const {
    const Step* const restore = table_.OfRestore();
    return writer != 0 && restore != nullptr && restore->writer() == writer ? restore : nullptr;
  }
  v1::Collection& RecordOf(uint32_t id) { return state_.collections_.at(id).record; }
  // Null: it was dropped.
  v1::Collection* Existing(uint32_t id) {
    const auto entry = state_.collections_.find(id);
    const bool exists = entry != state_.collections_.end() && entry->second.record.state() != v1::Collection::DROPPING;
    return exists ? &entry->second.record : nullptr;
  }
  const v1::Collection* Named(const std::string& name) const {
    const State::CollectionEntry* const entry = state_.FindCollection(name);
    return entry == nullptr ? nullptr : &entry->record;
  }

  absl::Status HasEnded(std::string why = "the metadata service has not heard of its process for too long") {
    return transition_.Refuse(absl::StatusCode::kAborted, v1::ErrorDetail::STEP_ENDED,
                              StrCat("the work was ended, because ", why, ", or another client took its collection"));
  }
  absl::Status RefuseClosed(absl::StatusCode code, std::string message) {
    return transition_.Refuse(code, v1::ErrorDetail::WRITES_CLOSED, std::move(message));
  }
  // Proxies and clients send the request again.
  absl::Status MustWait(const v1::Collection& collection, const Step& step) {
    return RefuseClosed(absl::StatusCode::kUnavailable, StrCat(collection.name(), " waits for ", step.what()));
  }
  absl::Status WrongKind(std::string_view action) {
    return transition_.Refuse(absl::StatusCode::kInvalidArgument, v1::ErrorDetail::UNKNOWN,
                              StrCat("change.action: a step of this kind cannot ", action));
  }

  void Enter(Step::Stage stage, Step* step) {
    transition_.Change();
    step->set_stage(stage);
    step->set_since_ms(transition_.now_ms_);
  }
  void End(const Step& step, Step::Stage stage) {
    transition_.Change();
    *out_.result.mutable_step() = table_.End(step.id(), stage);
  }

  // ---- changes of collections ----

  // Tells the backends and the proxies.
  void Publish(const v1::Collection& collection) {
    transition_.Change();
    out_.collections.push_back(collection.id());
    if (out_.result.collection().id() == collection.id()) *out_.result.mutable_collection() = collection;
    if (collection.state() != v1::Collection::READY) return;
    auto& told = *out_.delta.mutable_collections();
    // All that concerns one collection happens together, so only the last one can be this one.
    const bool is_told = !told.empty() && told.rbegin()->id() == collection.id();
    (is_told ? *told.rbegin() : *told.Add()) = collection;
  }
  void PublishSchema(v1::Collection* collection) {
    collection->set_schema_revision(transition_.Change());
    Publish(*collection);
  }
  // Writes wait for all steps but a whole restore, which may be interrupted for days.
  void CloseGate(const Step& step, uint64_t number, v1::Collection* collection) {
    v1::WriteGate& gate = *collection->mutable_write_gate();
    gate.set_number(number);
    gate.set_closed(true);
    gate.set_holds_writes(step.kind() != Step::RESTORE);
    gate.set_closed_by(step.what());
    gate.clear_covers_database();
    PublishSchema(collection);
  }
  void OpenGate(v1::Collection* collection) {
    if (!IsClosedByStep(*collection)) return;
    const uint64_t number = collection->write_gate().number();
    collection->mutable_write_gate()->Clear();
    collection->mutable_write_gate()->set_number(number);
    PublishSchema(collection);
  }

  // ---- the command ----

  absl::Status Begin(const Step& wanted) {
    if (Find(wanted.id()) == nullptr) {
      const Step* const before = wanted.kind() == Step::RESTORE ? table_.OfRestore() : nullptr;
      Step& step = table_.mutable_open()[wanted.id()];
      step.set_id(wanted.id());
      step.set_kind(wanted.kind());
      step.set_what(wanted.what());
      step.set_writer(wanted.writer());
      if (wanted.has_transaction()) *step.mutable_transaction() = wanted.transaction();
      Enter(Step::RUNNING, &step);
      if (before != nullptr) Succeed(table_.End(before->id(), Step::UNDONE), &step);
    }
    *out_.result.mutable_step() = *Find(wanted.id());
    return absl::OkStatus();
  }

  // A greater number of the gates fences the earlier restore.
  void Succeed(const Step& before, Step* step) {
    step->set_writer(std::max(step->writer(), before.writer() + 1));
    for (const Part& part : before.parts()) {
      v1::Collection* const collection = Existing(part.collection_id());
      if (collection == nullptr) continue;
      *step->add_parts() = part;
      CloseGate(*step, step->writer(), collection);
    }
  }

  absl::Status Change(const v1::StepChange& change, Step* step) {
    switch (change.action()) {
      case v1::StepChange::CLOSE:
        return Close(change.collection_id(), step);
      case v1::StepChange::SHARE:
        return Share(change.collection_id(), step);
      case v1::StepChange::COMMIT:
        return Commit(change.step(), step);
      case v1::StepChange::KEEP:
        return Keep(step);
      case v1::StepChange::UNDO:
        // A commit may begin after the metadata service has looked. Then only its outcome may undo the step.
        if (step->stage() == Step::RUNNING ||
            (step->stage() == Step::COMMITTING && change.step().stage() == step->stage()))
          Undo(step);
        return absl::OkStatus();
      case v1::StepChange::END_UNDO:
        if (step->stage() == Step::UNDOING) EndUndo({change.empty().begin(), change.empty().end()}, step);
        return absl::OkStatus();
      case v1::StepChange::REVIVE:
        if (step->stage() == Step::INTERRUPTED) Enter(Step::RUNNING, step);
        return absl::OkStatus();
      default:
        return WrongKind("do that");
    }
  }

  absl::Status Close(uint32_t id, Step* step) {
    if (step->kind() == Step::TRANSACTION) return WrongKind("close a collection");
    if (PartOf(*step, id) != nullptr) return absl::OkStatus();
    v1::Collection* const collection = Existing(id);
    if (collection == nullptr || collection->state() != v1::Collection::READY) {
      return transition_.Refuse(absl::StatusCode::kNotFound, v1::ErrorDetail::NO_SUCH_COLLECTION,
                                "the collection was dropped");
    }
    TERRANE_RETURN_IF_ERROR(Guard(collection, Use::kTakeAway, step));
    TERRANE_RETURN_IF_ERROR(transition_.RefuseWhileClosed(*collection, "try again"));
    TERRANE_RETURN_IF_ERROR(transition_.RefuseWhileResharded(*collection, "try again"));
    const bool is_restore = step->kind() == Step::RESTORE;
    const uint64_t present = collection->write_gate().number();
    if (transition_.ReplacementOf(id) != 0 || (is_restore && present > step->writer())) {
      return transition_.Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
                                StrCat("another command is changing ", collection->name(), "; try again"));
    }
    Release(id);
    AddPart(id, is_restore ? Part::CREATED : Part::CLOSED, step);
    CloseGate(*step, is_restore ? step->writer() : present + 1, collection);
    return absl::OkStatus();
  }

  absl::Status Keep(Step* step) {
    if (step->kind() == Step::REPLACEMENT) return WrongKind("be kept; it ends with its last rename");
    if (step->kind() == Step::TRANSACTION && step->stage() == Step::RUNNING)
      TERRANE_RETURN_IF_ERROR(CheckComplete(*step));
    const Step kept = *step;
    for (const Part& part : kept.parts()) {
      v1::Collection* const collection = Existing(part.collection_id());
      if (collection == nullptr) continue;
      if (kept.kind() == Step::RESTORE) {
        OpenGate(collection);
        continue;
      }
      Release(collection->id());
      for (const uint32_t index : part.indexes()) ReleaseIndex(collection->id(), index);
    }
    End(kept, Step::KEPT);
    return absl::OkStatus();
  }

  void Undo(Step* step) {
    if (step->kind() == Step::RESTORE) {
      Enter(Step::INTERRUPTED, step);
      return EndAbandonedRestore();
    }
    Enter(Step::UNDOING, step);
    if (step->kind() == Step::TRANSACTION && !CloseOwnCollections(step)) return;
    EndUndo({}, step);
  }

  void EndUndo(const std::vector<uint32_t>& empty, Step* step) {
    const Step undone = *step;
    End(undone, Step::UNDONE);
    for (const Part& part : undone.parts()) {
      v1::Collection* const collection = Existing(part.collection_id());
      if (collection == nullptr) continue;
      if (undone.kind() == Step::TRANSACTION) {
        UndoPartOfTransaction(part, std::ranges::count(empty, collection->id()) > 0, collection);
      } else if (part.role() == Part::CREATED) {
        transition_.Drop(collection->id());
      } else {
        OpenGate(collection);
      }
    }
  }

  // Without the setting, no command can resume the restore. So an operator opens its collections by resetting it.
  void EndAbandonedRestore() {
    const Step* const restore = table_.OfRestore();
    if (restore != nullptr && restore->stage() == Step::INTERRUPTED && state_.Setting(kRestoreSetting).empty())
      Keep(Find(restore->id())).IgnoreError();  // it refuses no restore
  }

  // ---- transactions ----

  absl::Status CheckStillBare(uint32_t id) {
    const v1::Collection* const collection = Existing(id);
    for (const Step* creator : table_.CreatorsOf(id)) {
      if (collection != nullptr && (!IsBare(*collection) || creator->stage() == Step::UNDOING))
        return MustWait(*collection, *creator);
    }
    return absl::OkStatus();
  }

  absl::Status ReleaseBare(uint32_t id) {
    TERRANE_RETURN_IF_ERROR(CheckStillBare(id));
    Release(id);
    return absl::OkStatus();
  }

  absl::Status Share(uint32_t id, Step* step) {
    if (step->kind() != Step::TRANSACTION) return WrongKind("share a collection");
    if (step->stage() != Step::RUNNING) return HasEnded("its commit has begun");
    if (Existing(id) == nullptr || table_.CreatorsOf(id).empty()) return absl::OkStatus();
    TERRANE_RETURN_IF_ERROR(CheckStillBare(id));
    transition_.Change();
    AddPart(id, Part::CREATED, step).set_role(Part::CREATED);
    return absl::OkStatus();
  }

  absl::Status CheckComplete(const Step& step) {
    const auto is_gone = [this](const Part& part) { return Existing(part.collection_id()) == nullptr; };
    return std::ranges::none_of(step.parts(), is_gone) ? absl::OkStatus() : HasEnded("a collection was dropped");
  }

  absl::Status Commit(const Step& wanted, Step* step) {
    if (step->kind() != Step::TRANSACTION) return WrongKind("commit");
    if (step->stage() == Step::COMMITTING) return absl::OkStatus();
    TERRANE_RETURN_IF_ERROR(CheckComplete(*step));
    for (const Part& part : step->parts()) Announce(RecordOf(part.collection_id()));
    step->set_primary_collection(wanted.primary_collection());
    step->set_primary_shard_key(wanted.primary_shard_key());
    step->set_primary_id(wanted.primary_id());
    Enter(Step::COMMITTING, step);
    return absl::OkStatus();
  }

  // Change streams hear of a transaction's collection when its commit begins, or when another client takes it.
  bool IsUnannounced(uint32_t id) const {
    const std::vector<const Step*> creators = table_.CreatorsOf(id);
    return !creators.empty() && std::ranges::none_of(creators, &Step::primary_collection);
  }
  // For the events that this command has noted.
  void WithholdEvents(uint32_t id) {
    if (!transition_.changed() || !IsUnannounced(id)) return;
    while (!state_.schema_changes_.empty() && state_.schema_changes_.back().collection_id() == id)
      state_.schema_changes_.pop_back();
  }
  void Announce(const v1::Collection& collection) {
    if (IsUnannounced(collection.id())) NoteCreation(collection);
  }
  void NoteCreation(const v1::Collection& collection) {
    out_.collections.push_back(collection.id());
    transition_.NoteSchemaChange(collection, v1::SchemaChange::CREATE);
    for (const v1::Index& index : collection.indexes()) {
      if (index.state() != v1::Index::READY) continue;
      v1::SchemaChange change;
      *change.mutable_index() = index;
      transition_.NoteSchemaChange(collection, v1::SchemaChange::CREATE_INDEX, std::move(change));
    }
  }

  // The collection stays, however the transactions end that have created it.
  void Release(uint32_t id) {
    v1::Collection* const collection = Existing(id);
    const std::vector<const Step*> creators = table_.CreatorsOf(id);
    if (collection == nullptr || creators.empty()) return;
    Announce(*collection);
    for (const Step* creator : creators) {
      Step* const step = Find(creator->id());
      Part& part = AddPart(id, Part::CREATED, step);
      part.set_role(Part::INDEXED);
      if (part.indexes().empty()) RemovePart(id, step);
    }
    collection->clear_unlisted_until_ms();
    Publish(*collection);
  }
  void ReleaseIndex(uint32_t id, uint32_t index) {
    if (!table_.IsUncommitted(id, index)) return;
    transition_.Change();
    for (auto& [step_id, step] : table_.mutable_open()) {
      if (step.kind() != Step::TRANSACTION || PartOf(step, id) == nullptr) continue;
      EraseIf(AddPart(id, Part::INDEXED, &step).mutable_indexes(), [index](uint32_t one) { return one == index; });
    }
  }

  // A proxy that knows nothing of the transaction may have written to its collection. So only the shard can tell that
  // it is empty, and only behind a closed gate. Returns true if there is nothing to ask.
  bool CloseOwnCollections(Step* step) {
    bool closes = false;
    for (Part& part : *step->mutable_parts()) {
      v1::Collection* const collection = Existing(part.collection_id());
      if (collection == nullptr || part.role() != Part::CREATED) continue;
      if (table_.CreatorsOf(collection->id()).size() > 1) {
        part.set_role(Part::INDEXED);  // the last one of them closes it
      } else if (!collection->write_gate().closed()) {
        CloseGate(*step, collection->write_gate().number() + 1, collection);
        closes = true;
      }
    }
    return !closes;
  }

  // Call it when the step has ended.
  void UndoPartOfTransaction(const Part& part, bool is_empty, v1::Collection* collection) {
    const bool is_own = part.role() == Part::CREATED;
    if (is_own && is_empty && IsClosedByStep(*collection)) {
      // Then Drop notes no change of a name, which would end the change streams that wait for this collection.
      collection->set_state(v1::Collection::DROPPING);
      return transition_.Drop(collection->id());
    }
    const auto is_undone = [&](const v1::Index& index) {
      return std::ranges::count(part.indexes(), index.id()) > 0 && !table_.IsUncommitted(collection->id(), index.id());
    };
    std::vector<std::string> names;
    for (const v1::Index& index : collection->indexes()) {
      if (!is_undone(index)) continue;
      names.push_back(index.name());
      if (index.state() != v1::Index::READY || collection->unlisted_until_ms() != 0) continue;
      v1::SchemaChange change;
      *change.mutable_index() = index;
      transition_.NoteSchemaChange(*collection, v1::SchemaChange::DROP_INDEX, std::move(change));
    }
    EraseIndexes(collection, [&names](const v1::Index& one) { return std::ranges::count(names, one.name()) > 0; });
    if (is_own) {
      if (collection->has_options()) {
        collection->mutable_options()->clear_validator();
        collection->mutable_options()->clear_validation_level();
        collection->mutable_options()->clear_validation_action();
      }
      collection->clear_unlisted_until_ms();
      if (out_.result.step().primary_collection() == 0) NoteCreation(*collection);
      OpenGate(collection);
    }
    if (is_own || !names.empty()) PublishSchema(collection);
  }

  // ---- the other commands ----

  // `collection` may be null. `own` is the step of the command, or null.
  absl::Status Guard(const v1::Collection* collection, Use use, const Step* own) {
    if (collection == nullptr || (own != nullptr && PartOf(*own, collection->id()) != nullptr)) return absl::OkStatus();
    for (const auto& [id, step] : table_.open()) {
      if (const Part* const part = PartOf(step, collection->id()))
        TERRANE_RETURN_IF_ERROR(GuardPart(*collection, use, step, *part));
    }
    return absl::OkStatus();
  }

  absl::Status GuardPart(const v1::Collection& collection, Use use, const Step& step, const Part& part) {
    if (part.role() == Part::CLOSED) return MustWait(collection, step);
    // An undo would not find the copies that a resharding makes of the indexes.
    if (part.role() == Part::INDEXED)
      return use == Use::kReshard && !part.indexes().empty() ? MustWait(collection, step) : absl::OkStatus();
    if (step.kind() == Step::TRANSACTION) {
      if (use == Use::kDrop || (IsBare(collection) && step.stage() != Step::UNDOING)) return absl::OkStatus();
      if (step.stage() != Step::RUNNING) return MustWait(collection, step);
      return transition_.Refuse(absl::StatusCode::kNotFound, v1::ErrorDetail::NO_SUCH_COLLECTION,
                                StrCat("no collection ", collection.name(), " yet; an open transaction creates it"));
    }
    const bool may_drop = step.kind() == Step::REPLACEMENT || step.stage() == Step::INTERRUPTED;
    if (use == Use::kChange || (use == Use::kDrop && may_drop)) return absl::OkStatus();
    return RefuseClosed(absl::StatusCode::kFailedPrecondition,
                        StrCat(collection.name(), " is not complete yet: ", step.what(), " fills it"));
  }

  absl::Status CheckRename(const Command::RenameCollection& rename, const Step* step) {
    const v1::Collection* const from = Named(rename.name());
    if (step != nullptr && (from == nullptr || !from->temporary() || PartOf(*step, from->id()) == nullptr))
      return HasEnded("its temporary collection was dropped");
    TERRANE_RETURN_IF_ERROR(Guard(from, Use::kTakeAway, step));
    return rename.replace() ? Guard(Named(rename.to()), Use::kDrop, step) : absl::OkStatus();
  }

  void Created(v1::Collection* collection, Step* step) {
    // The id is new, and a restore has too many parts to search them each time.
    step->add_parts()->set_collection_id(collection->id());
    collection->set_temporary(step->kind() == Step::REPLACEMENT);
    if (step->kind() == Step::TRANSACTION) collection->set_unlisted_until_ms(std::numeric_limits<int64_t>::max());
    if (step->writer() != 0) CloseGate(*step, step->writer(), collection);
    WithholdEvents(collection->id());
    Publish(*collection);
  }

  void Indexed(uint32_t id, uint32_t index, Step* step) {
    if (step == nullptr || step->kind() != Step::TRANSACTION) {
      Release(id);
      return ReleaseIndex(id, index);
    }
    if (!transition_.changed() && !table_.IsUncommitted(id, index)) return;  // it was there before
    transition_.Change();
    Part& part = AddPart(id, Part::INDEXED, step);
    if (std::ranges::count(part.indexes(), index) == 0) part.add_indexes(index);
  }

  void Renamed(v1::Collection* collection, Step* step) {
    RemovePart(collection->id(), step);
    collection->clear_temporary();
    OpenGate(collection);
    // The number of a name's gate never decreases.
    for (const uint32_t replaced : out_.delta.dropped_collections()) {
      if (PartOf(*step, replaced) == nullptr) continue;
      RemovePart(replaced, step);
      v1::WriteGate& gate = *collection->mutable_write_gate();
      gate.set_number(std::max(gate.number(), RecordOf(replaced).write_gate().number()));
      collection->set_schema_revision(transition_.Change());
    }
    Publish(*collection);
    if (step->parts().empty()) End(*step, Step::KEPT);
  }

  void Resharded(uint32_t old_id, uint32_t new_id) {
    for (auto& [step_id, step] : table_.mutable_open()) {
      for (Part& part : *step.mutable_parts()) {
        if (part.collection_id() == old_id) part.set_collection_id(new_id);
      }
    }
  }

  // Someone has dropped the collection, or has set its gate.
  void TakenOver(uint32_t id) {
    for (auto& [step_id, step] : table_.mutable_open()) {
      if (!transition_.changed() || PartOf(step, id) == nullptr) continue;
      if (step.kind() == Step::REPLACEMENT) Enter(Step::UNDOING, &step);
      if (step.kind() == Step::RESTORE) RemovePart(id, &step);
    }
  }

  Transition& transition_;
  State& state_;
  StepTable& table_;
  Applied& out_;
};

absl::Status Transition::Apply(const v1::StepChange& change) {
  return Steps(this).Apply(change);
}

absl::Status Transition::RunAmongSteps(const v1::MetadataCommand& command) {
  TERRANE_RETURN_IF_ERROR(Steps(this).Check(command));
  TERRANE_RETURN_IF_ERROR(Run(command));
  Steps(this).Follow(command);
  return absl::OkStatus();
}

}  // namespace terrane::metadata
