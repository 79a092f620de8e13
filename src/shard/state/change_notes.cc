#include "shard/state/change_notes.h"

#include <utility>

#include "common/base/byte_patch.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/shard_key.h"
#include "document/update/update_description.h"
#include "document/update/written_paths.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

bool HasOtherFieldsThanId(std::string_view pattern) {
  for (const document::Field& field : document::Fields(pattern)) {
    if (field.name != "_id") return true;
  }
  return false;
}

std::string DocumentKeyOf(std::string_view bson, std::string_view pattern) {
  document::Builder key;
  const auto add = [&](std::string_view path) {
    if (path != document::kInsertionField)
      key.Append(path, document::FindField(bson, path).value_or(document::ValueView()));
  };
  for (const document::Field& field : document::Fields(pattern)) add(field.name);
  if (!document::FindDirect(pattern, "_id")) add("_id");
  return key.Finish();
}

void NoteDifference(const v1::Change& change, const std::optional<std::string>& old, std::string_view pattern,
                    v1::ChangeNote* note) {
  if (change.deleted()) {
    if (!old) return;
    note->set_kind(v1::ChangeNote::DELETE);
    return note->set_key(DocumentKeyOf(*old, pattern));
  }
  if (old == change.document()) return;
  if (HasOtherFieldsThanId(pattern)) note->set_key(DocumentKeyOf(change.document(), pattern));
  if (!old) return note->set_kind(v1::ChangeNote::INSERT);
  std::optional<std::string> description =
      change.replaced() ? std::nullopt : document::DescribeUpdate(*old, change.document());
  note->set_kind(description ? v1::ChangeNote::UPDATE : v1::ChangeNote::REPLACE);
  if (description) note->set_description(*std::move(description));
}

}  // namespace

void FillNote(v1::Change* change, const std::optional<std::string>& old, std::string_view pattern,
              v1::ChangeNote* note) {
  if (document::IsKeyOfSpread(pattern)) {
    static const auto* const of_id = new std::string(document::Builder().Append("_id", 1).Finish());
    pattern = *of_id;
    note->set_hides_key(!change->steps().empty());
    note->set_half_of_move(change->half_of_move());
  }
  NoteDifference(*change, old, pattern, note);
  if (!change->paths().empty()) note->set_allocated_paths(change->release_paths());
  note->mutable_steps()->Swap(change->mutable_steps());
  if (note->steps_size() < 2) return;
  // The first step may be a delete, and the steps may have undone each other.
  std::string_view any = change->document();
  for (const v1::WriteStep& step : note->steps()) any = step.document().empty() ? any : step.document();
  note->set_key(DocumentKeyOf(old ? *old : any, pattern));
}

void DescribeWrite(const NotedWrite& write, const v1::ChangeNote& note, const v1::ShardChangesRequest& request,
                   v1::ShardChange* out) {
  // Steps can have equal keys of different types, like 3 and 3.0.
  const std::string_view keyed = note.key().empty() && write.keyed.empty() ? write.document : write.keyed;
  out->set_key(keyed.empty() ? note.key() : DocumentKeyOf(keyed, note.key()));
  v1::ChangeNote::Kind kind = write.kind;
  if (!write.paths.empty())
    kind = document::IsReplacement(write.paths) ? v1::ChangeNote::REPLACE : v1::ChangeNote::UPDATE;
  out->set_kind(kind == v1::ChangeNote::INSERT    ? v1::ShardChange::INSERT
                : kind == v1::ChangeNote::UPDATE  ? v1::ShardChange::UPDATE
                : kind == v1::ChangeNote::REPLACE ? v1::ShardChange::REPLACE
                                                  : v1::ShardChange::DELETE);
  if (kind == v1::ChangeNote::UPDATE) {
    out->set_description(!write.paths.empty() ? document::DescribePaths(write.paths, write.document, request.expanded())
                         : write.description.empty() ? note.description()
                                                     : write.description);
  }
  if (request.full_document() || kind != v1::ChangeNote::UPDATE) out->set_document(std::string(write.document));
  if (request.pre_images()) out->set_before(std::string(write.before));
}

NotedWrite WholeWriteOf(const v1::ChangeNote& note, std::string_view document, bool with_paths) {
  if (note.half_of_move() == v1::ChangeNote::DELETE) return {};
  if (note.half_of_move() == v1::ChangeNote::NOTHING)
    return {note.kind(), document, note.before(), with_paths ? note.paths() : std::string_view()};
  NotedWrite write{v1::ChangeNote::REPLACE, document, "", ""};
  if (note.half_of_move() != v1::ChangeNote::UPDATE || note.steps_size() != 1) return write;
  const v1::WriteStep& step = note.steps(0);
  if (note.has_pre_images()) write.before = step.before();
  if (step.part_of() != v1::ChangeNote::UPDATE) return write;
  write.description = document::DescribeUpdate(step.before(), document).value_or("");
  if (!write.description.empty()) write.kind = v1::ChangeNote::UPDATE;
  return write;
}

absl::Status VisitSteps(const v1::ChangeNote& note, std::string_view document, bool joins_key_changes,
                        absl::FunctionRef<bool(const NotedWrite&, uint32_t)> visit) {
  std::string patched;  // `document` may refer to it
  for (int i = note.steps_size() - 1; i >= 0; --i) {
    const v1::WriteStep& step = note.steps(i);
    std::optional<std::string> made;
    std::string_view before = i == 0 ? note.before() : note.steps(i - 1).document();
    if (i > 0 && !note.steps(i - 1).patch().empty()) {
      made = ApplyPatch(document, note.steps(i - 1).patch());
      if (!made) return Internal("a step of a transaction does not fit the next one");
      before = *made;
    }
    const bool is_joined = (joins_key_changes || note.hides_key()) && step.part_of() != v1::ChangeNote::NOTHING;
    NotedWrite write{step.kind(), document, before, "", document.empty() ? before : document};
    if (is_joined) write = {step.part_of(), document, step.before(), "", step.before()};
    if (write.kind == v1::ChangeNote::UPDATE) write.paths = step.paths();
    // A shard that had not taken over the feature level yet has told no paths.
    if (write.kind == v1::ChangeNote::UPDATE && write.paths.empty()) write.kind = v1::ChangeNote::REPLACE;
    if (!note.has_pre_images()) write.before = "";
    if (!(is_joined && step.kind() == v1::ChangeNote::DELETE) && !visit(write, step.place())) break;
    if (made) {
      patched = *std::move(made);
      before = patched;
    }
    document = before;
  }
  return absl::OkStatus();
}

}  // namespace terrane::shard
