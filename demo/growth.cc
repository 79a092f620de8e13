#include "growth.h"

#include <algorithm>
#include <cstdlib>
#include <set>
#include <thread>

#include "absl/cleanup/cleanup.h"
#include "client/index_builds.h"
#include "common/base/random.h"
#include "common/base/units.h"
#include "document/builder.h"
#include "document/value.h"
#include "loader.h"
#include "terrane/v1/placement.pb.h"
#include "tools/local_cluster/local_cluster.h"

namespace terrane::demo {
namespace {

constexpr const char* kUsers = "app.users";
constexpr int64_t kShardsAtTheEnd = 3;

std::string EmailOf(int64_t user) {
  return StrCat("user", user, "@example.test");
}

// 10,000 of them are large enough for the balancer's usual settings.
std::string UserDocument(int64_t user, const std::string& email) {
  constexpr size_t kBytesOfAPicture = 6000;
  document::Builder fields;
  fields.Append("_id", StrCat(Random(static_cast<uint64_t>(user)).Next())).Append("email", email);
  return fields.Append("picture", std::string(kBytesOfAPicture, '.')).Finish();
}

class Growth {
 public:
  Growth(const DemoOptions& options, const std::atomic<bool>& cancelled, Screen* screen, TrafficProblems* problems,
         Report* report)
      : options_(options), cancelled_(cancelled), screen_(*screen), problems_(*problems), report_(*report) {}

  absl::Status Run() {
    TERRANE_RETURN_IF_ERROR(Start());
    TERRANE_RETURN_IF_ERROR(Load());
    TERRANE_RETURN_IF_ERROR(Grow());
    TERRANE_RETURN_IF_ERROR(CountUsers());
    return cluster_->Stop().status();
  }

 private:
  absl::Status Start() {
    local_cluster::LocalClusterOptions cluster;
    cluster.directory = options_.directory / "growing";
    cluster.shards = 1;
    cluster.balancer = true;
    cluster.tied = true;
    cluster.programs = options_.programs;
    TERRANE_ASSIGN_OR_RETURN(cluster_, local_cluster::LocalCluster::Start(std::move(cluster)));
    TERRANE_ASSIGN_OR_RETURN(client_, client::Client::Connect({.proxies = cluster_->ProxyEndpoints(),
                                                               .deadline = std::chrono::seconds(20)}));
    v1::CreateUnshardedRequest create;
    create.set_name(kUsers);
    TERRANE_RETURN_IF_ERROR(client_->CreateUnsharded(create).status());
    v1::CreateIndexRequest index;
    index.set_collection(kUsers);
    index.mutable_index()->set_key(R"({"email": 1})");
    index.mutable_index()->set_unique(true);
    TERRANE_RETURN_IF_ERROR(client_->CreateIndex(index).status());
    return client::AwaitIndexBuilds(*client_, kUsers, {}, nullptr).status();
  }

  absl::Status Load() {
    const auto next = [this](std::string* document) {
      if (users_ == (options_.quick ? 10'000 : 50'000)) return false;
      *document = UserDocument(users_, EmailOf(users_));
      ++users_;
      return true;
    };
    std::atomic<int64_t> loaded{0};
    TERRANE_RETURN_IF_ERROR(
        LoadDocuments({.proxy = cluster_->ProxyEndpoints().front(), .collection = kUsers}, next, &loaded, cancelled_));
    screen_.Say(StrCat("\na new cluster with one shard: ", kUsers, " has ", FormatCount(users_),
                       " users with unique emails, and no shard key"));
    return absl::OkStatus();
  }

  // A sign-up, another with an email that is taken, and many logins. For sign-ups alone, a spread would not pay.
  absl::Status Visit(Random& random) {
    const int64_t known = random.Between(0, users_ - 1);
    TERRANE_ASSIGN_OR_RETURN(const client::InsertResult first,
                             client_->Insert(kUsers, {UserDocument(users_, EmailOf(users_))}));
    if (!first.errors.empty()) return Internal("a sign-up was refused: ", first.errors[0].message());
    ++users_;
    ++report_.sign_ups;
    TERRANE_ASSIGN_OR_RETURN(const client::InsertResult second,
                             client_->Insert(kUsers, {UserDocument(-users_, EmailOf(known))}));
    if (second.errors.empty() || second.errors[0].code() != static_cast<int>(absl::StatusCode::kAlreadyExists))
      problems_.WrongRead(EmailOf(known) + " was not refused as a duplicate");
    constexpr int kLoginsForSignUp = 60;
    for (int i = 0; i < kLoginsForSignUp; ++i) TERRANE_RETURN_IF_ERROR(LogIn(random.Between(0, users_ - 1)));
    return absl::OkStatus();
  }

