// The gateway's part in the questions that proxies ask each other (proxy/server/questions.h).
#pragma once

#include <functional>
#include <string>

#include "proxy/mongo/command.h"
#include "terrane/v1/proxy_questions.pb.h"

namespace terrane::mongo {

Task AskProxies(Command& command, const v1::ProxyQuestion& question, bool all_proxies, v1::ProxyAnswers* answers);
// The proxies whose answers are missing or cut.
std::vector<std::string> IncompleteProxies(const v1::ProxyAnswers& answers);
// Names those in the reply.
void AppendIncomplete(Command& command, const v1::ProxyAnswers& answers);

// Both block, so they are not for a loop.
void AnswerProxyQuestion(Shared* shared, const v1::ProxyQuestion& question, v1::ProxyAnswer* answer);
// Calls `visit` on the loop of each connection, where it may read the running command. One loop is visited at a time.
void VisitPeers(Shared& shared, const std::function<void(Peer&)>& visit);

// Adds documents to an answer until it is full.
class AnswerDocuments {
 public:
  explicit AnswerDocuments(v1::ProxyAnswer* answer) : answer_(*answer) {}
  void Add(const Builder& document);
  size_t bytes() const { return bytes_; }

 private:
  v1::ProxyAnswer& answer_;
  size_t bytes_ = 0;
};

// The field `host` of reports. It tells proxies apart also if they listen on all addresses.
std::string ReportedHost(const Shared& shared);

}  // namespace terrane::mongo
