#include "cluster/health/ailments.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "cluster/health/replica_views.h"
#include "common/base/strings.h"
#include "common/base/units.h"

namespace terrane::health {
namespace {

using Kind = Ailment::Kind;

constexpr int64_t kSlowSyncMs = 300;
constexpr int64_t kSlowStoreMs = 1'000;
constexpr int64_t kHangMs = 10'000;
constexpr int64_t kLagMs = 5'000;
constexpr int64_t kGreatLagMs = 15'000;
constexpr int64_t kWrongClockMs = 1'000;
constexpr int64_t kTimeAheadMs = 5'000;
constexpr int kSoundCopies = 3;

constexpr MonotonicTime kLasts = std::chrono::seconds(10);
constexpr int kFadesFaster = 3;
// A longer pause between two observations says nothing about the time between them.
constexpr MonotonicTime kLongestStep = std::chrono::seconds(2);

class Examination {
 public:
  Examination(std::span<const v1::ReplicaView> group, const v1::ReplicaView* view, std::vector<Ailment>* found)
      : group_(group), view_(*view), condition_(view->condition()), found_(*found) {}

  void Run() {
    // Each of these explains the next ones.
    const bool hangs = CheckHang();
    const bool cut_off = !hangs && CheckLink();
    const bool lacks_state = CheckState();
    const bool waits = CheckLock() || (condition_.store_lacks_space() && !view_.leader());
    if (!hangs && !cut_off && !lacks_state && !waits) CheckLag();
    if (!hangs) CheckDiskSpeed();
    CheckDiskSpace();
    CheckFiles();
    if (!lacks_state) CheckRepair();
    CheckNames();
    CheckClock();
  }

 private:
  template <typename... Parts>
  Ailment& Add(Kind kind, const Parts&... parts) {
    found_.push_back({.shard = view_.shard(), .replica = view_.replica_id(), .kind = kind, .text = StrCat(parts...)});
    return found_.back();
  }

  bool CheckHang() {
    const int64_t longest = std::max(condition_.sync_ms(), condition_.store_wait_ms());
    if (longest < kHangMs) return false;
    Add(Kind::kHang, "the disk of ", NameOf(view_),
        " hangs: ", longest == condition_.sync_ms() ? "a write to its log" : "a read or write of its data",
        " has taken ", TimeText(longest), ". Check that disk; if it stays so, replace the machine");
    return true;
  }

  void CheckDiskSpeed() {
    constexpr std::string_view kRemedy = ". Check the load and the limits of that disk";
    if (condition_.sync_ms() >= kSlowSyncMs) {
      Add(Kind::kSlowLog, "the disk of ", NameOf(view_), " is slow: a write to its log takes ",
          TimeText(condition_.sync_ms()), kRemedy)
          .at_once = false;
    }
    if (condition_.store_wait_ms() >= kSlowStoreMs) {
      Add(Kind::kSlowStore, "the disk of ", NameOf(view_), " is slow: a read or write of its data takes ",
          TimeText(condition_.store_wait_ms()), kRemedy)
          .at_once = false;
    }
  }

  bool CheckLink() {
    const auto leader = std::ranges::find_if(group_, &v1::ReplicaView::leader);
    if (leader == group_.end() || view_.leader()) return false;
    const auto unheard = [](const v1::ReplicaView& by, const v1::ReplicaView& other) {
      const auto& times = by.condition().unheard_ms();
      return times.contains(other.replica_id()) ? times.at(other.replica_id()) : 0;
    };
    const int64_t deaf_ms = unheard(view_, *leader);
    if (deaf_ms >= kReplicaSilenceMs && unheard(*leader, view_) < kReplicaSilenceMs) {
      Add(Kind::kLink, NameOf(view_), " has not heard its leader for ", TimeText(deaf_ms),
          ", though the leader hears it. Check the network and the firewalls from ", leader->endpoint(), " to ",
          view_.endpoint());
      return true;
    }
    if (view_.silent_ms() < kReplicaSilenceMs) return false;
    Add(Kind::kLink, NameOf(view_), " runs, but its leader has not heard it for ", TimeText(view_.silent_ms()),
        ". Check the network and the firewalls from ", view_.endpoint(), " to ", leader->endpoint());
    return true;
  }

