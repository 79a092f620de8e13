#include "metadata/server/question_relay.h"

#include <gtest/gtest.h>

namespace terrane::metadata {
namespace {

v1::ProxyAnswer AnswerOfProxy(uint64_t name, const v1::ProxyQuestion& question) {
  v1::ProxyAnswer answer;
  answer.set_answerer(name);
  answer.set_question(question.id());
  return answer;
}

TEST(QuestionRelayTest, WaitsForASilentProxyOnlyOnce) {
  QuestionRelay relay;
  const int streams[3] = {};
  v1::ProxyQuestion missed;
  relay.Add(&streams[0], 1, "asker", [](const v1::ProxyQuestion&) { ADD_FAILURE(); });
  relay.Add(&streams[1], 2, "quick", [&](const v1::ProxyQuestion& asked) { relay.Answer(AnswerOfProxy(2, asked)); });
  relay.Add(&streams[2], 3, "frozen", [&](const v1::ProxyQuestion& asked) { missed = asked; });
  v1::ProxyQuestion question;
  question.set_asker(1);
  for (const int patience_ms : {1, 3'600'000}) {
    const v1::ProxyAnswers answers = relay.Ask(question, std::chrono::milliseconds(patience_ms));
    ASSERT_EQ(answers.answers_size(), 1);
    ASSERT_EQ(answers.silent_size(), 1);
    EXPECT_EQ(answers.answers(0).endpoint(), "quick");
    EXPECT_EQ(answers.silent(0), "frozen");
  }
  relay.Answer(AnswerOfProxy(3, missed));
  const auto began = std::chrono::steady_clock::now();
  EXPECT_EQ(relay.Ask(question, std::chrono::milliseconds(20)).silent_size(), 1);
  EXPECT_GE(std::chrono::steady_clock::now() - began, std::chrono::milliseconds(20));
}

TEST(QuestionRelayTest, KeepsAProxyWhoseOldStreamEndsLate) {
  QuestionRelay relay;
  const int streams[2] = {};
  relay.Add(&streams[0], 2, "p", [](const v1::ProxyQuestion&) { ADD_FAILURE(); });
  relay.Add(&streams[1], 2, "p", [&](const v1::ProxyQuestion& asked) { relay.Answer(AnswerOfProxy(2, asked)); });
  relay.Remove(&streams[0]);
  EXPECT_EQ(relay.Ask({}, std::chrono::hours(1)).answers_size(), 1);
}

}  // namespace
}  // namespace terrane::metadata
