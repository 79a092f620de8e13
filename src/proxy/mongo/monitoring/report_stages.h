// First stages of pipelines that report on the cluster, such as $collStats and $currentOp.
#pragma once

#include <string_view>

#include "proxy/mongo/command.h"

namespace terrane::mongo {

bool IsReportStage(std::string_view name);
Task Report(Command& command, const Field& stage, Documents* documents);

}  // namespace terrane::mongo
