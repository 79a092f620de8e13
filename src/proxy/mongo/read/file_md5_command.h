// filemd5: the checksum of a file in GridFS, on whichever shards its chunks are.
#pragma once

#include "proxy/mongo/command.h"

namespace terrane::mongo {

Task FileMd5(Command& command);

}  // namespace terrane::mongo
