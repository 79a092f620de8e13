// Writes the note of PeerBindings. This file logs, so it is no part of the client (cmake/ClientParts.cmake).
#include "common/base/directories.h"
#include "common/runtime/logging.h"
#include "common/runtime/process.h"
#include "net/rpc/peer_bindings.h"

namespace terrane::rpc {

void PeerBindings::Bind() {
  if (note_.empty() || enforces_.exchange(true)) return;
  LogInfo("tls", "certificates without a kind now need a binding to count as peers");
  absl::Status noted = WriteFileAtomically(note_, "");
  if (noted.ok()) noted = SyncDirectory(note_.parent_path());
  if (!noted.ok()) LogWarn("tls", "after a restart, this process must hear that again", {{"status", noted}});
}

}  // namespace terrane::rpc
