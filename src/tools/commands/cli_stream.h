// What the commands of the group `terrane stream` share.
#pragma once

#include "streams/stream_record.h"
#include "terrane/v1/changes.pb.h"
#include "tools/cli_command.h"

namespace terrane::tools {

void AddStreamRunCommand(Command& group, Cli& cli);

// Lets the request continue at the position of the stream.
inline void ContinueAt(const StreamRecord& record, v1::ReadChangesRequest* request) {
  request->set_resume_token(record.token);
  request->set_start_time(record.token.empty() ? record.time + 1 : 0);
}

}  // namespace terrane::tools
