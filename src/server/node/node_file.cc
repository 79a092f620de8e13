#include "server/node/node_file.h"

#include <algorithm>
#include <map>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "common/base/clock.h"
#include "common/base/random.h"
#include "common/base/status.h"
#include "common/runtime/process.h"

namespace terrane::node {
namespace {

// Format 2 is written only for what older programs would misread: a spare, and a node that begins a shard.
constexpr int kFormat = 2;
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
  file.id = values["id"];
  file.registered = values["registered"] == "1";
  file.begins_shard = values["begins-shard"] == "1";
  const auto read_if_there = [&](const std::string& name, auto* number) {
    return !values.contains(name) || absl::SimpleAtoi(values[name], number);
  };
  const bool good =
      format >= 1 && !file.cluster.empty() && (format > 1 || !file.shard.empty()) &&
      file.shard.empty() == file.shard_folder.empty() && read_if_there("address-version", &file.address_version) &&
      read_if_there("in-metadata-since", &file.in_metadata_since) && read_if_there("epoch", &file.epoch) &&
      read_if_there("in-shard-since", &file.in_shard_since) && absl::SimpleAtoi(values["number"], &file.number) &&
      absl::SimpleAtoi(values["replaces"], &file.replaces) &&
      ReadMembers(values["metadata-members"], &file.metadata_members) &&
      ReadMembers(values["metadata-contacts"], &file.metadata_contacts) &&
      ReadMembers(values["shard-members"], &file.shard_members);
  if (!good) {
    return DataLoss(
        path.native(),
        " is damaged. If the other nodes have a majority, move the directory away and start with an empty one");
  }
  return file;
}

absl::Status NodeFile::Save(const std::filesystem::path& directory) const {
  return WriteFileDurably(directory / kName, ToText());
}

std::string NodeFile::ToText() const {
  return StrCat("format=", shard.empty() || begins_shard ? kFormat : 1, "\ncluster=", cluster, "\nnumber=", number,
                "\naddress=", address, "\nlisten=", listen, "\nshard=", shard, "\nmetadata-folder=", metadata_folder,
                "\nshard-folder=", shard_folder, "\nmember=", member ? 1 : 0,
                "\nmetadata-members=", WriteMembers(metadata_members), "\nshard-members=", WriteMembers(shard_members),
                "\nreplaces=", replaces, "\ndiscarded=", discarded,
                "\nmetadata-contacts=", WriteMembers(metadata_contacts), "\nclaim=", kClaims[static_cast<int>(claim)],
                "\nid=", id, "\nregistered=", registered ? 1 : 0, "\naddress-version=", address_version,
                "\nbegins-shard=", begins_shard ? 1 : 0, "\nin-metadata-since=", in_metadata_since,
                "\nin-shard-since=", in_shard_since, epoch == 0 ? "" : StrCat("\nepoch=", epoch), "\n");
}

void NodeFile::SetAddress(const std::string& now_at) {
  if (id.empty()) id = NewUniqueId();
  // By the clock, so that it also grows beyond those of a directory that was lost.
  if (address != now_at || address_version == 0)
    address_version = std::max(address_version + 1, Clock::System()->Wall().count());
  address = now_at;
}

std::vector<std::string> NodeFile::DiscardedFolders() const {
  return absl::StrSplit(discarded, ',', absl::SkipEmpty());
}

NodeFile StoredNodeFile::Get() const {
  MutexLock lock(mutex_);
  return file_;
}

absl::Status StoredNodeFile::Change(const std::function<void(NodeFile*)>& change) {
  MutexLock lock(mutex_);
  NodeFile next = file_;
  change(&next);
  if (next.ToText() != file_.ToText()) TERRANE_RETURN_IF_ERROR(next.Save(directory_));
  file_ = std::move(next);
  return absl::OkStatus();
}

}  // namespace terrane::node
