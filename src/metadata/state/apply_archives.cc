// The commands that schedule backups, and that record how far their archives reach.
#include "metadata/state/archives.h"
#include "metadata/state/transition.h"

namespace terrane::metadata {

class Transition::ArchiveChanges {
 public:
  explicit ArchiveChanges(Transition* transition) : transition_(*transition), archives_(transition->state_.archives_) {}

  absl::Status Note(const v1::ArchiveNote& note) {
    v1::ArchiveRecord archive = RecordOf(note.place());
    if (note.by_schedule() && !archive.has_schedule()) return Aborted("the schedule for ", note.place(), " has ended");
    // A command on another machine may have a directory of the same name.
    const bool is_other_writer = archive.has_schedule() && !note.by_schedule();
    if (is_other_writer && !archive.paused()) return absl::OkStatus();
    if (!archive.has_schedule() && note.every_ms() > 0) TERRANE_RETURN_IF_ERROR(Continue(&archive, note.every_ms()));
    if (!archive.has_schedule() && note.ends()) End(&archive);
    if (!is_other_writer && note.archived_ms() > 0) archive.set_archived_ms(note.archived_ms());
    if (note.has_damage()) {
      archive.set_verified_ms(transition_.now_ms_);
      archive.set_damage(note.damage());
    }
    if (note.content().until_ms() > 0) {
      for (auto& [place, other] : archives_) other.clear_is_last();
      *archive.mutable_content() = note.content();
      archive.set_is_last(true);
    }
    return Store(std::move(archive));
  }

  absl::Status Schedule(const v1::ArchiveChange::Schedule& wish) {
    v1::ArchiveRecord archive = RecordOf(wish.place());
    TERRANE_RETURN_IF_ERROR(Continue(&archive, wish.schedule().every_ms()));
    // No proxy has written to this archive yet.
    if (!archive.has_schedule()) archive.mutable_content()->clear_base();
    *archive.mutable_schedule() = wish.schedule();
    archive.clear_paused();
    transition_.out_.result.set_job(archive.number());
    return Store(std::move(archive));
  }

  absl::Status Steer(const v1::ArchiveChange::Steer& steer) {
    const auto found = Find(steer.number());
    if (steer.number() == 0 || found == archives_.end())
      return NotFound("no job ", kBackupJobPrefix, steer.number(), " (terrane job list)");
    v1::ArchiveRecord archive = found->second;
    if (steer.wish() == v1::CANCEL_JOB) {
      End(&archive);
    } else if (steer.wish() != v1::PAUSE_JOB && steer.wish() != v1::RESUME_JOB) {
      return InvalidArgument("wish: a backup takes PAUSE_JOB, RESUME_JOB or CANCEL_JOB");
    } else if (archive.has_schedule()) {
      archive.set_paused(steer.wish() == v1::PAUSE_JOB);
    } else {
      return FailedPrecondition("job ", JobIdOf(archive), " belongs to a command, so end or restart that command. ",
                                "The cluster can pause only what terrane backup schedule has begun");
    }
    return Store(std::move(archive));
  }

 private:
  Archives::const_iterator Find(uint32_t number) const {
    return std::ranges::find(archives_, number, [](const auto& entry) { return entry.second.number(); });
  }

  v1::ArchiveRecord RecordOf(const std::string& place) const {
    const auto found = archives_.find(place);
    v1::ArchiveRecord archive = found == archives_.end() ? v1::ArchiveRecord() : found->second;
    archive.set_place(place);
    return archive;
  }

  absl::Status Continue(v1::ArchiveRecord* archive, int64_t every_ms) const {
    archive->set_every_ms(every_ms);
    if (IsContinuous(*archive)) return absl::OkStatus();
    archive->set_archived_ms(transition_.now_ms_);
    for (uint32_t number = 1; number <= kMostContinuousBackups; ++number) {
      archive->set_number(number);
      if (Find(number) == archives_.end()) return absl::OkStatus();
    }
    return FailedPrecondition("the cluster has ", kMostContinuousBackups,
                              " continuous backups, which is the limit. Cancel one (terrane job list)");
  }

  static void End(v1::ArchiveRecord* archive) {
    archive->clear_number();
    archive->clear_every_ms();
    archive->clear_schedule();
    archive->clear_paused();
    archive->clear_verified_ms();
    archive->clear_damage();
  }

  absl::Status Store(v1::ArchiveRecord archive) {
    const bool had_schedule = transition_.state_.SettingsForRequests().has_backup_schedule();
    transition_.Change();
    archives_[archive.place()].Swap(&archive);
    std::erase_if(archives_, [](const auto& entry) { return !IsContinuous(entry.second) && !entry.second.is_last(); });
    if (v1::RequestSettings now = transition_.state_.SettingsForRequests(); now.has_backup_schedule() != had_schedule)
      *transition_.out_.delta.mutable_request_settings() = std::move(now);
    return absl::OkStatus();
  }

  Transition& transition_;
  Archives& archives_;
};

absl::Status Transition::Apply(const v1::ArchiveChange& change) {
  switch (change.change_case()) {
    case v1::ArchiveChange::kNote:
      return ArchiveChanges(this).Note(change.note());
    case v1::ArchiveChange::kSchedule:
      return ArchiveChanges(this).Schedule(change.schedule());
    case v1::ArchiveChange::kSteer:
      return ArchiveChanges(this).Steer(change.steer());
    case v1::ArchiveChange::CHANGE_NOT_SET:
      break;
  }
  return Refuse(absl::StatusCode::kUnimplemented, v1::ErrorDetail::NOT_SUPPORTED,
                "a command that this version does not know");
}

}  // namespace terrane::metadata
