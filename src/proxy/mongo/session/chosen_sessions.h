// Lists and kills the sessions of this proxy that a question chooses. Both block.
#pragma once

#include "proxy/mongo/shared.h"
#include "terrane/v1/proxy_questions.pb.h"

namespace terrane::mongo {

void DescribeChosenSessions(Shared& shared, const v1::ProxyQuestion::Sessions& chosen, v1::ProxyAnswer* answer);
// Ends their transactions, cursors and running commands.
void KillChosenSessions(Shared& shared, const v1::ProxyQuestion::Sessions& chosen);

}  // namespace terrane::mongo
