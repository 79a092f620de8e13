// Reads mongod's command line and configuration file.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "server/mongod/option_table.h"

namespace terrane::server::mongod {

inline constexpr std::string_view kParameterPrefix = "setParameter.";

// nullopt: the text is neither true nor false.
std::optional<bool> TruthOf(const std::string& text);

// The options that were given, by their paths in the file. Each value has the form of its option.
class Options {
 public:
  using Values = std::map<std::string, std::string>;

  // `words` lacks the program's name. They win over the file. kInvalidArgument names the option.
  static absl::StatusOr<Options> Read(const std::vector<std::string>& words);

  const Values& values() const { return values_; }
  bool Has(const std::string& key) const { return values_.contains(key); }
  bool IsOn(const std::string& key) const { return Text(key) == "true"; }
  std::string Text(const std::string& key, const std::string& otherwise = "") const;
  std::optional<double> Number(const std::string& key) const;

  std::string ToBson() const;
  std::string ToYaml() const;

 private:
  Values values_;
};

}  // namespace terrane::server::mongod
