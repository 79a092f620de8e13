#include "node/node_file.h"

#include <map>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "common/process.h"
#include "common/status.h"

namespace terrane::node {
namespace {

constexpr int kFormat = 1;
constexpr const char* kClaims[] = {"", "used", "unused"};

// "1=db1:7420,2=db2:7420"
std::string WriteMembers(const std::vector<replication::Member>& members) {
  std::string text;
  for (const replication::Member& member : members) {
    StrAppend(&text, text.empty() ? "" : ",", member.replica.value(), "=", member.address);
  }
  return text;
}

bool ReadMembers(const std::string& text, std::vector<replication::Member>* members) {
  for (const std::string& one : std::vector<std::string>(absl::StrSplit(text, ',', absl::SkipEmpty()))) {
    const size_t equals = one.find('=');
    uint64_t number = 0;
    if (equals == std::string::npos || !absl::SimpleAtoi(one.substr(0, equals), &number)) return false;
    members->push_back({ReplicaId(number), one.substr(equals + 1)});
  }
  return true;
}

}  // namespace

absl::StatusOr<NodeFile> NodeFile::Load(const std::filesystem::path& directory) {
  const std::filesystem::path path = directory / kName;
  TERRANE_ASSIGN_OR_RETURN(const std::string text, ReadWholeFile(path));
  std::map<std::string, std::string> values;
  for (const std::string& line : std::vector<std::string>(absl::StrSplit(text, '\n', absl::SkipEmpty()))) {
    const size_t equals = line.find('=');
    if (equals != std::string::npos) values[line.substr(0, equals)] = line.substr(equals + 1);
  }
  int format = 0;
  if (absl::SimpleAtoi(values["format"], &format) && format > kFormat) {
    return FailedPrecondition(path.native(), " has format ", format, ", and this program knows ", kFormat,
                              ": start a newer version");
  }
  NodeFile file;
  file.cluster = values["cluster"];
  file.address = values["address"];
  file.listen = values["listen"];
  file.shard = values["shard"];
  file.metadata_folder = values["metadata-folder"];
  file.shard_folder = values["shard-folder"];
  file.discarded = values["discarded"];
  file.member = values["member"] == "1";
  if (!values["claim"].empty()) file.claim = values["claim"] == "unused" ? Claim::kUnused : Claim::kUsed;
  const bool good = format == kFormat && !file.cluster.empty() && !file.shard.empty() && !file.shard_folder.empty() &&
                    absl::SimpleAtoi(values["number"], &file.number) &&
                    absl::SimpleAtoi(values["replaces"], &file.replaces) &&
                    ReadMembers(values["metadata-members"], &file.metadata_members) &&
                    ReadMembers(values["metadata-contacts"], &file.metadata_contacts) &&
                    ReadMembers(values["shard-members"], &file.shard_members);
  if (!good) return DataLoss(path.native(), " is damaged");
  return file;
}

absl::Status NodeFile::Save(const std::filesystem::path& directory) const {
  return WriteFileDurably(
      directory / kName,
      StrCat("format=", kFormat, "\ncluster=", cluster, "\nnumber=", number, "\naddress=", address, "\nlisten=", listen,
             "\nshard=", shard, "\nmetadata-folder=", metadata_folder, "\nshard-folder=", shard_folder,
             "\nmember=", member ? 1 : 0, "\nmetadata-members=", WriteMembers(metadata_members),
             "\nshard-members=", WriteMembers(shard_members), "\nreplaces=", replaces, "\ndiscarded=", discarded,
             "\nmetadata-contacts=", WriteMembers(metadata_contacts), "\nclaim=", kClaims[static_cast<int>(claim)],
             "\n"));
}

}  // namespace terrane::node
