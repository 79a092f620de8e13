#include "simulation/shard/system_serve.h"

#include <utility>

namespace terrane::simulation {
namespace {

struct Served {
  Served(const Process& process, const frames::Methods::Method& method, const google::protobuf::MessageLite& original,
         Time timeout)
      : call(process.Now() + timeout, std::nullopt, &process),
        request(method.request->New()),
        response(method.response->New()) {
    request->CheckTypeAndMergeFrom(original);
  }

  const frames::Call call;
  std::unique_ptr<google::protobuf::MessageLite> request;
  std::unique_ptr<google::protobuf::MessageLite> response;
};

}  // namespace

void Serve(Process& process, const frames::Methods& methods, uint16_t method,
           const google::protobuf::MessageLite& request, Time timeout,
           std::function<void(absl::StatusOr<Message>)> reply) {
  const frames::Methods::Method* found = methods.Find(method);
  if (found == nullptr) return reply(absl::UnimplementedError("there is no such method"));
  auto served = std::make_shared<Served>(process, *found, request, timeout);
  // As for drivers, which have the promise of one effect also for writes without the shard key.
  served->call.waivers().shard_key = process.world().options().unique;
  found->run(served->call, *served->request, served->response.get(),
             [&world = process.world(), served, reply = std::move(reply)](const absl::Status& status) {
               if (served->request == nullptr) return world.Fail("a server answers a request twice");
               served->request.reset();
               Message response = std::move(served->response);
               status.ok() ? reply(std::move(response)) : reply(status);
             });
}

}  // namespace terrane::simulation
