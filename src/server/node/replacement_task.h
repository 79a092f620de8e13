// Removes the node whose place a new one takes, after the new one has copied its data and votes.
#pragma once

#include <functional>

#include "client/client.h"
#include "common/runtime/loop_thread.h"
#include "server/node/node_file.h"

namespace terrane::node {

class ReplacementTask {
 public:
  // `done` is called once, on the task's thread, after the other node is removed.
  ReplacementTask(NodeFile file, client::Options cluster, std::function<void()> done);

 private:
  void Run();
  absl::Status Step();

  const NodeFile file_;
  const client::Options cluster_;
  const std::function<void()> done_;
  std::unique_ptr<client::Client> client_;
  LoopThread loop_;
};

}  // namespace terrane::node
