#include "server/node/roles.h"

#include <algorithm>

namespace terrane::node {
namespace {

std::vector<replication::Member> OthersIn(const v1::GroupView& view, uint64_t number) {
  std::vector<replication::Member> others;
  for (const v1::MemberAddress& member : view.members()) {
    if (member.replica_id() != number) others.push_back({ReplicaId(member.replica_id()), member.address()});
  }
  return others;
}

bool HasLeft(const v1::GroupView& view, uint64_t member_since) {
  return !view.has_node() && member_since != 0 && view.configuration() > member_since;
}

// A shard of separate processes can have any name, also that of a file of the node.
std::string FolderOf(const std::string& shard) {
  const bool is_usual =
      shard.size() > 1 && shard[0] == 's' && shard.find_first_not_of("0123456789", 1) == std::string::npos;
  return is_usual ? shard : "shard";
}

void Discard(std::string* folder, NodeFile* file) {
  file->discarded.append(file->discarded.empty() ? "" : ",").append(std::exchange(*folder, ""));
}

void FollowMetadata(const v1::GroupView& view, NodeFile* file) {
  if (view.configuration() == 0) return;
  if (!file->metadata_folder.empty() && HasLeft(view, file->in_metadata_since)) {
    Discard(&file->metadata_folder, file);
    file->metadata_members.clear();
    file->metadata_contacts = OthersIn(view, file->number);
    file->in_metadata_since = 0;
  } else if (file->metadata_folder.empty() && view.has_node()) {
    file->metadata_folder = NodeFile::kMetadataFolder;
    file->metadata_members = OthersIn(view, file->number);
    file->in_metadata_since = view.configuration();
  }
}

void FollowShards(const v1::NodeHeartbeatResponse& answer, NodeFile* file) {
  const v1::GroupView& own = answer.reported_shard();
  // If the shard exists without the node that was to begin it, another node has done so.
  const bool leaves = own.removed() || HasLeft(own, file->in_shard_since) || (file->begins_shard && !own.has_node());
  if (!file->shard.empty() && own.shard() == file->shard && leaves) {
    Discard(&file->shard_folder, file);
    file->shard.clear();
    file->shard_members.clear();
    file->in_shard_since = 0;
    file->begins_shard = false;
  }
  if (!file->shard.empty()) return;
  const v1::GroupView& other = answer.other_shard();
  file->begins_shard = !other.has_node() && !answer.node().begins_shard().empty();
  file->shard = file->begins_shard ? answer.node().begins_shard() : other.shard();
  if (file->shard.empty()) return;
  file->shard_folder = FolderOf(file->shard);
  file->shard_members = OthersIn(other, file->number);
  file->in_shard_since = other.configuration();
}

}  // namespace

NodeFile NoteMemberships(NodeFile file, const v1::NodeHeartbeatResponse& answer) {
  file.registered = true;
  file.epoch = std::max(file.epoch, answer.epoch());
  file.number = answer.node().number();
  if (!file.metadata_folder.empty() && answer.metadata().has_node() && file.in_metadata_since == 0)
    file.in_metadata_since = answer.metadata().configuration();
  const v1::GroupView& own = answer.reported_shard();
  if (own.has_node() && own.configuration() != 0 && file.in_shard_since == 0) {
    file.in_shard_since = own.configuration();
    file.begins_shard = false;
  }
  return file;
}

NodeFile LeaveReplacedService(NodeFile file, uint32_t epoch) {
  if (!file.metadata_folder.empty()) Discard(&file.metadata_folder, &file);
  if (!file.metadata_members.empty()) file.metadata_contacts = std::exchange(file.metadata_members, {});
  file.in_metadata_since = 0;
  file.epoch = std::max(file.epoch, epoch);
  return file;
}

NodeFile FollowGroups(NodeFile file, const v1::NodeHeartbeatResponse& answer) {
  if (answer.epoch() > file.epoch) {
    if (answer.metadata().configuration() == 0) return file;
    // If the new group lists the node, its metadata node finds out by itself to which group its data belongs.
    if (!answer.metadata().has_node()) {
      file = LeaveReplacedService(std::move(file), answer.epoch());
      file.metadata_contacts = OthersIn(answer.metadata(), file.number);
    }
    file.in_metadata_since = 0;
  }
  file = NoteMemberships(std::move(file), answer);
  if (answer.node().stage() != v1::NodeRecord::ACTIVE) return file;  // it ends soon, and needs no other roles before
  NodeFile next = file;
  FollowMetadata(answer.metadata(), &next);
  FollowShards(answer, &next);
  next.member = file.member || !HaveSameRoles(file, next);
  return next;
}

bool HaveSameRoles(const NodeFile& a, const NodeFile& b) {
  return a.shard == b.shard && a.metadata_folder == b.metadata_folder && a.discarded == b.discarded &&
         a.epoch == b.epoch;
}

}  // namespace terrane::node
