#include "tools/cutover/mongodb/shadow/checker.h"

#include "common/base/status.h"

namespace terrane::cutover::mongodb {
namespace {

constexpr int kNoSuchMongoCommand = 59;

void NoteVerdict(const ShadowCommand& command, std::string_view answer, CheckReport* report) {
  ++report->judged;
  report->not_judged.clear();
  if (report->refusals == 0) {
    const std::string_view depth = TextAt(answer, "depth");
    report->depth = command.lacks_statements() && depth != "name" ? "options" : depth;
    report->refused = TextAt(answer, "refusal.errmsg");
    report->code = NumberAt(answer, "refusal.code");
  }
  if (document::FindDirect(answer, "refusal")) ++report->refusals;
}

}  // namespace

absl::Status CommandChecker::Check(const ShadowCommand& command) {
  has_changes_ = has_changes_ || command.part == ShadowCommand::Part::kOptionsOfChange;
  has_statements_ = has_statements_ || command.part == ShadowCommand::Part::kStatement;
  if (shapes_.size() == Shadow::kMostShapes && !shapes_.contains(command.shape)) {
    ++left_out_;
    return absl::OkStatus();
  }
  CheckReport& report = shapes_[command.shape];
  ++report.calls;
  report.is_of_admin = command.shape.starts_with("admin ");
  if (command.has_failed && report.sent == 0) report.not_judged = "it has failed in MongoDB";
  if (command.has_failed || report.sent >= samples_) return absl::OkStatus();
  ++report.sent;
  const absl::StatusOr<std::string> answer =
      terrane_.Command(command.database, document::Builder().AppendDocument("terraneCheck", command.command));
  if (absl::IsUnavailable(answer.status())) return answer.status();
  const bool is_old = tools::MongoCodeOf(answer.status()) == kNoSuchMongoCommand;
  has_met_old_proxy_ = has_met_old_proxy_ || is_old;
  if (answer.ok()) {
    NoteVerdict(command, *answer, &report);
  } else if (report.judged == 0) {
    report.not_judged = is_old ? "the proxy is too old to check commands" : MessageOf(answer.status());
  }
  return absl::OkStatus();
}

}  // namespace terrane::cutover::mongodb