  bool CheckState() {
    const v1::WholeCopy& copy = condition_.copy();
    if (!condition_.has_copy() && condition_.lacks_state().empty()) return false;
    const std::string why = condition_.lacks_state().empty() ? "" : StrCat(". The cause: ", condition_.lacks_state());
    const std::string progress = ProgressText(copy);
    if (!copy.waiting().empty()) {
      Add(Kind::kState, NameOf(view_), " needs a whole copy, which waits: ", copy.waiting(),
          progress.empty() ? "" : StrCat(" (", progress, ")"), ". Remove that obstacle, or replace the replica", why);
    } else if (condition_.has_copy()) {
      Add(Kind::kState, NameOf(view_), " fetches a whole copy", progress.empty() ? "" : ": ", progress,
          ". Keep the other replicas running until it is done", why);
    } else {
      Add(Kind::kState, NameOf(view_), " has no usable data, and needs a whole copy. Keep the other replicas running",
          why);
    }
    SpareNewMember(/*progresses=*/copy.waiting().empty());
    return true;
  }

  bool CheckLock() {
    if (!condition_.is_locked()) return false;
    if (view_.shard().empty()) return true;  // the member's replica of a shard says the same
    Add(Kind::kLocked, NameOf(view_), " is locked by db.fsyncLock(), so ",
        condition_.holds_writes() ? "all writes wait" : "it takes no changes",
        " until db.fsyncUnlock() or a restart of that member")
        .warning = true;
    return true;
  }

  void CheckLag() {
    if (view_.lag_ms() < kLagMs) return;
    Add(Kind::kLag, NameOf(view_), " lags by ", TimeText(view_.lag_ms()),
        ". If that does not shrink, check its disk, CPU and network, or write less")
        .at_once = view_.lag_ms() >= kGreatLagMs;
    SpareNewMember(/*progresses=*/true);
  }

  // Each new member begins with a copy and with lag. That endangers nothing while enough others have the data.
  void SpareNewMember(bool progresses) {
    if (!view_.learner()) return;
    const auto is_sound = [](const v1::ReplicaView& view) {
      return !view.learner() && view.answers() && view.condition().lacks_state().empty();
    };
    found_.back().warning = progresses && std::ranges::count_if(group_, is_sound) >= kSoundCopies;
    found_.back().at_once = false;
  }

  void CheckDiskSpace() {
    // A shard's leader reports its disk with the shard. The metadata service keeps no reserve.
    const bool of_shard = !view_.shard().empty();
    if (condition_.disk_total_bytes() == 0 || (of_shard && view_.leader())) return;
    const int64_t reserve = of_shard ? condition_.disk_reserve_bytes() : 0;
    if (condition_.store_lacks_space()) {
      Add(Kind::kFullDisk, NameOf(view_), " has only ", FormatBytes(condition_.disk_free_bytes()), " of ",
          FormatBytes(condition_.disk_total_bytes()),
          " of disk left, so it takes no changes. Make room, or replace the replica");
      return;
    }
    if (condition_.disk_free_bytes() >= std::max(condition_.disk_total_bytes() / 20, reserve + reserve / 4)) return;
    Add(Kind::kFullDisk, NameOf(view_), " has only ", FormatBytes(condition_.disk_free_bytes()), " of ",
        FormatBytes(condition_.disk_total_bytes()), " of disk left. Make room",
        of_shard ? ", or move chunks to another shard" : "");
  }

  void CheckFiles() {
    if (condition_.file_check().damage().empty()) return;
    const bool has_sound_peer = std::ranges::any_of(group_, [](const v1::ReplicaView& view) {
      return view.condition().lacks_state().empty() && view.condition().file_check().damage().empty();
    });
    Add(Kind::kDamage, NameOf(view_), " has a damaged file that it cannot repair. ",
        has_sound_peer ? "Check its disk, and replace the replica" : "Check its disk, and restore a backup",
        ". The damage: ", condition_.file_check().damage());
  }

