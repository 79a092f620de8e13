// The documents of currentOp: running requests, and idle connections, cursors and transactions.
#pragma once

#include "proxy/mongo/command.h"
#include "terrane/v1/proxy_questions.pb.h"

namespace terrane::mongo {

// The running requests of all users at all proxies, or only at this one. It checks no rights. kUnavailable: a proxy does not
// answer.
Task ListActivity(Command& command, Documents* documents, bool all_proxies = true);
// Moves the documents out of the answers, and adds those for the requests that have come by gRPC.
Documents ActivityIn(Shared& shared, const v1::ProxyQuestion::Activity& asked, v1::ProxyAnswers* answers);

// The answers of this proxy. Both block.
void DescribeActivity(Shared& shared, const v1::ProxyQuestion& question, v1::ProxyAnswer* answer);
// For a command that has not passed the guard, such as a waiting hello. False: none has the id.
bool InterruptWithoutLogin(Shared& shared, const v1::ProxyQuestion& question);

}  // namespace terrane::mongo
