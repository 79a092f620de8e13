// terrane-test-proxy: terrane-proxy with configureFailPoint. It is not installed.
#include "fail_point.h"
#include "server/proxy_program.h"

int main(int argc, char** argv) {
  terrane::mongo::FailPoint fail_point;
  return terrane::server::RunProxyProgram(
      argc, argv, {.run = [&](terrane::mongo::Command& command) { return fail_point.Run(command); }});
}
