#include "tools/cutover/mysql/tls_mode.h"

#include <algorithm>
#include <array>
#include <filesystem>
#include <fstream>
#include <map>
#include <set>

#include "absl/strings/ascii.h"
#include "absl/strings/strip.h"
#include "common/base/status.h"

namespace terrane::cutover {
namespace {

using ClientOptions = std::map<std::string, std::string>;

// Without blanks and quotes, in small letters, and with - for _.
std::string PlainOptionWord(absl::string_view word) {
  std::string plain = absl::AsciiStrToLower(absl::StripAsciiWhitespace(word));
  std::erase_if(plain, [](char c) { return c == '"' || c == '\''; });
  std::ranges::replace(plain, '_', '-');
  return plain;
}

// Reads the groups that libmariadb reads.
void ReadClientOptions(const std::filesystem::path& path, int depth, ClientOptions* options) {
  constexpr int kDeepestInclude = 8;
  std::ifstream file(path);
  bool counts = false;
  for (std::string text; depth < kDeepestInclude && std::getline(file, text);) {
    text.resize(std::min(text.find('#'), text.size()));
    absl::string_view line = absl::StripAsciiWhitespace(absl::StripPrefix(text, "\xef\xbb\xbf"));
    if (absl::ConsumePrefix(&line, "!includedir")) {
      std::error_code unreadable;
      const std::filesystem::directory_iterator folder(std::string(absl::StripAsciiWhitespace(line)), unreadable);
      for (const std::filesystem::path& other : std::set<std::filesystem::path>(begin(folder), end(folder))) {
        if (other.extension() == ".cnf") ReadClientOptions(other, depth + 1, options);
      }
    } else if (absl::ConsumePrefix(&line, "!include")) {
      ReadClientOptions(std::string(absl::StripAsciiWhitespace(line)), depth + 1, options);
    } else if (const std::string group = PlainOptionWord(line); group.starts_with('[')) {
      counts = group == "[client]" || group == "[client-server]" || group == "[client-mariadb]";
    } else if (const size_t equals = line.find('='); counts && equals != absl::string_view::npos) {
      const std::string name = PlainOptionWord(line.substr(0, equals));
      (*options)[std::string(absl::StripPrefix(name, "loose-"))] = PlainOptionWord(line.substr(equals + 1));
    }
  }
}

}  // namespace

absl::StatusOr<TlsMode> TlsModeOf(const relational::Address& address) {
  constexpr std::array<std::string_view, 6> kModes = {"",         "disabled",  "preferred",
                                                      "required", "verify-ca", "verify-identity"};
  ClientOptions options;
  if (!address.option_file.empty()) ReadClientOptions(address.option_file, 0, &options);
  const bool has_ca = !address.tls_ca.empty() || options.contains("ssl-ca") || options.contains("ssl-capath");
  if (address.tls_mode.empty() && !address.tls_ca.empty()) return TlsMode::kVerifyIdentity;
  const bool of_file = address.tls_mode.empty();
  const std::string place = of_file ? StrCat("ssl-mode in ", address.option_file) : "tls_mode=";
  const auto* const named =
      std::ranges::find(kModes, of_file ? options["ssl-mode"] : PlainOptionWord(address.tls_mode));
  if (named == kModes.end())
    return InvalidArgument(place, " must be disabled, preferred, required, verify_ca or verify_identity");
  const auto mode = static_cast<TlsMode>(named - kModes.begin());
  if (mode == TlsMode::kVerifyCa && !has_ca) return InvalidArgument(place, ": verify_ca needs tls_ca= or ssl-ca");
  return mode == TlsMode::kUnset && has_ca ? TlsMode::kVerifyCa : mode;
}

}  // namespace terrane::cutover
