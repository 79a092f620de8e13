#include "tools/formats/shell_calls.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_format.h"
#include "common/base/hex.h"
#include "common/base/strings.h"
#include "document/json/json_dates.h"

namespace terrane::formats {
namespace {

constexpr std::pair<std::string_view, std::string_view> kWrappersOfText[] = {{"ObjectId", "$oid"},
                                                                             {"ObjectID", "$oid"},
                                                                             {"NumberInt", "$numberInt"},
                                                                             {"Int32", "$numberInt"},
                                                                             {"NumberLong", "$numberLong"},
                                                                             {"Long", "$numberLong"},
                                                                             {"NumberDecimal", "$numberDecimal"},
                                                                             {"Decimal128", "$numberDecimal"},
                                                                             {"Double", "$numberDouble"},
                                                                             {"UUID", "$uuid"},
                                                                             {"Code", "$code"},
                                                                             {"BSONSymbol", "$symbol"}};

std::string Wrapped(std::string_view wrapper, std::string_view json) {
  return StrCat("{\"", wrapper, "\":", json, "}");
}

std::string WithoutQuotes(const std::string& json) {
  return json.starts_with('"') ? json.substr(1, json.size() - 2) : json;
}

std::optional<std::string> BinaryJson(const std::string& subtype, const std::string& base64) {
  uint32_t number = 0;
  if (!absl::SimpleAtoi(subtype, &number) || number > 0xff) return std::nullopt;
  return Wrapped("$binary", absl::StrFormat(R"({"base64":%s,"subType":"%02x"})", base64, number));
}

std::optional<std::string> BinaryJsonOfHex(const std::string& subtype, const std::string& hex) {
  if (hex.size() % 2 != 0 || !std::ranges::all_of(hex, absl::ascii_isxdigit)) return std::nullopt;
  return BinaryJson(subtype, StrCat("\"", absl::Base64Escape(BytesOfHex(hex)), "\""));
}

std::optional<std::string> CallWithOne(std::string_view name, const std::string& json) {
  constexpr size_t kDigitsOfUuid = 32;
  const std::string text = WithoutQuotes(json);
  if (name == "Timestamp") return Wrapped("$timestamp", json);
  if (json.starts_with('{') || json.starts_with('[')) return std::nullopt;
  // Without a zone, ISODate means UTC. Date means the shell's own zone, which is not known here.
  if (name == "ISODate" && document::ParseIsoDate(text + "Z").ok()) return Wrapped("$date", StrCat("\"", text, "Z\""));
  if (name == "ISODate" || name == "Date") return Wrapped("$date", json);
  if (name == "UUID" && text.size() == kDigitsOfUuid) return BinaryJsonOfHex("4", text);
  if (name == "MD5") return BinaryJsonOfHex("5", text);
  if (name == "Binary.createFromBase64") return BinaryJson("0", json);
  if (name == "RegExp" || name == "BSONRegExp") return JsonOfShellCall(name, {json, "\"\""});
  for (const auto& [function, wrapper] : kWrappersOfText) {
    if (name == function) return Wrapped(wrapper, StrCat("\"", text, "\""));
  }
  return std::nullopt;
}

std::optional<std::string> CallWithTwo(std::string_view name, const std::string& first, const std::string& second) {
  if (name == "Timestamp") return Wrapped("$timestamp", StrCat("{\"t\":", first, ",\"i\":", second, "}"));
  if (name == "BinData") return BinaryJson(first, second);
  if (name == "Binary.createFromBase64") return BinaryJson(second, first);
  if (name == "HexData") return BinaryJsonOfHex(first, WithoutQuotes(second));
  if (name == "Code") return StrCat("{\"$code\":", first, ",\"$scope\":", second, "}");
  if (name == "RegExp" || name == "BSONRegExp")
    return Wrapped("$regularExpression", StrCat("{\"pattern\":", first, ",\"options\":", second, "}"));
  return std::nullopt;
}

}  // namespace

std::optional<std::string> JsonOfShellCall(std::string_view name, const std::vector<std::string>& arguments) {
  const size_t count = arguments.size();
  if (name == "DBRef" && (count == 2 || count == 3))
    return StrCat("{\"$ref\":", arguments[0], ",\"$id\":", arguments[1], count == 3 ? ",\"$db\":" + arguments[2] : "",
                  "}");
  if (count == 0 && name == "MinKey") return Wrapped("$minKey", "1");
  if (count == 0 && name == "MaxKey") return Wrapped("$maxKey", "1");
  if (count == 1) return CallWithOne(name, arguments[0]);
  return count == 2 ? CallWithTwo(name, arguments[0], arguments[1]) : std::nullopt;
}

}  // namespace terrane::formats
