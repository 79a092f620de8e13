// All of terrane-proxy but its main function.
#pragma once

#include "proxy/mongo/gateway.h"

namespace terrane::server {

// Returns the exit code. The settings complete `gateway`.
int RunProxyProgram(int argc, char** argv, mongo::GatewayOptions gateway = {});

}  // namespace terrane::server
