// Pipelines over documents that the gateway has made itself, such as the list of collections.
#pragma once

#include <string_view>

#include "proxy/mongo/command.h"

namespace terrane::mongo {

// Replaces the documents by the results of the pipeline. It cannot write, and finds other collections only in the database
// `config`.
Task RunLocally(Command& command, std::string_view pipeline, Documents* documents);

// Removes the documents that do not match. An empty filter keeps all.
absl::Status KeepMatches(std::string_view filter, Documents* documents);

// Filter, sort, skip and limit of a find.
ArrayBuilder StagesOfFind(const v1::FindRequest& find);
std::string StagesOfCount(const v1::FindRequest& find);

}  // namespace terrane::mongo
