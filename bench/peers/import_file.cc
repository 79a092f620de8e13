#include "import_file.h"

#include <array>
#include <fstream>

#include "common/base/random.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/extended_json.h"

namespace terrane::bench {

absl::Status WriteImportFile(const std::filesystem::path& file, int documents) {
  constexpr std::array kCities = {"Amsterdam", "Barcelona", "Stockholm", "Edinburgh"};
  constexpr std::array kTags = {"blue", "cold", "fast", "late", "tall"};
  constexpr size_t kNameBytes = 47;
  Random random(1);
  std::ofstream lines(file, std::ios::trunc);
  for (int id = 0; id < documents; ++id) {
    std::string name(kNameBytes, ' ');
    for (char& c : name) c = static_cast<char>('a' + random.Below(26));
    const std::string document =
        document::Builder()
            .Append("_id", id)
            .Append("name", name)
            .Append("city", kCities[random.Below(kCities.size())])
            .Append("age", 20 + static_cast<int>(random.Below(60)))
            .Append(
                "tags",
                document::ArrayBuilder().Add(kTags[random.Below(kTags.size())]).Add(kTags[random.Below(kTags.size())]))
            .Finish();
    if (document.size() != kImportDocumentBytes) return Internal("a document has ", document.size(), " bytes");
    lines << document::ToRelaxedJson(document) << "\n";
  }
  lines.close();
  return lines ? absl::OkStatus() : DataLoss("cannot write ", file.native());
}

}  // namespace terrane::bench
