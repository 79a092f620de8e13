#include "proxy/mongo/monitoring/proxy_questions.h"

#include <sys/utsname.h>

#include <future>

#include "proxy/mongo/monitoring/activity.h"
#include "proxy/mongo/session/chosen_sessions.h"
#include "proxy/server/questions.h"

namespace terrane::mongo {

Task AskProxies(Command& command, const v1::ProxyQuestion& question, bool all_proxies, v1::ProxyAnswers* answers) {
  proxy::Questions& questions = *command.shared.proxy.questions;
  TERRANE_CO_RETURN_IF_ERROR(
      co_await CallbackOnLoop([&](const frames::Done& done) { questions.Ask(question, all_proxies, answers, done); }));
  answers->mutable_answers(0)->set_endpoint(ReportedHost(command.shared));
  co_return absl::OkStatus();
}

std::vector<std::string> IncompleteProxies(const v1::ProxyAnswers& answers) {
  std::vector<std::string> proxies(answers.silent().begin(), answers.silent().end());
  for (const v1::ProxyAnswer& answer : answers.answers()) {
    if (answer.truncated()) proxies.push_back(answer.endpoint());
  }
  return proxies;
}

void AppendIncomplete(Command& command, const v1::ProxyAnswers& answers) {
  ArrayBuilder proxies;
  for (const std::string& one : IncompleteProxies(answers)) proxies.Add(one);
  if (proxies.size() > 0) command.reply.Append("incompleteProxies", proxies);
}

void AnswerProxyQuestion(Shared* shared, const v1::ProxyQuestion& question, v1::ProxyAnswer* answer) {
  switch (question.kind_case()) {
    case v1::ProxyQuestion::kActivity:
      return DescribeActivity(*shared, question, answer);
    case v1::ProxyQuestion::kCancel:
      return answer->set_cancelled(answer->cancelled() || InterruptWithoutLogin(*shared, question));
    case v1::ProxyQuestion::kListSessions:
      return DescribeChosenSessions(*shared, question.list_sessions(), answer);
    case v1::ProxyQuestion::kKillSessions:
      return KillChosenSessions(*shared, question.kill_sessions());
    case v1::ProxyQuestion::kUsage:
      *answer->mutable_usage() = shared->usage.Of(question.usage());
      break;
    case v1::ProxyQuestion::kReport:
    case v1::ProxyQuestion::KIND_NOT_SET:
      break;
  }
}

void VisitPeers(Shared& shared, const std::function<void(Peer&)>& visit) {
  frames::Loops& loops = *shared.proxy.loops;
  for (size_t i = 0; i < loops.size(); ++i) {
    const auto visited = std::make_shared<std::promise<void>>();
    const std::future<void> future = visited->get_future();
    loops[i].Post([&shared, &visit, visited, loop = &loops[i]] {
      MutexLock lock(shared.peers_mutex);
      for (Peer* const peer : shared.peers) {
        if (peer->loop == loop) visit(*peer);
      }
      lock.unlock();
      visited->set_value();
    });
    future.wait();
  }
}

void AnswerDocuments::Add(const Builder& document) {
  constexpr size_t kMostBytes = size_t{24} << 20;
  if (bytes_ >= kMostBytes) return answer_.set_truncated(true);
  std::string bson = document.Finish();
  bytes_ += bson.size();
  answer_.add_documents(std::move(bson));
}

std::string ReportedHost(const Shared& shared) {
  const std::string& address = shared.address;
  if (!address.starts_with("0.0.0.0:") && !address.starts_with("[::]:")) return address;
  utsname machine{};
  uname(&machine);
  return machine.nodename + address.substr(address.rfind(':'));
}

}  // namespace terrane::mongo
