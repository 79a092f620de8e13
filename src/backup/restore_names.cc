#include "backup/restore_names.h"

#include "absl/strings/escaping.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "backup/restore_part.h"
#include "common/base/random.h"
#include "common/base/status.h"
#include "common/limits/collection_name.h"

namespace terrane::tools {

RestoreNames::RestoreNames(client::Client* client, RestoreStep* step, const v1::Catalog& first, bool replace,
                           client::CallOptions call)
    : client_(*client), step_(*step), replace_(replace), call_(std::move(call)) {
  for (const v1::Collection& collection : first.collections()) first_[collection.name()] = collection;
}

absl::Status RestoreNames::Take(const std::string& name) {
  if (!taken_.insert(name).second) return absl::OkStatus();
  TERRANE_RETURN_IF_ERROR(CheckCollectionName(name));
  if (const auto old = first_.find(name); old != first_.end()) {
    if (!replace_) return FailedPrecondition(name, " exists. Choose another name with --as, or add --replace");
    // A step that holds its writes ends by itself, and Close waits for that.
    if (const v1::WriteGate& gate = old->second.write_gate();
        gate.closed() && (gate.closed_by().empty() || !gate.holds_writes()))
      return FailedPrecondition(name, " is closed to writes. Open it, or choose another name with --as");
    replaced_[name] = old->second.id();
    if (old->second.options().has_view_on()) replaced_views_.insert(name);
  }
  const std::string prefix = PrefixWhileRestored(name);
  for (auto left = first_.lower_bound(prefix); left != first_.end() && left->first.starts_with(prefix); ++left) {
    if (absl::Status dropped = client_.DropCollection(left->first, call_); !dropped.ok() && !absl::IsNotFound(dropped))
      return dropped;
  }
  if (!replaced_.contains(name) || replaced_views_.contains(name)) return absl::OkStatus();
  return Annotate(step_.Close(replaced_.at(name)), name);
}

absl::Status RestoreNames::Begin(const v1::Catalog& present, v1::Catalog* part) {
  std::map<std::string, uint32_t> existing;
  for (const v1::Collection& collection : present.collections()) existing[collection.name()] = collection.id();
  for (const v1::Collection& collection : part->collections()) {
    const std::string& name = collection.name();
    TERRANE_RETURN_IF_ERROR(Take(name));
    if (existing.contains(name) && !(replaced_.contains(name) && replaced_.at(name) == existing.at(name)))
      return Annotate(CreatedMeanwhile(), name);
  }
  const std::string run = absl::BytesToHexString(NewUniqueBytes().substr(0, 4));
  const auto all = std::move(*part->mutable_collections());
  part->clear_collections();
  for (const v1::Collection& collection : all) {
    if (collection.options().has_view_on()) {
      views_.push_back(collection);
      continue;
    }
    const std::string temporary = StrCat(PrefixWhileRestored(collection.name()), run, "_", collection.id(), "_");
    names_[temporary] = collection.name();
    (*part->add_collections() = collection).set_name(temporary);
  }
  return absl::OkStatus();
}

absl::Status RestoreNames::Finish(v1::Catalog* part) {
  std::vector<std::string> done;
  const auto note = [&done](const std::string& name, const absl::Status& status) {
    if (status.ok()) done.push_back(name);
    if (status.ok() || done.empty()) return Annotate(status, name);
    return Annotate(status, StrCat("restored only ", absl::StrJoin(done, ", "), "; ", name));
  };
  for (v1::Collection& collection : *part->mutable_collections()) {
    const std::string& name = names_.at(collection.name());
    TERRANE_RETURN_IF_ERROR(note(name, Rename(collection.name(), name)));
    collection.set_name(name);
  }
  for (const v1::Collection& view : views_) {
    TERRANE_RETURN_IF_ERROR(note(view.name(), CreateView(view)));
    *part->add_collections() = view;
  }
  return absl::OkStatus();
}

absl::Status RestoreNames::Rename(const std::string& temporary, const std::string& name) {
  // A rename replaces no view.
  if (absl::Status dropped = replaced_views_.contains(name) ? client_.DropCollection(name, call_) : absl::OkStatus();
      !absl::IsNotFound(dropped))
    TERRANE_RETURN_IF_ERROR(dropped);
  v1::RenameCollectionRequest request;
  request.set_name(temporary);
  request.set_to(name);
  // The writes to a collection that was created meanwhile were not held.
  request.set_replace(replaced_.contains(name) && !replaced_views_.contains(name));
  request.set_step(step_.id());
  absl::Status renamed = client_.RenameCollection(request, call_).status();
  return absl::IsAlreadyExists(renamed) ? CreatedMeanwhile() : renamed;
}

absl::Status RestoreNames::CreatedMeanwhile() const {
  return FailedPrecondition("it was created meanwhile. Choose another name with --as, or ",
                            replace_ ? "repeat the command" : "add --replace");
}

absl::Status RestoreNames::CreateView(const v1::Collection& view) {
  if (absl::Status dropped =
          replaced_.contains(view.name()) ? client_.DropCollection(view.name(), call_) : absl::OkStatus();
      !absl::IsNotFound(dropped))
    TERRANE_RETURN_IF_ERROR(dropped);
  v1::ConfigureCollectionRequest request;
  v1::ConfigureCollectionResponse response;
  request.set_name(view.name());
  request.set_create(true);
  *request.mutable_options() = view.options();
  return client_.Administer(request, &response, call_);
}

void RestoreNames::GiveUp() {
  if (step_.id() != 0) return;
  for (const auto& [temporary, name] : names_) {
    // Also after an interrupt.
    const absl::Status dropped = client_.DropCollection(temporary, {.deadline = std::chrono::seconds(10)});
    if (!dropped.ok() && !absl::IsNotFound(dropped)) return;
  }
}

std::string RestoreNames::InText(const std::string& text) const {
  return text.find(".restoring_") == std::string::npos ? text : absl::StrReplaceAll(text, names_);
}

}  // namespace terrane::tools
