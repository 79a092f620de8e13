#include "tools/cutover/mysql/mysql_fence.h"

#include "common/base/status.h"
#include "tools/cutover/mysql/gate.h"

namespace terrane::cutover {
namespace {

// It has the cutover's lock from Raise on, so no tool comes between its steps.
class MysqlFence final : public Fence {
 public:
  MysqlFence(std::unique_ptr<Connection> mysql, const relational::Mapping& mapping)
      : mysql_(std::move(mysql)), name_(mapping.name), marker_(*mysql_, mapping) {}

  absl::StatusOr<bool> StillLeads(const State&) override {
    const absl::StatusOr<Marker::Rows> rows = marker_.Read();
    if (absl::IsFailedPrecondition(rows.status())) return false;
    TERRANE_RETURN_IF_ERROR(rows.status());
    return rows->closed_by == 0;
  }

  absl::StatusOr<int64_t> Raise(int64_t cutover) override {
    TERRANE_RETURN_IF_ERROR(marker_.SeizeLock());
    const absl::StatusOr<Marker::Rows> rows = marker_.Read();
    if (absl::IsFailedPrecondition(rows.status()))
      return FailedPrecondition("MySQL has no cutover with the name ", name_,
                                ". After `finish`, drop the triggers terrane_gate_... to open its tables");
    TERRANE_RETURN_IF_ERROR(rows.status());
    TERRANE_ASSIGN_OR_RETURN(const Marker::Copied copied, marker_.ReadCopied());
    const int64_t known = rows->closed_by > 0 ? rows->closed_by : copied.cutover;
    if (cutover != 0 && known != 0 && cutover != known)
      return FailedPrecondition("MySQL's cutover ", name_, " belongs to another Terrane than this one");
    // Otherwise the fence would close tables that are open.
    if (rows->closed_by == 0) TERRANE_RETURN_IF_ERROR(ExchangeTriggers({}));
    TERRANE_RETURN_IF_ERROR(marker_.SetForcedBack(known != 0 ? known : cutover));
    return copied.until_ms;
  }

  absl::StatusOr<bool> IsRaised(int64_t cutover) override { return marker_.WasForcedBack(cutover); }

  absl::Status OpenSource(const std::vector<SavedTrigger>& triggers, const Tell& tell) override {
    TERRANE_RETURN_IF_ERROR(ExchangeTriggers(triggers));
    TERRANE_ASSIGN_OR_RETURN(const bool may_lack_triggers, marker_.HasVouched());
    if (may_lack_triggers)
      tell(
          "warning: the tables may lack their own triggers, whose text only Terrane has. Create them before the "
          "application writes, or repeat this command when Terrane answers");
    return absl::OkStatus();
  }

 private:
  // The application's triggers return before those of the gate go. They return only once.
  absl::Status ExchangeTriggers(const std::vector<SavedTrigger>& of_state) {
    TERRANE_ASSIGN_OR_RETURN(const bool are_awaited, marker_.HasVouched());
    TERRANE_ASSIGN_OR_RETURN(std::vector<SavedTrigger> triggers, gate_.Saved());
    if (triggers.empty()) triggers = of_state;
    if (are_awaited && !triggers.empty()) {
      TERRANE_RETURN_IF_ERROR(gate_.Restore(triggers));
      TERRANE_RETURN_IF_ERROR(marker_.ForgetVouched());
    }
    return gate_.Uninstall();
  }

  const std::unique_ptr<Connection> mysql_;
  const std::string name_;
  Marker marker_;
  relational::Model no_model_;  // the tables need not fit the mapping any more
  Gate gate_{*mysql_, marker_, no_model_};
};

}  // namespace

std::unique_ptr<Fence> MakeMysqlFence(std::unique_ptr<Connection> mysql, const relational::Mapping& mapping) {
  return std::make_unique<MysqlFence>(std::move(mysql), mapping);
}

}  // namespace terrane::cutover
