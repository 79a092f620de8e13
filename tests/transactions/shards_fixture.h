// A cluster with the counters t.a on s1 and t.b on s2, and ways to stop a commit half-way.
#pragma once

#include <atomic>
#include <fstream>
#include <future>
#include <string>

#include "changes/stream_fixture.h"
#include "client/transaction.h"
#include "net/rpc/transaction_errors.h"

namespace terrane::testing {

class SeveralShardsTest : public ChangeStreamTest {
 protected:
  static constexpr std::chrono::milliseconds kPatient{30'000};

  // Transactions run at p1, everything else at p2.
  void StartWithCounters(MiniClusterOptions options = {}) {
    options.proxies = 2;
    ASSERT_NO_FATAL_FAILURE(StartWith(std::move(options)));
    first_ = client::Client::Connect({.proxies = {cluster_->Endpoint("p1")}, .deadline = kPatient}).value();
    second_ = client::Client::Connect({.proxies = {cluster_->Endpoint("p2")}, .deadline = kPatient}).value();
    for (const auto& [name, shard] : {std::pair("t.a", "s1"), std::pair("t.b", "s2")}) {
      Run({"collection", "create", name, "--unsharded"});
      Run({"insert", name, R"({"_id": 1, "n": 0})"});
      MoveTo(name, shard);
      // Tests pause the metadata service. A proxy that has just started may not have its routes yet.
      ASSERT_EQ(CounterOf(*first_, name), 0);
      ASSERT_EQ(CounterOf(*second_, name), 0);
    }
  }
  void TearDown() override {
    giving_up_ = true;
    if (commit_.valid()) commit_.wait();
  }

  void MoveTo(const std::string& collection, const std::string& shard, const std::string& key = R"({"_id": 1})") {
    if (Chunks(collection).size() == 1 && Chunks(collection)[0].shard() == shard) return;
    Run({"chunk", "move", collection, "--key", key, "--to", shard, "--wait"});
  }
  template <typename Writer>
  static absl::Status Increment(Writer& writer, std::string_view collection) {
    return writer.Update(collection, Bson(R"({"_id": 1})"), Bson(R"({"$inc": {"n": 1}})")).status();
  }
  static absl::Status IncrementBoth(client::Transaction& transaction) {
    TERRANE_RETURN_IF_ERROR(Increment(transaction, "t.a"));
    return Increment(transaction, "t.b");
  }
  template <typename Reader>
  static int64_t CounterOf(Reader& reader, std::string_view collection) {
    const auto found = reader.FindOne(collection, Bson(R"({"_id": 1})"));
    return found.ok() && *found ? document::FindDirect(**found, "n")->AsInt64() : -1;
  }
  // Tries a write that changes nothing.
  bool IsLocked(std::string_view collection) {
    const auto updated = second_->Update(collection, Bson(R"({"_id": 1, "n": -1})"), Bson(R"({"$set": {"n": -1}})"),
                                         {.call = {.deadline = std::chrono::milliseconds(700)}});
    return rpc::ReasonOf(updated.status()) == v1::ErrorDetail::DOCUMENT_LOCKED;
  }

  // Begins transaction_, which increments both counters. t.a is its primary document.
  void BeginIncrements() {
    transaction_ = first_->BeginTransaction({.cancelled = [this] { return giving_up_.load(); }}).value();
    ASSERT_EQ(IncrementBoth(*transaction_), absl::OkStatus());
  }
  void CommitUntilLocked() {
    commit_ = std::async(std::launch::async, [this] { return transaction_->Commit(); });
    ASSERT_TRUE(Await([&] { return IsLocked("t.b"); }));
  }
  void KillFirstProxy() {
    ASSERT_EQ(cluster_->processes().Kill("p1"), absl::OkStatus());
    giving_up_ = true;
    EXPECT_NE(commit_.get(), absl::OkStatus());
    giving_up_ = false;
  }
  // s2 has prepared its part. s1 and p1 are dead, and no commit is stored.
  void StopBeforeTheCommit() {
    ASSERT_NO_FATAL_FAILURE(BeginIncrements());
    ASSERT_EQ(cluster_->processes().Kill("s1-a"), absl::OkStatus());
    ASSERT_NO_FATAL_FAILURE(CommitUntilLocked());
    ASSERT_NO_FATAL_FAILURE(KillFirstProxy());
  }
  // s1 has stored the commit. s2 and p1 are dead, and s2 has not heard the outcome.
  void StopAfterTheCommit() {
    ASSERT_NO_FATAL_FAILURE(BeginIncrements());
    // Without the metadata service, s2 cannot give up, however long this takes.
    for (const char* name : {"m1", "s1-a"}) ASSERT_EQ(cluster_->processes().Pause(name), absl::OkStatus());
    ASSERT_NO_FATAL_FAILURE(CommitUntilLocked());
    ASSERT_EQ(cluster_->processes().Kill("s2-a"), absl::OkStatus());
    for (const char* name : {"m1", "s1-a"}) ASSERT_EQ(cluster_->processes().Resume(name), absl::OkStatus());
    ASSERT_TRUE(Await([&] { return CounterOf(*second_, "t.a") == 1; }));
    ASSERT_NO_FATAL_FAILURE(KillFirstProxy());
  }
  void StartProcess(std::string_view name) { ASSERT_EQ(cluster_->processes().StartProcess(name), absl::OkStatus()); }
  bool LogSays(std::string_view process, std::string_view text) const {
    std::ifstream file(cluster_->directory() / process / "log");
    return std::string(std::istreambuf_iterator<char>(file), {}).find(text) != std::string::npos;
  }

  std::unique_ptr<client::Client> first_;
  std::unique_ptr<client::Client> second_;
  std::atomic<bool> giving_up_ = false;
  std::unique_ptr<client::Transaction> transaction_;
  std::future<absl::Status> commit_;
};

}  // namespace terrane::testing
