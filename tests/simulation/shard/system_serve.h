// Runs the methods of the product's servers in simulated processes.
#pragma once

#include <google/protobuf/message_lite.h>

#include <cstdint>
#include <functional>
#include <memory>

#include "absl/status/statusor.h"
#include "net/frames/methods.h"
#include "simulation/system_world.h"

namespace terrane::simulation {

// A request or an answer on its way.
using Message = std::shared_ptr<google::protobuf::MessageLite>;

// Runs the method with this number on its own copy of the request. `reply` is called once, unless the process dies.
// After that, request and response are gone, as in a real server.
void Serve(Process& process, const frames::Methods& methods, uint16_t method,
           const google::protobuf::MessageLite& request, Time timeout,
           std::function<void(absl::StatusOr<Message>)> reply);

}  // namespace terrane::simulation