  void CheckRepair() {
    if (condition_.repaired_damage().empty()) return;
    Add(Kind::kRepaired, NameOf(view_),
        " has just replaced damaged data. Check its disk. The damage: ", condition_.repaired_damage())
        .warning = true;
  }

  void CheckNames() {
    if (condition_.name_server().empty()) return;
    Add(Kind::kNames, NameOf(view_), " cannot look up host names (", condition_.name_server(),
        "). It uses their last addresses; repair DNS before a process starts or moves")
        .warning = true;
  }

  void CheckClock() {
    const v1::ClockCondition& clock = condition_.clock();
    const bool differs = std::abs(clock.offset_ms()) >= kWrongClockMs;
    if (differs || clock.suspect()) {
      const std::string how = differs ? StrCat(TimeText(std::abs(clock.offset_ms())),
                                               clock.offset_ms() > 0 ? " ahead of" : " behind", " most others")
                                      : "not trusted";
      Add(Kind::kClock, "the clock of ", NameOf(view_), " is ", how, ". Check the time service (NTP) of that machine")
          .at_once = differs && clock.suspect();
    }
    if (clock.hybrid_ahead_ms() >= kTimeAheadMs) {
      Add(Kind::kTimeAhead, "the cluster's time is ", TimeText(clock.hybrid_ahead_ms()), " ahead of the clocks, as ",
          NameOf(view_), " sees it, because a clock was wrong. Leave the clocks right; they catch up with it")
          .warning = true;
    }
  }

  const std::span<const v1::ReplicaView> group_;
  const v1::ReplicaView& view_;
  const v1::ReplicaCondition& condition_;
  std::vector<Ailment>& found_;
};

// Whether its measure goes up and down around the limit.
bool Wavers(const Ailment& ailment) {
  return !ailment.at_once || ailment.kind == Kind::kLag;
}

}  // namespace

void FindAilments(std::span<const v1::ReplicaView> group, std::vector<Ailment>* found) {
  for (const v1::ReplicaView& view : group) {
    if (view.answers()) Examination(group, &view, found).Run();
  }
}

void AilmentHistory::Observe(const std::vector<Ailment>& present, MonotonicTime now) {
  const MonotonicTime step = std::min(now - std::exchange(observed_, now), kLongestStep);
  std::map<Key, Course> next;
  for (const Ailment& ailment : present) {
    if (!Wavers(ailment)) continue;
    Key key(ailment.shard, ailment.replica, ailment.kind);
    auto known = courses_.extract(key);
    Course course = known ? std::move(known.mapped()) : Course{.last = {}, .weight = -step};
    course.last = ailment;
    course.weight = ailment.at_once ? kLasts : std::min(course.weight + step, kLasts);
    course.counts = course.counts || course.weight == kLasts;
    next.emplace(std::move(key), std::move(course));
  }
  for (auto& [key, course] : courses_) {
    course.weight -= kFadesFaster * step;
    if (course.weight.count() > 0) next.emplace(key, std::move(course));
  }
  courses_ = std::move(next);
}

void AilmentHistory::Report(const std::vector<Ailment>& present, v1::StatusResponse* status) const {
  std::map<Key, const Ailment*> counted;
  for (const auto& [key, course] : courses_) {
    if (course.counts) counted[key] = &course.last;
  }
  for (const Ailment& ailment : present) {
    const Key key(ailment.shard, ailment.replica, ailment.kind);
    if (ailment.at_once || counted.contains(key)) counted[key] = &ailment;
  }
  bool told_time = false;  // it spreads to all replicas
  for (const auto& [key, ailment] : counted) {
    if (ailment->kind == Kind::kTimeAhead && std::exchange(told_time, true)) continue;
    *(ailment->warning ? status->add_warnings() : status->add_problems()) = ailment->text;
  }
}

}  // namespace terrane::health
