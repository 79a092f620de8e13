// terrane certificates create|renew|list: a private authority and the certificates of a cluster, in one folder.
#include <algorithm>
#include <filesystem>

#include "absl/strings/str_split.h"
#include "cluster/access/authority.h"
#include "cluster/access/roles.h"
#include "common/base/clock.h"
#include "common/base/directories.h"
#include "common/base/private_file.h"
#include "common/base/time_text.h"
#include "common/limits/certificate_setting.h"
#include "common/runtime/process.h"
#include "tools/cli_command.h"
#include "tools/json.h"
#include "tools/table.h"

namespace terrane::tools {
namespace {

using frames::Holder;

constexpr std::chrono::days kAuthorityLifetime(3650);
constexpr std::string_view kWithKey = "-with-key.pem";  // MongoDB's drivers want both in one file

struct CertificateOptions {
  std::string folder;
  std::vector<std::string> hosts;
  std::vector<std::string> clients;
  std::string kind = "node";
  uint16_t days = 365;
};

struct WantedCertificate {
  std::string stem;  // of its files
  frames::Certificate subject;
  std::vector<std::string> hosts;
};

absl::StatusOr<std::vector<WantedCertificate>> WantedCertificates(CertificateOptions options) {
  if (options.hosts.empty() && options.clients.empty()) {
    options.hosts = {"localhost"};
    options.clients = {"admin"};
  }
  const auto holder =
      static_cast<Holder>(std::ranges::find(frames::kHolderNames, options.kind) - frames::kHolderNames.begin());
  std::vector<WantedCertificate> wanted;
  for (const std::string& list : options.hosts) {
    std::vector<std::string> names = absl::StrSplit(list, ',');
    const std::string first = names.front();
    // The terrane command on the same machine connects to these.
    for (const char* own : {"localhost", "127.0.0.1", "::1"}) {
      if (std::ranges::count(names, own) == 0) names.emplace_back(own);
    }
    wanted.push_back({StrCat(options.kind, "-", first), {first.substr(0, 64), holder}, std::move(names)});
  }
  for (const std::string& name : options.clients) {
    TERRANE_RETURN_IF_ERROR(Annotate(access::CheckUserName(name), "--client"));
    if (name.size() > kLongestCommonName)
      return InvalidArgument("--client: the name in a certificate has up to ", kLongestCommonName, " bytes");
    if (name.find('/') != std::string::npos)
      return InvalidArgument("--client: the name becomes that of a file, so it has no /");
    wanted.push_back({"client-" + name, {name, Holder::kClient}, {}});
  }
  return wanted;
}

absl::StatusOr<access::KeyedCertificate> ReadAuthority(const std::filesystem::path& folder) {
  const absl::StatusOr<std::string> certificate = ReadWholeFile(folder / "ca.pem");
  const absl::StatusOr<std::string> key = ReadWholeFile(folder / "ca.key");
  if (certificate.ok() && key.ok()) return access::KeyedCertificate{*certificate, *key};
  return NotFound("this needs ca.pem and ca.key of terrane certificates create: ",
                  MessageOf(certificate.ok() ? key.status() : certificate.status()));
}

absl::Status WriteCertificate(const std::filesystem::path& stem, const access::KeyedCertificate& made, bool with_key) {
  using std::filesystem::perms;
  TERRANE_RETURN_IF_ERROR(ReplacePrivateFile(stem.native() + ".key", made.key));
  if (with_key)
    TERRANE_RETURN_IF_ERROR(ReplacePrivateFile(StrCat(stem.native(), kWithKey), made.certificate + made.key));
  TERRANE_RETURN_IF_ERROR(ReplacePrivateFile(stem.native() + ".pem", made.certificate));
  std::error_code ignored;
  std::filesystem::permissions(stem.native() + ".pem", perms::group_read | perms::others_read,
                               std::filesystem::perm_options::add, ignored);
  return absl::OkStatus();
}

// The files of the folder that hold a certificate without its key.
absl::StatusOr<std::vector<std::filesystem::path>> CertificateFiles(const std::filesystem::path& folder) {
  std::vector<std::filesystem::path> files;
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator(folder, error)) {
    if (entry.path().extension() == ".pem" && !entry.path().native().ends_with(kWithKey)) files.push_back(entry.path());
  }
  if (error) return NotFound("cannot read ", folder.native(), ": ", error.message());
  std::ranges::sort(files);
  return files;
}

void PrintCertificates(const Cli& cli, const std::vector<std::filesystem::path>& files) {
  std::vector<std::vector<std::string>> rows;
  std::vector<std::string> objects;
  for (const std::filesystem::path& file : files) {
    const std::optional<rpc::CertificateFacts> facts = rpc::FactsOf(ReadWholeFile(file).value_or(""));
    if (!facts) continue;
    const std::string kind(file.filename() == "ca.pem" ? "authority" : NameOf(facts->subject.holder));
    const bool expired = facts->expires < Clock::System()->Wall();
    rows.push_back(
        {file.native(), kind, facts->subject.name, (expired ? "expired on " : "until ") + UtcText(facts->expires)});
    objects.push_back(JsonObject()
                          .Add("file", file.native())
                          .Add("kind", kind)
                          .Add("name", facts->subject.name)
                          .Add("expires_ms", facts->expires.count())
                          .Finish());
  }
  if (cli.json) return cli.Line(JsonObject().AddRaw("certificates", JsonArray(objects)).Finish());
  for (const std::string& line : Table({{}, {}, {}, {}}, rows)) cli.Line(line);
}

absl::StatusOr<int> CreateCertificates(Cli& cli, const CertificateOptions& options) {
  const std::filesystem::path folder = options.folder;
  TERRANE_ASSIGN_OR_RETURN(const std::vector<WantedCertificate> wanted, WantedCertificates(options));
  std::error_code error;
  const bool begins =
      !std::filesystem::exists(folder / "ca.pem", error) && !std::filesystem::exists(folder / "ca.key", error);
  TERRANE_ASSIGN_OR_RETURN(const access::KeyedCertificate authority,
                           begins ? access::MakeAuthority(kAuthorityLifetime) : ReadAuthority(folder));
  // Nothing is written until all names have proved valid.
  std::vector<access::KeyedCertificate> made;
  for (const WantedCertificate& one : wanted) {
    if (const std::filesystem::path file = folder / (one.stem + ".pem"); std::filesystem::exists(file, error))
      return FailedPrecondition(file.native(), " exists already. To extend its time: terrane certificates renew ",
                                options.folder);
    TERRANE_ASSIGN_OR_RETURN(made.emplace_back(),
                             access::Issue(authority, one.subject, one.hosts, std::chrono::days(options.days)));
  }
  TERRANE_RETURN_IF_ERROR(MakeDirectories(folder));
  std::vector<std::filesystem::path> files;
  if (begins) {
    TERRANE_RETURN_IF_ERROR(WriteCertificate(folder / "ca", authority, /*with_key=*/false));
    files.push_back(folder / "ca.pem");
  }
  for (size_t i = 0; i < wanted.size(); ++i) {
    TERRANE_RETURN_IF_ERROR(
        WriteCertificate(folder / wanted[i].stem, made[i], wanted[i].subject.holder == Holder::kClient));
    files.push_back(folder / (wanted[i].stem + ".pem"));
  }
  PrintCertificates(cli, files);
  if (!cli.json)
    cli.Line(
        "Each has its key in a .key file. Give each machine ca.pem and its own files; keep ca.key off the servers.");
  return kExitOk;
}

absl::StatusOr<int> RenewCertificates(Cli& cli, const CertificateOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(const access::KeyedCertificate authority, ReadAuthority(options.folder));
  TERRANE_ASSIGN_OR_RETURN(const std::vector<std::filesystem::path> files, CertificateFiles(options.folder));
  std::vector<std::filesystem::path> renewed;
  for (const std::filesystem::path& file : files) {
    if (file.filename() == "ca.pem") continue;
    TERRANE_ASSIGN_OR_RETURN(const std::string before, ReadWholeFile(file));
    const absl::StatusOr<std::string> after = access::Renew(authority, before, std::chrono::days(options.days));
    if (absl::IsFailedPrecondition(after.status())) {
      cli.err << file.native() << " stays as it is: " << MessageOf(after.status()) << "\n";
      continue;
    }
    TERRANE_RETURN_IF_ERROR(after.status());
    TERRANE_RETURN_IF_ERROR(ReplacePrivateFile(file, *after));
    const std::string stem = (file.parent_path() / file.stem()).native();
    const absl::StatusOr<std::string> key = ReadWholeFile(stem + ".key");
    if (key.ok() && std::filesystem::exists(StrCat(stem, kWithKey)))
      TERRANE_RETURN_IF_ERROR(ReplacePrivateFile(StrCat(stem, kWithKey), *after + *key));
    renewed.push_back(file);
  }
  PrintCertificates(cli, renewed);
  if (!cli.json)
    cli.Line("Copy the .pem files to their machines. The processes use them within seconds, without a restart.");
  return kExitOk;
}

absl::StatusOr<int> ListCertificates(Cli& cli, const CertificateOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(const std::vector<std::filesystem::path> files, CertificateFiles(options.folder));
  if (files.empty())
    return NotFound(options.folder, " has no certificates. To make some: terrane certificates create ", options.folder);
  PrintCertificates(cli, files);
  return kExitOk;
}

}  // namespace

