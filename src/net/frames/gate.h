// The one place where a server decides whether a request may run, whichever way it has come: by gRPC or in a frame.
#pragma once

#include <chrono>
#include <string_view>

#include "absl/status/status.h"
#include "net/frames/call.h"
#include "net/frames/origin.h"

namespace google::protobuf {
class MessageLite;
}

namespace terrane::frames {

// What a frame stands for in Arrival::method.
inline constexpr std::string_view kFrameOfProxy = "/terrane.v1.ShardDocuments/";
inline constexpr std::string_view kFrameOfApplication = "/terrane.v1.Documents/";

struct Arrival {
  Origin* origin = nullptr;
  std::string_view method;                                 // "/terrane.v1.Cluster/Status"
  const google::protobuf::MessageLite* request = nullptr;  // lives until the call ends; null for a stream of requests
  // The next two are set by rpc::PeerGate, which comes first.
  bool internal = false;     // the method is for processes of the cluster, and the caller is a fitting one
  bool may_be_peer = false;  // nothing contradicts a claim of the caller to be a node or a proxy
};

// Thread-safe. No function blocks.
class Gate {
 public:
  virtual ~Gate() = default;

  // Whether the gate can decide now. If not, call AwaitReady, and then Enter if `done` gets OK.
  virtual bool Ready(const Arrival& /*arrival*/) const { return true; }
  virtual void AwaitReady(const Call& /*call*/, const Done& done) { done(absl::OkStatus()); }
  // OK: run the request. In any case, pass the call's result through Call::End.
  virtual absl::Status Enter(const Arrival& arrival, Call* call) = 0;

  // For requests of applications that arrive on a loop, before they are read. Null: there is room. Otherwise the error
  // to answer with, as EncodeError makes it.
  virtual const std::string* RefusalWhenOverloaded() { return nullptr; }
};

}  // namespace terrane::frames
