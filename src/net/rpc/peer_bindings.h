// Decides which certificates without a kind are those of peers. A company's authority also signs for other programs.
//
// The setting tls-peers names them. Without it, a process whose own certificate has no kind expects its own organization,
// and any other process expects none. This default holds from the moment when the process hears that its cluster binds
// certificates (common/limits/certificate_setting.h). It notes that in its directory, because after a restart peers call before
// the metadata service can answer. The note is never taken back, so outdated news cannot open the process again.
#pragma once

#include <atomic>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "net/frames/origin.h"

namespace terrane::rpc {

// Thread-safe, except for Open. Admits all until it is opened.
class PeerBindings {
 public:
  static PeerBindings& OfProcess();

  // `peers` is the setting: empty, "any", or subjects and organizations with semicolons between them. kInvalidArgument:
  // it is none of these.
  absl::Status Open(const std::filesystem::path& directory, const frames::Certificate& own, std::string_view peers);

  bool has_list() const { return has_list_; }
  bool admits_any() const { return !enforces_; }
  // Whether Bind would change anything.
  bool AwaitsBinding() const { return !note_.empty() && !enforces_; }
  // The cluster binds certificates. The first call waits for the disk.
  void Bind();

  bool Admits(const frames::Certificate& certificate) const { return !enforces_ || Expects(certificate); }

  // A peer was admitted.
  void NoteCall(const frames::Certificate& certificate, MonotonicTime now);
  // The subject of a peer that has called lately, and that Bind would lock out. Or that of this process, if such a peer
  // would lock it out.
  std::optional<std::string> UnexpectedPeer(MonotonicTime now) const;

 private:
  bool Expects(const frames::Certificate& certificate) const;

  std::filesystem::path note_;         // empty: the cluster's setting has no effect
  std::vector<std::string> expected_;  // subjects and organizations
  frames::Certificate own_;
  bool has_list_ = false;
  std::atomic<bool> enforces_{false};
  mutable Mutex mutex_;
  std::optional<std::string> unexpected_ ABSL_GUARDED_BY(mutex_);
  MonotonicTime unexpected_at_ ABSL_GUARDED_BY(mutex_){0};
};

}  // namespace terrane::rpc
