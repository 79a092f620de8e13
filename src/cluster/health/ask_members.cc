#include "cluster/health/ask_members.h"

#include <grpcpp/grpcpp.h>

#include <future>
#include <memory>

#include "terrane/v1/raft.stubs.h"

namespace terrane::health {

void AskMembers(rpc::ChannelPool* pool, std::chrono::milliseconds limit, std::vector<AskedMember>* members) {
  struct Question {
    grpc::ClientContext context;
    v1::DescribeLogRequest request;
    v1::LogReport report;
    std::unique_ptr<v1::RaftTransport::Stub> stub;
    std::promise<bool> answered;
  };
  const auto until = std::chrono::steady_clock::now() + limit;
  const auto deadline = std::chrono::system_clock::now() + limit;
  std::vector<std::pair<std::shared_ptr<Question>, std::future<bool>>> questions;
  for (const AskedMember& member : *members) {
    const auto question = std::make_shared<Question>();
    question->request.set_group(member.shard.empty() ? "meta" : member.shard);
    question->stub = v1::RaftTransport::NewStub(pool->Get(member.endpoint));
    question->context.set_deadline(deadline);
    questions.emplace_back(question, question->answered.get_future());
    question->stub->async()->Describe(
        &question->context, &question->request, &question->report,
        [question](const grpc::Status& status) { question->answered.set_value(status.ok()); });
  }
  for (size_t i = 0; i < questions.size(); ++i) {
    auto& [question, answered] = questions[i];
    if (answered.wait_until(until) == std::future_status::ready && answered.get())
      (*members)[i].report = std::move(question->report);
  }
}

}  // namespace terrane::health
