// The addresses from which, and at which, a user may log in, in the form of MongoDB's authenticationRestrictions. Pure.
//
//   [{clientSource: ["10.1.0.0/16", "::1"], serverAddress: ["10.0.0.5"]}, {clientSource: ["127.0.0.1"]}]
//
// A connection must fit one element of such a list, and each field of that element.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/status/status.h"

namespace terrane::access {

class Restrictions {
 public:
  // Connections must fit this list too. An empty one restricts nothing. After an error, no connection fits.
  absl::Status Add(std::string_view bson);

  bool empty() const { return lists_.empty(); }
  // Both are IP:PORT. Any other text is in no range.
  bool Allow(std::string_view client, std::string_view server) const;

 private:
  struct Range {
    std::array<uint8_t, 16> address{};  // IPv4 in its form for IPv6
    int bits = 0;
    bool is_v6 = false;  // a range has only addresses of its own kind
  };
  using Ranges = std::optional<std::vector<Range>>;  // nullopt: any address
  struct Rule {
    Ranges clients;
    Ranges servers;
  };

  static std::optional<Range> ParseRange(std::string_view text);
  static absl::Status ParseRule(std::string_view bson, Rule* rule);
  static bool Contain(const Ranges& ranges, std::string_view endpoint);

  std::vector<std::vector<Rule>> lists_;
};

}  // namespace terrane::access
