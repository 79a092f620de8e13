#include "metadata/rebuild/greetings.h"

#include <deque>
#include <latch>
#include <memory>

#include "terrane/v1/disasters.stubs.h"

namespace terrane::metadata {

std::map<std::string, v1::ReplicaGreeting> GreetReplicas(rpc::ChannelPool* pool, const std::set<std::string>& endpoints,
                                                         const v1::GreetReplicaRequest& request,
                                                         std::chrono::milliseconds limit) {
  struct Call {
    std::unique_ptr<v1::ShardEpochs::Stub> stub;
    grpc::ClientContext context;
    v1::ReplicaGreeting greeting;
    bool is_ok = false;
  };
  std::deque<Call> calls;
  // Shared, because the last callback may still be in count_down when the wait ends.
  const auto running = std::make_shared<std::latch>(std::ssize(endpoints));
  for (const std::string& endpoint : endpoints) {
    Call& call = calls.emplace_back();
    call.stub = v1::ShardEpochs::NewStub(pool->Get(endpoint));
    call.context.set_deadline(std::chrono::system_clock::now() + limit);
    call.stub->async()->Greet(&call.context, &request, &call.greeting, [&call, running](const grpc::Status& status) {
      call.is_ok = status.ok();
      running->count_down();
    });
  }
  running->wait();
  std::map<std::string, v1::ReplicaGreeting> greetings;
  auto call = calls.begin();
  for (const std::string& endpoint : endpoints) {
    if (call->is_ok && call->greeting.cluster() == request.cluster()) greetings[endpoint] = std::move(call->greeting);
    ++call;
  }
  return greetings;
}

}  // namespace terrane::metadata
