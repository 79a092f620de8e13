#include "raft/replication/member.h"

#include "terrane/v1/raft.pb.h"

namespace terrane::replication {

MemberRecord RecordOf(const raft::Configuration& configuration, raft::ReplicaId id) {
  const auto about = configuration.about.find(id);
  v1::RaftMember proto;
  if (about == configuration.about.end() || !proto.ParseFromString(about->second)) return {};
  return {.address = proto.address(),
          .incarnation = proto.incarnation(),
          .promote = proto.promote(),
          .paired = proto.paired(),
          .group = proto.group()};
}

uint64_t GroupOf(const raft::Configuration& configuration) {
  for (const auto& [id, about] : configuration.about) {
    if (const uint64_t group = RecordOf(configuration, id).group; group != 0) return group;
  }
  return 0;
}

void SetRecord(raft::Configuration* configuration, raft::ReplicaId id, const MemberRecord& record) {
  v1::RaftMember proto;
  proto.set_address(record.address);
  proto.set_incarnation(record.incarnation);
  proto.set_promote(record.promote);
  proto.set_paired(record.paired);
  proto.set_group(record.group);
  std::string bytes = proto.SerializeAsString();
  if (bytes.empty()) {
    configuration->about.erase(id);
  } else {
    configuration->about[id] = std::move(bytes);
  }
}

}  // namespace terrane::replication
