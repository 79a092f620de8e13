#include "backup/restore_step.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "common/base/random.h"
#include "common/base/status.h"
#include "common/limits/feature_level.h"

namespace terrane::tools {
namespace {

constexpr std::chrono::seconds kBetweenRenewalsOfRestore(1);
constexpr std::chrono::seconds kTimeForRenewal(3);
constexpr std::chrono::seconds kTimeToGiveUpRestore(10);

}  // namespace

absl::Status RestoreSteering::Tell(const std::string& line, const tools::Tell& tell) {
  constexpr std::chrono::milliseconds kBetweenLooksAtAPause(200);
  MutexLock lock(mutex_);
  progress_ = line;
  while (wish_.paused() && !wish_.cancelled()) {
    TERRANE_RETURN_IF_ERROR(tell("paused; " + line));
    heard_.wait_for(lock, kBetweenLooksAtAPause);
  }
  return wish_.cancelled() ? FailedPrecondition("an operator has cancelled the job of this restore") : tell(line);
}

std::string RestoreSteering::progress() const {
  const MutexLock lock(mutex_);
  return progress_;
}

void RestoreSteering::Hear(const v1::RenewStepResponse& wish) {
  const MutexLock lock(mutex_);
  wish_.set_paused(wish.paused());
  if (wish.cancelled()) wish_.set_cancelled(true);
  heard_.notify_all();
}

RestoreStep::RestoreStep(client::Client* client, const v1::Catalog& present, client::CallOptions call,
                         RestoreSteering* steering)
    : client_(*client),
      call_(std::move(call)),
      steering_(*steering),
      id_(present.feature_level() >= kVersion03Level ? Random::SystemSeed() | 1 : 0),
      writer_(id_ == 0 ? 0 : 1) {
  // A whole restore closes the collections that it resumes, and the number of a gate never decreases.
  for (const v1::Collection& collection : present.collections()) {
    if (id_ != 0) writer_ = std::max(writer_, collection.write_gate().number() + 1);
  }
}

RestoreStep::~RestoreStep() {
  if (!renewals_) return;
  renewals_.reset();
  // Also after an interrupt.
  Change(v1::StepChange::UNDO, {}, {.deadline = kTimeToGiveUpRestore}).IgnoreError();
}

absl::StatusOr<std::optional<v1::CatalogStep>> RestoreStep::FindEarlier() {
  v1::CatalogStepRequest request;
  v1::CatalogStepResponse response;
  request.set_find_restore(true);
  if (id_ != 0) TERRANE_RETURN_IF_ERROR(client_.Administer(request, &response, call_));
  return response.has_step() ? std::optional(response.step()) : std::nullopt;
}

absl::Status RestoreStep::Begin(v1::CatalogStep::Kind kind, const std::string& what) {
  if (id_ == 0) return absl::OkStatus();
  // If the step has ended, the cluster refuses the next write or rename.
  const auto renew = [this] { Renew({.deadline = kTimeForRenewal}).IgnoreError(); };
  renewals_.emplace(kBetweenRenewalsOfRestore, renew, Periodic::First::kAfterPause);
  v1::StepChange change;
  change.mutable_step()->set_kind(kind);
  change.mutable_step()->set_what(what);
  // The collections of a part are all new, and must not outnumber the gates that a cutover may have chosen.
  change.mutable_step()->set_writer(kind == v1::CatalogStep::RESTORE ? writer_ : 1);
  TERRANE_ASSIGN_OR_RETURN(const v1::CatalogStep step, Change(v1::StepChange::BEGIN, std::move(change), call_));
  writer_ = step.writer();
  return absl::OkStatus();
}

absl::Status RestoreStep::Renew(const client::CallOptions& call) {
  v1::RenewStepRequest request;
  v1::RenewStepResponse response;
  request.set_step(id_);
  if (id_ == 0) return absl::OkStatus();
  request.set_progress(steering_.progress());
  absl::Status status = client_.Administer(request, &response, call);
  // A step that has ended is no longer paused.
  if (status.ok() || absl::IsAborted(status)) steering_.Hear(response);
  return status;
}

absl::Status RestoreStep::Close(uint32_t collection) {
  v1::StepChange change;
  change.set_collection_id(collection);
  return id_ == 0 ? absl::OkStatus() : Change(v1::StepChange::CLOSE, std::move(change), call_).status();
}

absl::Status RestoreStep::Keep() {
  if (id_ != 0) TERRANE_RETURN_IF_ERROR(Change(v1::StepChange::KEEP, {}, call_).status());
  renewals_.reset();
  return absl::OkStatus();
}

absl::StatusOr<v1::CatalogStep> RestoreStep::Change(v1::StepChange::Action action, v1::StepChange change,
                                                    const client::CallOptions& call) {
  change.set_action(action);
  change.mutable_step()->set_id(id_);
  v1::CatalogStepRequest request;
  v1::CatalogStepResponse response;
  *request.mutable_change() = std::move(change);
  TERRANE_RETURN_IF_ERROR(client_.Administer(request, &response, call));
  return response.step();
}

}  // namespace terrane::tools
