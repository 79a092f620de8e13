// Connects the members of a group. Batches travel in frames, and checkpoints by gRPC. Each peer has two connections: one for votes,
// heartbeats and answers, the other for entries. So a heartbeat never waits for a 16 MiB document, which could start an
// election.
//
//   auto transport = MakeGrpcTransport({.identity = ..., .members = ...});
//   server = rpc::Server::Start(options, {..., transport->service()});
//   log = ReplicatedLog::Open({..., .transport = transport.get()}, &machine);
//   ...
//   log->Stop();          // ends the streams, so that the server can shut down quickly
//   server->Shutdown(...);
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "net/rpc/credentials.h"
#include "raft/replication/replicated_log.h"
#include "raft/replication/transport.h"

namespace grpc {
class Service;
}

namespace terrane::replication {

class TransportSwitch;

struct GrpcTransportOptions {
  Identity identity;
  std::vector<Member> members;        // the addresses of the others are used; SetMember adds more
  rpc::TlsFiles tls;                  // for connections to the others
  FileSystem* file_system = nullptr;  // for checkpoints; null: this machine's
  // Limits for the messages that wait for a peer, in bytes: votes, heartbeats and answers; entries. Messages beyond
  // them are dropped, and Raft sends them again.
  uint64_t max_urgent_bytes = 4 << 20;
  uint64_t max_bulk_bytes = 64 << 20;
  Clock* clock = Clock::System();
  uint32_t feature_level = kFeatureLevel;  // of this program; other values are for tests
  // Limit for all checkpoints that are sent to peers, per second, so that disk and network remain free for requests. 0:
  // no limit.
  uint64_t checkpoint_bytes_per_second = 64 << 20;
  // Receives messages for this group at an address that it shares with others. Null: register service() with a server.
  TransportSwitch* peers = nullptr;
  // A peer that sends no data of a checkpoint for this long is given up.
  std::chrono::milliseconds checkpoint_silence{10'000};
  // Starts the process again when an operator lets the group continue from this replica. Null: that is refused.
  std::function<void()> start_again;
};

class GrpcTransport : public Transport {
 public:
  // The service RaftTransport; null if the options name a TransportSwitch. Register it with a server that does not outlive the transport. It answers UNAVAILABLE
  // until a log is started.
  virtual grpc::Service* service() = 0;
};

std::unique_ptr<GrpcTransport> MakeGrpcTransport(GrpcTransportOptions options);

}  // namespace terrane::replication
