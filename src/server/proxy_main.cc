// terrane-proxy: the stateless query router.
#include "server/proxy_program.h"

int main(int argc, char** argv) {
  return terrane::server::RunProxyProgram(argc, argv);
}
