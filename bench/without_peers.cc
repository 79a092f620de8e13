// Stands for the folder peers/ in the program that is built without PostgreSQL's client library.
#include "common/base/status.h"
#include "sections.h"

namespace terrane::bench {

absl::Status CheckPeers() {
  return FailedPrecondition("this program cannot compare with PostgreSQL; `./dev bench --peers` builds one that can");
}

absl::Status BenchPeers(const BenchOptions&, Table*) {
  return CheckPeers();
}

}  // namespace terrane::bench
