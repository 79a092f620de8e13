#include "server/mongod/dbpath.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

#include "absl/strings/numbers.h"
#include "common/base/status.h"
#include "common/runtime/process.h"
#include "document/builder.h"
#include "document/extended_json.h"
#include "proxy/mongo/arguments.h"

namespace terrane::server::mongod {
namespace {

constexpr char kMembershipFile[] = "terrane-mongod.json";

absl::Status CheckOwner(const std::filesystem::path& dbpath) {
  std::error_code error;
  if (!is_directory(dbpath, error))
    return FailedPrecondition("Data directory ", dbpath.native(), " not found. Create it, or choose another --dbpath");
  for (const char* const name :
       {"WiredTiger", "WiredTiger.wt", "_mdb_catalog.wt", "mongod.lock", "storage.bson", "local.ns"}) {
    if (!exists(dbpath / name, error)) continue;
    return FailedPrecondition(dbpath.native(), " belongs to MongoDB (it has ", name,
                              "), and Terrane cannot read it. Choose an empty --dbpath; terrane cutover or "
                              "mongorestore brings the data over");
  }
  if (exists(dbpath / kMembershipFile, error)) return absl::OkStatus();
  // Without --auth, its users would no longer protect it.
  for (const char* const name : {"node", "cluster", "promise", "data/identity", "data/raft"}) {
    if (is_regular_file(dbpath / name, error) || exists(dbpath / name / "identity", error))
      return FailedPrecondition(dbpath.native(), " belongs to another program of Terrane, such as terrane serve");
  }
  return absl::OkStatus();
}

// Whether a server has the directory. Without LOCK_NB, it waits until none has.
bool IsLocked(const std::filesystem::path& dbpath, int flags) {
  const int fd = open(dbpath.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return false;
  const bool locked = flock(fd, LOCK_SH | flags) != 0;
  close(fd);
  return locked;
}

}  // namespace

absl::StatusOr<Membership> Membership::Load(const std::filesystem::path& dbpath) {
  const std::filesystem::path file = dbpath / kMembershipFile;
  const absl::StatusOr<std::string> text = ReadWholeFile(file);
  if (absl::IsNotFound(text.status())) return Membership();
  const absl::StatusOr<std::string> bson = text.ok() ? document::DocumentFromJson(*text) : text;
  if (!bson.ok()) return DataLoss(file.native(), ": ", MessageOf(bson.status()));
  mongo::Arguments fields(file.native(), *bson);
  Membership membership{std::string(fields.Text("set")), std::string(fields.Text("host")),
                        std::string(fields.Text("founder")), std::string(fields.Text("members")),
                        std::string(fields.Text("replaces"))};
  TERRANE_RETURN_IF_ERROR(fields.Finish());
  return membership;
}

absl::Status Membership::Save(const std::filesystem::path& dbpath) const {
  document::Builder fields = document::Builder().Append("set", set).Append("host", host).Append("founder", founder);
  const std::string bson = fields.Append("members", members).Append("replaces", replaces).Finish();
  return WriteFileDurably(dbpath / kMembershipFile, document::ToRelaxedJson(bson) + "\n");
}

absl::Status CheckDbpath(const std::filesystem::path& dbpath) {
  TERRANE_RETURN_IF_ERROR(CheckOwner(dbpath));
  if (::access(dbpath.c_str(), R_OK | W_OK | X_OK) != 0)
    return FailedPrecondition("user ", geteuid(), " may not write to ", dbpath.native());
  if (!IsLocked(dbpath, LOCK_NB)) return absl::OkStatus();
  return FailedPrecondition("another server is running in ", dbpath.native(), ". Stop it, or choose another --dbpath");
}

absl::Status StopServerOf(const std::filesystem::path& dbpath) {
  TERRANE_RETURN_IF_ERROR(CheckOwner(dbpath));
  int pid = 0;
  if (!IsLocked(dbpath, LOCK_NB) || !absl::SimpleAtoi(ReadWholeFile(dbpath / "pid").value_or(""), &pid) || pid < 1)
    return NotFound("no server is running in ", dbpath.native());
  // The number may be one of another container.
  std::error_code error;
  bool has_directory = false;
  for (std::filesystem::directory_iterator file(StrCat("/proc/", pid, "/fd"), error), end; file != end;
       file.increment(error))
    has_directory = has_directory || equivalent(file->path(), dbpath, error);
  if (!has_directory)
    return FailedPrecondition("the server in ", dbpath.native(), " belongs to another user or container");
  if (kill(pid, SIGTERM) != 0) return absl::ErrnoToStatus(errno, StrCat("cannot stop process ", pid));
  return IsLocked(dbpath, 0) ? Aborted("process ", pid, " has not ended yet") : absl::OkStatus();
}

absl::StatusOr<std::string> PrivateAddress(const std::filesystem::path& prefix, const std::filesystem::path& dbpath) {
  constexpr size_t kLongestPath = 100;
  const std::filesystem::path folder = absolute(prefix) / StrCat("terrane-mongod-", geteuid());
  struct stat facts = {};
  if ((mkdir(folder.c_str(), 0700) != 0 && errno != EEXIST) || lstat(folder.c_str(), &facts) != 0)
    return absl::ErrnoToStatus(errno, "--unixSocketPrefix: cannot create " + folder.native());
  if (!S_ISDIR(facts.st_mode) || facts.st_uid != geteuid() || (facts.st_mode & 077) != 0)
    return FailedPrecondition("other users can reach ", folder.native(),
                              "; remove it, or choose another --unixSocketPrefix");
  if (stat(dbpath.c_str(), &facts) != 0) return absl::ErrnoToStatus(errno, dbpath.native());
  const std::string path = folder / StrCat(absl::Hex(facts.st_dev), "-", absl::Hex(facts.st_ino));
  if (path.size() > kLongestPath) return InvalidArgument("--unixSocketPrefix is too long for the socket ", path);
  return "unix:" + path;
}

}  // namespace terrane::server::mongod