void AddCertificateCommands(Command& root, Cli& cli) {
  Command& group = root.AddCommand("certificates", "Certificates for TLS: create, renew, list");
  group.Alias("certificate").ListedAs(kAccessListing);
  const auto options = std::make_shared<CertificateOptions>();
  const auto add = [&](const std::string& name, const std::string& help,
                       absl::StatusOr<int> (*run)(Cli&, const CertificateOptions&)) -> Command& {
    Command& command = AddCommand(group, cli, name, help, options, run);
    command.Add("folder", &options->folder, "Directory of the certificates").Required();
    if (name != "list") command.Add("--days", &options->days, 1, "How long they are valid (default 365)");
    return command;
  };
  Command& create = add("create", "Make certificates, and an authority if the folder has none", CreateCertificates);
  create.Example("terrane certificates create certs --host db1 --host db2,10.0.0.2 --client admin");
  create
      .Add("--host", &options->hosts,
           "A machine, with all its names and addresses; may be repeated (default localhost)")
      .Type("NAME,...");
  create
      .Add("--kind", &options->kind, "The process that may use a machine's certificate; node is for all (default node)")
      .OneOf({"node", "proxy", "shard", "metadata"});
  create.Add("--client", &options->clients, "A user that logs in with a certificate; may be repeated").Type("USER");
  add("renew", "Extend the time of all certificates in the folder; their keys stay", RenewCertificates)
      .Example("terrane certificates renew certs");
  add("list", "Show what the certificates in the folder are for, and until when", ListCertificates)
      .Example("terrane certificates list certs");
}

}  // namespace terrane::tools