  absl::Status LogIn(int64_t user) {
    TERRANE_ASSIGN_OR_RETURN(const auto found,
                             client_->FindOne(kUsers, document::Builder().Append("email", EmailOf(user)).Finish()));
    if (found != UserDocument(user, EmailOf(user))) problems_.WrongRead(EmailOf(user) + " cannot log in");
    return absl::OkStatus();
  }

  absl::Status Grow() {
    std::atomic<bool> stop{false};
    std::thread application([&] {
      Random random(options_.seed);
      for (; !stop; std::this_thread::sleep_for(std::chrono::milliseconds(20))) {
        if (const absl::Status status = Visit(random); !status.ok()) return problems_.Error(status.ToString());
      }
    });
    const absl::Cleanup end = [&] {
      stop = true;
      application.join();
    };
    for (int64_t shards = 1; shards < kShardsAtTheEnd; ++shards) TERRANE_RETURN_IF_ERROR(cluster_->AddShard().status());
    screen_.Say("two more shards have started while users sign up and log in; the balancer does the rest");
    const auto deadline = DemoClock::now() + std::chrono::minutes(5);
    for (; !cancelled_; std::this_thread::sleep_for(std::chrono::milliseconds(200))) {
      TERRANE_RETURN_IF_ERROR(TellFirstStep());
      TERRANE_ASSIGN_OR_RETURN(const bool is_even, MeasureShards());
      if (is_even) return absl::OkStatus();
      if (DemoClock::now() > deadline) return Internal(kUsers, " is not even after 5 minutes: ", UsersByShard(report_));
      screen_.Progress(UsersByShard(report_));
    }
    return absl::CancelledError("interrupted");
  }

  absl::Status TellFirstStep() {
    if (has_told_) return absl::OkStatus();
    v1::ListHistoryResponse history;
    TERRANE_RETURN_IF_ERROR(client_->Administer(v1::ListHistoryRequest(), &history));
    has_told_ = !history.entries().empty();
    if (has_told_) screen_.Say(history.entries(0).event().text());
    return absl::OkStatus();
  }

  // Returns whether all are within 20 % of the mean.
  absl::StatusOr<bool> MeasureShards() {
    TERRANE_ASSIGN_OR_RETURN(const v1::ListChunksResponse list, client_->ListChunks(kUsers));
    report_.users.clear();
    int64_t all = 0;
    for (const v1::ChunkInfo& info : list.chunks()) {
      if (!info.has_digest()) return false;
      report_.users[info.chunk().shard()] += info.digest().documents().count();
      all += info.digest().documents().count();
    }
    return std::ranges::all_of(
        report_.users, [all](const auto& shard) { return 5 * std::abs(kShardsAtTheEnd * shard.second - all) <= all; });
  }

  absl::Status CountUsers() {
    const auto cursor = client_->Find(kUsers, {.projection = document::Builder().Append("email", 1).Finish()});
    std::set<std::string> emails;
    while (true) {
      TERRANE_ASSIGN_OR_RETURN(const std::optional<std::string> user, cursor->Next());
      if (!user) break;
      const auto email = document::FindDirect(*user, "email");
      if (email && !emails.emplace(email->AsString()).second) ++report_.duplicated;
    }
    for (int64_t user = 0; user < users_; ++user) report_.lost += emails.contains(EmailOf(user)) ? 0 : 1;
    return absl::OkStatus();
  }

  const DemoOptions& options_;
  const std::atomic<bool>& cancelled_;
  Screen& screen_;
  TrafficProblems& problems_;
  Report& report_;
  std::unique_ptr<local_cluster::LocalCluster> cluster_;
  std::unique_ptr<client::Client> client_;
  int64_t users_ = 0;  // during Grow, only the application's thread uses it
  bool has_told_ = false;
};

}  // namespace

absl::Status RunGrowth(const DemoOptions& options, const std::atomic<bool>& cancelled, Screen* screen,
                       TrafficProblems* problems, Report* report) {
  return Growth(options, cancelled, screen, problems, report).Run();
}

}  // namespace terrane::demo
