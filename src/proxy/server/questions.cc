#include "proxy/server/questions.h"

#include <utility>

#include "common/base/status.h"
#include "net/rpc/leader_client.h"
#include "terrane/v1/metadata.stubs.h"

namespace terrane::proxy {
namespace {

// The leader waits 2 s of it for the other proxies.
constexpr std::chrono::seconds kTimeForAQuestion(3);

}  // namespace

void Questions::SetAnswerer(Answerer answerer) {
  const WriterLock lock(answerer_mutex_);
  answerer_ = std::move(answerer);
}

v1::ProxyAnswer Questions::Answer(const v1::ProxyQuestion& question) {
  v1::ProxyAnswer answer;
  answer.set_question(question.id());
  answer.set_answerer(name_);
  const access::Operations::Owner owner =
      question.has_user() ? access::Operations::Owner(question.user()) : std::nullopt;
  if (question.has_activity()) {
    for (v1::Operation& operation : operations_.ListWithoutDrivers(owner))
      *answer.add_operations() = std::move(operation);
  }
  if (question.report()) report_();
  if (question.has_cancel()) answer.set_cancelled(operations_.CancelOf(owner, question.cancel()));
  const ReaderLock lock(answerer_mutex_);
  if (answerer_) answerer_(question, &answer);
  return answer;
}

void Questions::Ask(v1::ProxyQuestion question, bool all_proxies, v1::ProxyAnswers* answers, const frames::Done& done) {
  question.set_asker(name_);
  const MonotonicTime deadline = Clock::System()->Now() + kTimeForAQuestion;
  const auto ask = [this, question = std::move(question), all_proxies, deadline, answers, done] {
    *answers->add_answers() = Answer(question);
    if (all_proxies && !answers->answers(0).cancelled()) AskOthers(question, deadline, answers);
    done(absl::OkStatus());
  };
  if (!asking_.Post(ask)) done(Unavailable("too many commands are waiting here; try again"));
}

void Questions::AskOthers(const v1::ProxyQuestion& question, MonotonicTime deadline, v1::ProxyAnswers* answers) {
  v1::ProxyAnswers others;
  const auto attempt = [&](const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context) {
    return v1::Metadata::NewStub(channel)->AskProxies(context, question, &others);
  };
  const absl::Status status = metadata_.Call(deadline, attempt, kTimeForAQuestion);
  if (!status.ok()) return answers->add_silent(StrCat("all others: ", MessageOf(status)));
  for (v1::ProxyAnswer& answer : *others.mutable_answers()) *answers->add_answers() = std::move(answer);
  answers->mutable_silent()->Swap(others.mutable_silent());
}

void Questions::Take(v1::ProxyQuestion question) {
  // If the answer is lost, the asker learns that this proxy is silent.
  (void)answering_.Post([this, question = std::move(question)] {
    const v1::ProxyAnswer answer = Answer(question);
    v1::ProxyAnswerReceipt receipt;
    const auto attempt = [&](const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context) {
      return v1::Metadata::NewStub(channel)->AnswerQuestion(context, answer, &receipt);
    };
    metadata_.Call(Clock::System()->Now() + kTimeForAQuestion, attempt, kTimeForAQuestion).IgnoreError();
  });
}

void Questions::Stop() {
  asking_.Stop();
  answering_.Stop();
}

}  // namespace terrane::proxy
