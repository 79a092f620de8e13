// terrane collection set, terrane index set, and the options of `collection create`.
#pragma once

#include <string>
#include <vector>

#include "tools/cli_command.h"

namespace terrane::tools {

// The BSON of an option with JSON; empty if the text is.
absl::StatusOr<std::string> ParseOption(std::string_view name, const std::string& json);

std::string CollationText(const std::string& collation);
// For people; one for each option that is set.
std::vector<std::string> OptionWords(const v1::CollectionOptions& options);

// `options` must live as long as the command.
void AddCollectionOptions(Command& command, v1::CollectionOptions* options);
// Sends the request, and shows the options that the collection has then.
absl::StatusOr<int> Configure(Cli& cli, const v1::ConfigureCollectionRequest& wanted);

void AddCollectionSetCommand(Command& group, Cli& cli);
void AddIndexSetCommand(Command& group, Cli& cli);

}  // namespace terrane::tools
