#include "raft/replication/lone_start.h"

#include <algorithm>

#include "common/base/status.h"
#include "raft/replication/member.h"

namespace terrane::replication {
namespace {

constexpr std::string_view kLoneStartMark = "lone-start";
// The incarnations of directories are odd.
constexpr uint64_t kNoDirectory = 2;
// Lost replicas may have had later terms than the survivor. If one returns, it must not depose the survivor.
constexpr uint64_t kSkippedTerms = 1'000'000;

}  // namespace

absl::Status MarkLoneStart(FileSystem* file_system, const std::filesystem::path& directory) {
  return WriteFileAtomically(file_system, directory / kLoneStartMark,
                             "the next start makes this replica the only voter of its group\n");
}

absl::Status RemoveLoneStartMark(FileSystem* file_system, const std::filesystem::path& directory) {
  TERRANE_RETURN_IF_ERROR(file_system->Remove(directory / kLoneStartMark));
  return file_system->SyncDirectory(directory);
}

bool IsMarkedForLoneStart(FileSystem* file_system, const std::filesystem::path& directory) {
  return file_system->Exists(directory / kLoneStartMark);
}

raft::Entry LoneStartEntry(const raft::Configuration& before, ReplicaId survivor, uint64_t incarnation, Position last,
                           Term term) {
  raft::Configuration next;
  next.voters = {survivor};
  next.learners = before.voters;
  next.learners.insert(next.learners.end(), before.learners.begin(), before.learners.end());
  std::erase(next.learners, survivor);
  std::sort(next.learners.begin(), next.learners.end());
  const uint64_t group = GroupOf(before);
  SetRecord(&next, survivor,
            {.address = RecordOf(before, survivor).address, .incarnation = incarnation, .group = group});
  for (const ReplicaId lost : next.learners) {
    SetRecord(&next, lost,
              {.address = RecordOf(before, lost).address,
               .incarnation = kNoDirectory,
               .promote = !IsNonVoter(before, lost),
               .group = group});
  }
  return {Term(term.value() + kSkippedTerms), Position(last.value() + 1), raft::EntryType::kConfiguration,
          raft::Payload(raft::EncodeConfiguration(next))};
}

}  // namespace terrane::replication
