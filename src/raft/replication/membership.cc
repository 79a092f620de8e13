#include "raft/replication/membership.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/base/status.h"

namespace terrane::replication {
namespace {

void Insert(std::vector<ReplicaId>* list, ReplicaId id) {
  list->insert(std::lower_bound(list->begin(), list->end(), id), id);
}

}  // namespace

bool Membership::Alone() const {
  const raft::Configuration& configuration = core_.configuration();
  return configuration.voters.size() == 1 && configuration.voters.front() == options_.identity.replica;
}

bool Membership::Joining() const {
  const MemberRecord record = RecordOf(core_.configuration(), options_.identity.replica);
  if (record.incarnation != 0) return record.incarnation != options_.start.incarnation;
  return !options_.founder;
}

std::string Membership::AddressOf(ReplicaId id) const {
  if (const auto announced = announced_.find(id); announced != announced_.end()) return announced->second;
  for (const Member& member : options_.members) {
    if (member.replica == id && !member.address.empty()) return member.address;
  }
  return RecordOf(core_.configuration(), id).address;
}

std::vector<ReplicaId> Membership::Others() const {
  std::set<ReplicaId> others(core_.configuration().voters.begin(), core_.configuration().voters.end());
  others.insert(core_.configuration().learners.begin(), core_.configuration().learners.end());
  for (const Member& member : options_.members) others.insert(member.replica);
  if (Joining()) {
    others.insert(callers_.begin(), callers_.end());
    for (const auto& [id, address] : announced_) others.insert(id);
  }
  others.erase(options_.identity.replica);
  return {others.begin(), others.end()};
}

bool Membership::Announce(const Member& member) {
  if (member.replica == options_.identity.replica) return false;
  if (!Joining() && !core_.configuration().Contains(member.replica)) return false;
  return std::exchange(announced_[member.replica], member.address) != member.address;
}

bool Membership::NoteCaller(ReplicaId id) {
  return Joining() && AddressOf(id).empty() && callers_.insert(id).second;
}

std::vector<Member> Membership::Adopt() {
  const raft::Configuration& configuration = core_.configuration();
  // A member that has left may come back at another address.
  if (!Joining()) std::erase_if(announced_, [&](const auto& one) { return !configuration.Contains(one.first); });
  std::vector<Member> known;
  for (const std::vector<ReplicaId>* list : {&configuration.voters, &configuration.learners}) {
    for (ReplicaId id : *list) {
      const MemberRecord record = RecordOf(configuration, id);
      StartId& heard = heard_[id];
      if (record.incarnation != 0 && heard.incarnation != record.incarnation) heard = {record.incarnation, 0};
      auto joining = joining_.find(id);
      if (joining != joining_.end() && joining->second.start.incarnation == record.incarnation) joining_.erase(joining);
      if (id == options_.identity.replica) continue;
      if (std::string address = AddressOf(id); !address.empty()) known.push_back({id, std::move(address)});
    }
  }
  return known;
}

Membership::Sender Membership::Judge(const PeerBatch& batch) const {
  const MemberRecord record = RecordOf(core_.configuration(), batch.from);
  if (record.incarnation == batch.start.incarnation) return Sender::kMember;
  if (batch.joining) return Sender::kJoining;
  // The configuration does not name this founder's directory yet. ReplicaDirectory::Hear checks that it is still the
  // same.
  return record.incarnation == 0 ? Sender::kMember : Sender::kOtherDirectory;
}

bool Membership::MayLackState(const PeerBatch& batch) const {
  return batch.joining || batch.epoch == kNoEpoch || Joining() || HasEmptyLog() ||
         RecordOf(core_.configuration(), batch.from).incarnation == batch.start.incarnation;
}

StartId Membership::HeardOf(ReplicaId id) const {
  const auto it = heard_.find(id);
  return it == heard_.end() ? StartId{} : it->second;
}

bool Membership::EnoughAnswer(const std::vector<ReplicaId>& voters, MonotonicTime now, bool or_may) const {
  size_t answering = 0;
  const std::vector<raft::PeerStatus> peers = core_.peers();
  for (ReplicaId id : voters) {
    const bool answers =
        id == options_.identity.replica || std::any_of(peers.begin(), peers.end(), [&](const raft::PeerStatus& peer) {
          return peer.id == id && (peer.heard || or_may) && now - peer.heard_at < options_.election_max;
        });
    answering += answers ? 1 : 0;
  }
  return answering >= voters.size() / 2 + 1;
}

absl::Status Membership::CheckChange(MemberChange change, ReplicaId replica, const std::string& address,
                                     raft::Configuration* next, MonotonicTime now, uint32_t state_level) const {
  const raft::Configuration& current = core_.configuration();
  const std::string name = StrCat("replica ", replica.value(), " of ", options_.identity.group);
  switch (change) {
    case MemberChange::kAdd:
    case MemberChange::kAddPaired:
    case MemberChange::kAddNonVoter:
      if (change == MemberChange::kAddNonVoter && state_level < kVersion02Level)
        return FailedPrecondition("non-voters need feature level ", kVersion02Level, " (terrane upgrade finish)");
      if (replica == ReplicaId()) return InvalidArgument("replicas are counted from 1");
      if (current.Contains(replica)) {
        const std::string known = AddressOf(replica);
        if (!address.empty() && address != known) {
          return FailedPrecondition(name, " is a member already, at ", known, ", not at ", address);
        }
        return absl::OkStatus();
      }
      if (address.empty()) return InvalidArgument("the address of ", name, " is missing");
      Insert(&next->learners, replica);
      SetRecord(next, replica,
                {.address = address,
                 .incarnation = 0,
                 .promote = change != MemberChange::kAddNonVoter,
                 .paired = change == MemberChange::kAddPaired,
                 .group = GroupOf(current)});
      return absl::OkStatus();
    case MemberChange::kPromote:
      if (current.IsVoter(replica)) return absl::OkStatus();
      if (!current.IsLearner(replica)) return NotFound(name, " is no member");
      if (LevelOf(replica) != 0 && LevelOf(replica) < state_level) {
        return FailedPrecondition(name, " runs an older version that cannot read the data");
      }
      if (!WhyHeldUp(replica).empty()) return FailedPrecondition(name, " applies no entries: ", WhyHeldUp(replica));
      std::erase(next->learners, replica);
      Insert(&next->voters, replica);
      break;
    case MemberChange::kRemove:
      if (!current.Contains(replica)) return absl::OkStatus();
      std::erase(next->learners, replica);
      std::erase(next->voters, replica);
      next->about.erase(replica);
      if (next->voters.empty()) return FailedPrecondition(name, " is the only voter");
      break;
  }
  if (next->voters != current.voters && !EnoughAnswer(next->voters, now)) {
    if (EnoughAnswer(next->voters, now, true)) {
      return Unavailable("this replica has just begun to lead ", options_.identity.group,
                         " and has not heard from enough of the others yet: try again");
    }
    return FailedPrecondition("after the change of ", name, " there would be ", next->voters.size(),
                              " voters, of which too few answer: the group would lose its quorum");
  }
  return absl::OkStatus();
}

std::optional<raft::Configuration> Membership::WithNewDirectory(ReplicaId id, const StartId& start,
                                                                MonotonicTime now) const {
  raft::Configuration next = core_.configuration();
  if (!next.Contains(id)) return std::nullopt;
  if (next.IsVoter(id)) {
    std::erase(next.voters, id);
    Insert(&next.learners, id);
    if (next.voters.empty() || !EnoughAnswer(next.voters, now)) return std::nullopt;
  }
  const MemberRecord before = RecordOf(next, id);
  SetRecord(&next, id,
            {.address = before.address,
             .incarnation = start.incarnation,
             .promote = !IsNonVoter(core_.configuration(), id),
             .paired = before.paired,
             .group = before.group});
  return next;
}

uint32_t Membership::LevelOf(ReplicaId id) const {
  if (id == options_.identity.replica) return options_.feature_level;
  const auto level = levels_.find(id);
  return level == levels_.end() ? 0 : level->second;
}

bool Membership::NearlyUpToDate(ReplicaId id, MonotonicTime now) const {
  for (const raft::PeerStatus& peer : core_.peers()) {
    if (peer.id != id) continue;
    return peer.heard && WhyHeldUp(id).empty() && now - peer.heard_at < options_.election_max &&
           peer.applied.value() + raft::Options().promotion_lag >= core_.commit().value();
  }
  return false;
}

bool Membership::HasPartner(ReplicaId id, MonotonicTime now, uint32_t state_level) const {
  const raft::Configuration& current = core_.configuration();
  if (current.voters.size() % 2 == 0) return true;
  return NearlyUpToDate(id, now) && std::any_of(current.learners.begin(), current.learners.end(), [&](ReplicaId other) {
           const MemberRecord record = RecordOf(current, other);
           return other != id && record.promote && record.paired && LevelOf(other) >= state_level &&
                  NearlyUpToDate(other, now);
         });
}

std::vector<Membership::OwnChange> Membership::PlanOwnChanges(MonotonicTime now, uint32_t state_level) {
  std::erase_if(joining_, [&](const auto& joiner) { return now - joiner.second.greeted_at >= options_.election_max; });
  std::vector<OwnChange> changes;
  for (const auto& [id, joiner] : joining_) {
    if (std::optional<raft::Configuration> next = WithNewDirectory(id, joiner.start, now)) {
      changes.push_back({*std::move(next), "adds a member with a new directory, as a learner", id});
    }
  }
  const raft::Configuration& current = core_.configuration();
  for (ReplicaId id : current.learners) {
    const MemberRecord record = RecordOf(current, id);
    if (!record.promote || LevelOf(id) < state_level || !WhyHeldUp(id).empty()) continue;
    if (record.paired && !HasPartner(id, now, state_level)) continue;
    raft::Configuration next = current;
    std::erase(next.learners, id);
    Insert(&next.voters, id);
    if (EnoughAnswer(next.voters, now)) changes.push_back({std::move(next), "makes a learner a voter", id});
  }
  if (const ReplicaId self = options_.identity.replica; !options_.address.empty() && current.Contains(self)) {
    MemberRecord record = RecordOf(current, self);
    if (record.address != options_.address) {
      record.address = options_.address;
      raft::Configuration next = current;
      SetRecord(&next, self, record);
      changes.push_back({std::move(next), "notes the leader's address", self});
    }
  }
  for (const auto& [id, address] : announced_) {
    MemberRecord record = RecordOf(current, id);
    if (!current.Contains(id) || record.address == address) continue;
    record.address = address;
    raft::Configuration next = current;
    SetRecord(&next, id, record);
    changes.push_back({std::move(next), "notes the new address of a member", id});
  }
  // The group's first configuration names no directories. The leader adds those of the founders when it has heard from
  // them.
  if (options_.members.size() == 1 && current.voters.size() + current.learners.size() == 1) return changes;
  raft::Configuration next = current;
  for (ReplicaId id : current.voters) {
    MemberRecord record = RecordOf(current, id);
    const uint64_t heard = id == options_.identity.replica ? options_.start.incarnation : HeardOf(id).incarnation;
    if (record.incarnation != 0 || heard == 0) continue;
    record.incarnation = heard;
    SetRecord(&next, id, record);
  }
  if (next != current) changes.push_back({std::move(next), "", ReplicaId()});
  return changes;
}

}  // namespace terrane::replication
