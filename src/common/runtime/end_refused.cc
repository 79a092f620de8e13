#include "common/runtime/end_refused.h"

#include <cstdlib>
#include <iostream>

#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "common/runtime/process.h"

namespace terrane {

void EndRefused(std::string_view component, std::string_view what, const absl::Status& why) {
  LogError(component, what, {{"status", why}});
  FlushLogs();
  std::cerr << "error: " << MessageOf(why) << std::endl;
  std::_Exit(ExitCodeFor(why));
}

}  // namespace terrane
