#include "cluster/access/user_directory.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "cluster/access/mongo_roles.h"
#include "cluster/access/passwords.h"
#include "common/base/status.h"
#include "common/base/time_text.h"
#include "common/limits/certificate_setting.h"
#include "net/rpc/credentials.h"
#include "net/rpc/scram.h"
#include "net/rpc/subject_text.h"

namespace terrane::access {
namespace {

template <typename... Args>
absl::Status Unauthenticated(Args&&... args) {
  return MakeStatus(absl::StatusCode::kUnauthenticated, std::forward<Args>(args)...);
}

SharedAccount AdminNamed(const std::string& name) {
  auto account = std::make_shared<Account>();
  account->user.set_name(name);
  account->user.add_roles()->set_kind(v1::UserRole::ADMIN);
  account->grants = Grants(account->user.roles());
  return account;
}

// All requests of a cluster without users share it, so the pointer counts no references.
SharedAccount AccountOfEveryone() {
  static const auto* everyone = new SharedAccount(AdminNamed(""));
  return {SharedAccount(), everyone->get()};
}

SharedAccount AccountForFirstUser() {
  auto account = std::make_shared<Account>();
  account->user.set_database(kAdminDatabase);
  account->grants = Grants::ForFirstUser();
  return account;
}

// A certificate names no database. So it must not open a user that the owner of any database has given the same name.
bool TakesCertificates(const v1::User& user) {
  return user.database().empty() || user.database() == kExternalDatabase || user.database() == kAdminDatabase;
}

// It differs from every message of a login, which begins with "n=".
std::string TokenMask(std::string_view stored_key, std::string_view user, std::chrono::milliseconds until) {
  return rpc::HmacSha256(stored_key, StrCat("token,", until.count(), ",", user));
}

absl::Status LoginHasEnded() {
  return Unauthenticated("the login is not valid: the password has changed or the user was dropped; log in again");
}

Restrictions RestrictionsOf(const v1::User& user, const CustomRoles& custom) {
  Restrictions all;
  all.Add(user.restrictions()).IgnoreError();  // the metadata service has checked them
  for (const v1::UserRole& role : WithIncluded(user.roles(), custom)) {
    if (const auto known = custom.find({role.database(), role.name()}); known != custom.end())
      all.Add(known->second.restrictions()).IgnoreError();
  }
  return all;
}

}  // namespace

absl::Status Account::CheckAddresses(std::string_view client, std::string_view server) const {
  if (restrictions.empty() || restrictions.Allow(client, server)) return absl::OkStatus();
  return Unauthenticated("the authenticationRestrictions of the user or its roles do not allow a connection from ",
                         client, server.empty() ? "" : " to ", server);
}

SharedAccount AccountOfPeer(const frames::Origin& origin) {
  return AdminNamed(StrCat("(node ", origin.certificate ? origin.certificate->name : origin.address, ")"));
}

std::string MakeToken(std::string_view user, std::string_view client_key, std::chrono::milliseconds until) {
  const std::string proof = rpc::Xor(std::string(client_key), TokenMask(rpc::Sha256(client_key), user, until));
  return StrCat(absl::WebSafeBase64Escape(ToAbsl(user)), ".", until.count(), ".", absl::WebSafeBase64Escape(proof));
}

void UserDirectory::Apply(const v1::WatchEvent& event) {
  MutexLock lock(mutex_);
  feature_level_ = std::max(feature_level_.load(), event.feature_level());
  if ((event.snapshot() || !event.certificates().empty()) && event.revision() >= revision_of_setting_) {
    revision_of_setting_ = event.revision();
    binds_certificates_ = event.certificates() == kBoundCertificates;
  }
  if ((!event.snapshot() && !event.has_users()) || event.revision() < revision_) return;
  revision_ = event.revision();
  allows_sha1_ = event.users().allows_sha1();
  auto custom = std::make_shared<CustomRoles>();
  for (const v1::CustomRole& role : event.users().roles()) (*custom)[{role.database(), role.name()}] = role;
  custom_roles_ = custom;
  Accounts next;
  for (const v1::User& user : event.users().users()) {
    const auto before = accounts_.find(user.name());
    const Grants grants =
        mode_ == LoginMode::kOptional ? AccountOfEveryone()->grants : Grants(user.roles(), *custom, RoleRightsOf(user));
    next[user.name()] = std::make_shared<const Account>(Account{
        user, grants, before != accounts_.end() ? before->second->running : std::make_shared<std::atomic<int64_t>>(0),
        std::make_shared<const UserRights>(UserRolesValue(WithIncluded(user.roles(), *custom)), grants),
        RestrictionsOf(user, *custom)});
  }
  accounts_ = std::move(next);
  IndexAccounts();
  if (!accounts_.empty()) has_had_users_ = true;
  has_users_.store(!accounts_.empty(), std::memory_order_release);
  known_.store(true, std::memory_order_release);
}

void UserDirectory::IndexAccounts() {
  by_subject_.clear();
  by_short_name_.clear();
  for (const auto& [full_name, account] : accounts_) {
    const std::string name = ShortUserName(account->user);
    if (!by_short_name_.emplace(name, account).second) by_short_name_[name] = nullptr;
    const std::string subject = TakesCertificates(account->user) ? rpc::NormalSubject(name) : "";
    if (subject.empty()) continue;
    SharedAccount& bound = by_subject_[subject];
    if (bound == nullptr || (subject == name && ShortUserName(bound->user) != name)) bound = account;
  }
}

SharedAccount UserDirectory::Find(std::string_view name) const {
  MutexLock lock(mutex_);
  const auto found = accounts_.find(name);
  return found == accounts_.end() ? nullptr : found->second;
}

SharedAccount UserDirectory::FindIn(std::string_view name, std::string_view database) const {
  for (const std::string_view owner : {database, std::string_view()}) {
    SharedAccount account = Find(FullUserName(name, owner));
    if (account != nullptr && account->user.database() == owner) return account;
  }
  return nullptr;
}

SharedAccount UserDirectory::Resolve(std::string_view name) const {
  if (SharedAccount exact = Find(name)) return exact;
  if (SharedAccount of_admin = FindIn(name, kAdminDatabase)) return of_admin;
  MutexLock lock(mutex_);
  const auto found = by_short_name_.find(name);
  return found == by_short_name_.end() ? nullptr : found->second;
}

std::vector<SharedAccount> UserDirectory::All() const {
  MutexLock lock(mutex_);
  std::vector<SharedAccount> all;
  all.reserve(accounts_.size());
  for (const auto& [name, account] : accounts_) all.push_back(account);
  return all;
}

MongoName UserDirectory::MongoNameOf(std::string_view name) const {
  const SharedAccount account = Find(name);
  return account != nullptr ? access::MongoNameOf(account->user) : MongoName{std::string(name), kAdminDatabase};
}

std::shared_ptr<const CustomRoles> UserDirectory::custom_roles() const {
  MutexLock lock(mutex_);
  return custom_roles_;
}

v1::PasswordKeys UserDirectory::DecoyKeys(std::string_view name, const Scram& scram) const {
  std::string secret = "decoy";
  {
    MutexLock lock(mutex_);
    for (const auto& [user, account] : accounts_) {
      if (!account->user.has_keys()) continue;
      secret += account->user.keys().server_key();
      break;
    }
  }
  v1::PasswordKeys keys;
  keys.set_salt(scram.hmac(secret, name).substr(0, scram.salt_bytes));
  keys.set_iterations(scram.iterations);
  return keys;
}

absl::StatusOr<frames::Origin::Proof> UserDirectory::CheckToken(std::string_view token) const {
  const std::vector<absl::string_view> parts = absl::StrSplit(ToAbsl(token), absl::MaxSplits('.', 2));
  std::string name;
  std::string proof;
  int64_t until_ms = 0;
  if (parts.size() != 3 || !absl::WebSafeBase64Unescape(parts[0], &name) || !absl::SimpleAtoi(parts[1], &until_ms) ||
      !absl::WebSafeBase64Unescape(parts[2], &proof) || proof.size() != rpc::kScramKeyBytes) {
    return Unauthenticated("the token is damaged; expected the metadata authorization: Bearer TOKEN");
  }
  const std::chrono::milliseconds until(until_ms);
  const SharedAccount account = Find(name);
  const std::string stored_key = account == nullptr ? "" : account->user.keys().stored_key();
  if (!rpc::SameSecret(rpc::Sha256(rpc::Xor(proof, TokenMask(stored_key, name, until))), stored_key))
    return LoginHasEnded();
  if (until > clock_.Wall() + 2 * kTokenLifetime) {
    return Unauthenticated("the token was made at ", UtcText(until - kTokenLifetime),
                           ", but the clock of this proxy says ", UtcText(clock_.Wall()),
                           "; the clocks of the proxies differ");
  }
  return frames::Origin::Proof{name, stored_key, until};
}

absl::StatusOr<SharedAccount> UserDirectory::WithoutLogin(const frames::Origin& origin) const {
  if (mode_ != LoginMode::kRequired) return AccountOfEveryone();
  if (has_had_users_) return Unauthenticated("this server needs a login, but its last user was dropped; restart it");
  if (rpc::IsLoopback(origin.address) || origin.address.starts_with("[::ffff:127.")) return AccountForFirstUser();
  return Unauthenticated("this server needs a login, but has no user yet; create one through localhost");
}

absl::StatusOr<SharedAccount> UserDirectory::ByCertificate(const frames::Origin& origin) const {
  using frames::Holder;
  if (!origin.certificate) {
    if (!IsClosed() && !needs_certificate_) return WithoutLogin(origin);
    if (HasUsers())
      return Unauthenticated("this cluster needs a login: give a user and a password, or a client certificate");
    return Unauthenticated("this cluster has no users yet, so it needs a client certificate");
  }
  const auto& [name, holder, subject, organization] = *origin.certificate;
  if (holder == Holder::kShard || holder == Holder::kMetadata)
    return Unauthenticated("the certificate of a ", NameOf(holder), " process is no login; use that of a client");
  if (!HasUsers()) return WithoutLogin(origin);
  if (holder == Holder::kNode || holder == Holder::kProxy) return AccountOfPeer(origin);
  // An authority may have given the same common name to anyone. Only the kind says that a user of Terrane is meant.
  const bool name_counts = holder == Holder::kClient || !binds_certificates();
  if (name_counts) {
    if (SharedAccount exact = Find(name)) return exact;
    for (const char* database : {kExternalDatabase, kAdminDatabase}) {
      if (SharedAccount named = FindIn(name, database)) return named;
    }
  }
  MutexLock lock(mutex_);
  if (const auto bound = by_subject_.find(subject); bound != by_subject_.end()) return bound->second;
  if (mode_ == LoginMode::kOptional) return AccountOfEveryone();
  if (name_counts) return Unauthenticated("the certificate is for \"", name, "\", and there is no user of this name");
  return Unauthenticated("the certificate is for \"", subject, "\", and there is no user of this name. Its CN alone ",
                         "counts only with OU=terrane-client, because ", kCertificatesSetting, " is bound");
}

absl::StatusOr<SharedAccount> UserDirectory::Identify(frames::Origin* origin) const {
  TERRANE_ASSIGN_OR_RETURN(SharedAccount account, FromAnyAddress(origin));
  TERRANE_RETURN_IF_ERROR(account->CheckAddresses(origin->address, origin->server_address));
  return account;
}

std::string UserDirectory::NewOwnToken() {
  return absl::WebSafeBase64Escape(rpc::SecretRandomBytes(rpc::kScramKeyBytes));
}

absl::StatusOr<SharedAccount> UserDirectory::FromAnyAddress(frames::Origin* origin) const {
  if (origin->token.size() == own_token_.size() && rpc::SameSecret(origin->token, own_token_))
    return AdminNamed("(this proxy)");
  if (!HasUsers() || (!origin->proof && origin->token.empty())) return ByCertificate(*origin);
  absl::StatusOr<SharedAccount> account = ByPassword(origin);
  if (!account.ok() && mode_ == LoginMode::kOptional) return ByCertificate(*origin);
  return account;
}

absl::StatusOr<SharedAccount> UserDirectory::ByPassword(frames::Origin* origin) const {
  if (!origin->proof) {
    TERRANE_ASSIGN_OR_RETURN(origin->proof, CheckToken(origin->token));
  }
  const frames::Origin::Proof& proof = *origin->proof;
  SharedAccount account = Find(proof.user);
  if (account == nullptr) return LoginHasEnded();
  const bool by_sha1 = AllowsSha1() && account->user.sha1_keys().stored_key() == proof.stored_key;
  if (!by_sha1 && account->user.keys().stored_key() != proof.stored_key) return LoginHasEnded();
  if (clock_.Wall() <= proof.until) return account;
  return Unauthenticated("the login expired on ", UtcText(proof.until), ", and the clock of this proxy says ",
                         UtcText(clock_.Wall()), "; log in again");
}

}  // namespace terrane::access
