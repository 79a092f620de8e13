// Asks the person at the terminal. Standard input and output stay free for data.
#pragma once

#include <optional>
#include <string>

namespace terrane::tools {

// Both return the line that was typed. nullopt: there is no terminal, or its input has ended.
std::optional<std::string> Ask(const std::string& question);
// The terminal does not show what is typed.
std::optional<std::string> AskSecret(const std::string& question);

}  // namespace terrane::tools
