// What the commands `run`, `switch`, `back`, `rerun` and `finish` do. This is the one place that decides on retries.
#pragma once

#include "tools/cutover/session.h"

namespace terrane::cutover {

struct ToolHooks {
  Tell tell;
  std::function<void(const State&)> stored;
  std::function<bool()> interrupted;
};

// Copies and follows until the cutover is finished (OK), the tool is interrupted (kCancelled), or a person is needed.
// Once it has started, it waits for servers that are away.
absl::Status RunCutover(client::Client& terrane, Source& source, const ToolHooks& hooks);

// Asks the running tool. If there is none, this process does the work. Returns the state afterwards, which is empty for
// kFinish. kFailedPrecondition says why the wish was refused.
absl::StatusOr<State> Ask(client::Client& terrane, Source& source, Wish::Kind kind, const ToolHooks& hooks);

}  // namespace terrane::cutover
