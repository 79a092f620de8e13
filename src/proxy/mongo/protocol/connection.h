// The connection of a driver. It runs one command at a time, and reads the next message only after the answer has left.
#pragma once

#include "net/frames/server.h"
#include "proxy/mongo/shared.h"

namespace terrane::mongo {

// Serves the stream on this loop, which must be the current one, until it ends or the server stops.
void ServeConnection(Shared* shared, frames::Server* server, frames::Loop* loop, frames::Stream stream);

}  // namespace terrane::mongo
