// How the members of a replica set reach each other before they are one cluster. Each has an abstract socket that is named
// after its port, and talks only to processes of its own user.
#pragma once

#include <chrono>
#include <functional>
#include <string>

#include "absl/status/status.h"

namespace terrane::server::mongod {

// Sends a short text to the process with this port, and returns its answer. kUnavailable: there is none.
absl::Status TellNeighbour(const std::string& port, const std::string& text);

class NeighbourSocket {
 public:
  explicit NeighbourSocket(const std::string& port);
  NeighbourSocket(const NeighbourSocket&) = delete;
  NeighbourSocket& operator=(const NeighbourSocket&) = delete;
  ~NeighbourSocket();

  // Answers one text, if it arrives in time.
  void Serve(std::chrono::milliseconds limit, const std::function<absl::Status(const std::string&)>& answer) const;

 private:
  int fd_;
};

}  // namespace terrane::server::mongod
