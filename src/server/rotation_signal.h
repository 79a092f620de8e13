// Rotates the log at SIGUSR1, which the rules of logrotate for mongod send.
#pragma once

#include <atomic>
#include <thread>

namespace terrane::server {

class RotationSignal {
 public:
  // Call it before there are threads.
  static void Block();

  // REQUIRES: the log has started.
  RotationSignal();
  ~RotationSignal();

 private:
  std::atomic<bool> ends_{false};
  std::thread thread_;
};

}  // namespace terrane::server
