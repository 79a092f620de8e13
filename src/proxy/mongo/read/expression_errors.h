// Makes an error of $expr fail the request, if the cluster answers as MongoDB does. Otherwise these change nothing.
#pragma once

#include <string>
#include <string_view>

#include "proxy/mongo/command.h"
#include "proxy/mongo/write/write_statements.h"

namespace terrane::mongo {

std::string FilterWithErrors(const Command& command, std::string filter);
void AskForErrors(const Command& command, Writes* writes);
// A pipeline reports such errors by itself, except in a text or geo search.
std::string PipelineWithErrors(const Command& command, std::string_view stages);

}  // namespace terrane::mongo
