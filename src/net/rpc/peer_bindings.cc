#include "net/rpc/peer_bindings.h"

#include <algorithm>

#include "absl/strings/str_split.h"
#include "common/base/status.h"
#include "common/limits/certificate_setting.h"
#include "net/rpc/subject_text.h"

namespace terrane::rpc {

PeerBindings& PeerBindings::OfProcess() {
  static auto* const bindings = new PeerBindings();
  return *bindings;
}

absl::Status PeerBindings::Open(const std::filesystem::path& directory, const frames::Certificate& own,
                                std::string_view peers) {
  if (peers == kAnyCertificates) return absl::OkStatus();
  for (const absl::string_view peer : absl::StrSplit(ToAbsl(peers), ';', absl::SkipWhitespace())) {
    const std::string subject = NormalSubject(FromAbsl(peer));
    if (subject.empty() || subject.starts_with("subject=")) {
      return InvalidArgument("\"", FromAbsl(peer), "\" is no subject such as CN=db1,OU=Databases,O=Example, and no ",
                             "organization such as OU=Databases,O=Example");
    }
    expected_.push_back(subject);
  }
  own_ = own;
  has_list_ = !expected_.empty();
  // Without a unit, the organization is that of the whole company.
  const bool has_unit = own.organization.starts_with("OU=") || own.organization.find(",OU=") != std::string::npos;
  if (own.holder == frames::Holder::kUnnamed && !own.subject.empty())
    expected_.push_back(has_list_ || !has_unit ? own.subject : own.organization);
  note_ = directory / "bound-certificates";
  std::error_code ignored;
  enforces_ = has_list_ || std::filesystem::exists(note_, ignored);
  return absl::OkStatus();
}

bool PeerBindings::Expects(const frames::Certificate& certificate) const {
  return std::ranges::any_of(expected_, [&](const std::string& expected) {
    return expected == certificate.subject || expected == certificate.organization;
  });
}

void PeerBindings::NoteCall(const frames::Certificate& certificate, MonotonicTime now) {
  const bool has_kind = certificate.holder != frames::Holder::kUnnamed;
  if (!AwaitsBinding() || (has_kind ? own_.holder != frames::Holder::kUnnamed : Expects(certificate))) return;
  MutexLock lock(mutex_);
  unexpected_ = has_kind ? own_.subject : certificate.subject;
  unexpected_at_ = now;
}

std::optional<std::string> PeerBindings::UnexpectedPeer(MonotonicTime now) const {
  constexpr std::chrono::seconds kLately(30);
  MutexLock lock(mutex_);
  return AwaitsBinding() && now - unexpected_at_ < kLately ? unexpected_ : std::nullopt;
}

}  // namespace terrane::rpc
