// Converts batches of messages to protobuf and back.
#pragma once

#include "raft/replication/transport.h"
#include "terrane/v1/raft.pb.h"

namespace terrane::replication {

v1::RaftBatch ToProto(PeerBatch batch);
// Moves the data out of `*proto`.
PeerBatch FromProto(v1::RaftBatch* proto);

}  // namespace terrane::replication
