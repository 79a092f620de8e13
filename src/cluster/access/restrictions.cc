#include "cluster/access/restrictions.h"

#include <arpa/inet.h>

#include <algorithm>
#include <string>

#include "absl/strings/numbers.h"
#include "cluster/workload/filter_shape.h"
#include "common/base/status.h"
#include "document/validate.h"
#include "document/value.h"

namespace terrane::access {
namespace {

constexpr size_t kMostRestrictionBytes = size_t{16} << 10;  // each change sends all users to all proxies

}  // namespace

std::optional<Restrictions::Range> Restrictions::ParseRange(std::string_view text) {
  const size_t slash = text.find('/');
  const bool is_v6 = text.find(':') != std::string_view::npos;
  const std::string address = StrCat(is_v6 ? "" : "::ffff:", text.substr(0, slash));
  const int most_bits = is_v6 ? 128 : 32;
  Range range{.bits = most_bits, .is_v6 = is_v6};
  if (address.find('\0') != std::string::npos || (!is_v6 && address.find('.') == std::string::npos) ||
      inet_pton(AF_INET6, address.c_str(), range.address.data()) != 1)
    return std::nullopt;
  if (slash != std::string_view::npos && !absl::SimpleAtoi(ToAbsl(text.substr(slash + 1)), &range.bits))
    return std::nullopt;
  if (range.bits < 0 || range.bits > most_bits) return std::nullopt;
  range.bits += 128 - most_bits;
  return range;
}

absl::Status Restrictions::ParseRule(std::string_view bson, Rule* rule) {
  for (const document::Field& field : document::Fields(bson)) {
    if (field.name != "clientSource" && field.name != "serverAddress")
      return InvalidArgument("unknown field '", workload::Excerpt(field.name), "'");
    if (field.value.type() != document::Type::kArray) return InvalidArgument(field.name, " must be an array");
    std::vector<Range>& ranges = (field.name == "clientSource" ? rule->clients : rule->servers).emplace();
    for (const document::Field& element : document::Fields(field.value.AsDocument())) {
      const std::optional<Range> range =
          element.value.type() == document::Type::kString ? ParseRange(element.value.AsString()) : std::nullopt;
      if (!range)
        return InvalidArgument(field.name, ".", element.name, " must be an IP address or a range, such as 10.1.0.0/16");
      ranges.push_back(*range);
    }
  }
  return rule->clients || rule->servers ? absl::OkStatus() : InvalidArgument("expected clientSource or serverAddress");
}

absl::Status Restrictions::Add(std::string_view bson) {
  if (bson.empty()) return absl::OkStatus();
  lists_.emplace_back();
  if (bson.size() > kMostRestrictionBytes)
    return InvalidArgument("authenticationRestrictions may have up to ", kMostRestrictionBytes, " bytes");
  TERRANE_RETURN_IF_ERROR(Annotate(document::ValidateStructure(bson), "authenticationRestrictions"));
  std::vector<Rule> rules;
  for (const document::Field& element : document::Fields(bson)) {
    const std::string_view fields = element.value.type() == document::Type::kDocument ? element.value.AsDocument() : "";
    TERRANE_RETURN_IF_ERROR(
        Annotate(ParseRule(fields, &rules.emplace_back()), StrCat("authenticationRestrictions.", element.name)));
  }
  lists_.pop_back();
  if (!rules.empty()) lists_.push_back(std::move(rules));
  return absl::OkStatus();
}

bool Restrictions::Contain(const Ranges& ranges, std::string_view endpoint) {
  if (!ranges) return true;
  std::string_view host = endpoint.substr(0, endpoint.rfind(':'));
  if (host.starts_with('[')) host = host.substr(1, host.find_first_of("%]") - 1);
  // A socket for both kinds shows an IPv4 client in this form.
  if (host.starts_with("::ffff:") && host.find('.') != std::string_view::npos) host.remove_prefix(host.rfind(':') + 1);
  const std::optional<Range> own = ParseRange(host);
  return own && std::ranges::any_of(*ranges, [&own](const Range& range) {
           for (int bit = 0; bit < range.bits; bit += 8) {
             const int differs = own->address[bit / 8] ^ range.address[bit / 8];
             if (differs >> std::max(0, bit + 8 - range.bits) != 0) return false;
           }
           return range.is_v6 == own->is_v6;
         });
}

bool Restrictions::Allow(std::string_view client, std::string_view server) const {
  const auto fits = [&](const Rule& rule) { return Contain(rule.clients, client) && Contain(rule.servers, server); };
  return std::ranges::all_of(lists_, [&](const std::vector<Rule>& rules) { return std::ranges::any_of(rules, fits); });
}

}  // namespace terrane::access
