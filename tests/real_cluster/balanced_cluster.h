// A cluster with three metadata nodes and traffic, for the tests of the balancer.
#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <iostream>
#include <string>
#include <vector>

#include "common/base/strings.h"
#include "support/await.h"
#include "support/counter_workload.h"
#include "support/mini_cluster.h"
#include "terrane/v1/placement.pb.h"

namespace terrane::testing {

class BalancedClusterTest : public ::testing::Test {
 protected:
  void Begin(int shards, int replicas = 1) {
    auto cluster = MiniCluster::Start({.shards = shards, .replicas = replicas, .metadata = 3});
    ASSERT_TRUE(cluster.ok()) << cluster.status();
    cluster_ = *std::move(cluster);
    Set("disk.size_mb", "10000");  // the tests do not depend on how full this machine's disk is
    Set("balancer.least_mb", "1");
  }
  void Count(test::CounterOptions options) {
    options.proxy = cluster_->processes().ProxyEndpoints().front();
    options.collection = "test.counters";
    auto workload = test::CounterWorkload::Start(std::move(options));
    ASSERT_TRUE(workload.ok()) << workload.status();
    workload_ = *std::move(workload);
  }
  // No call has failed, no write is lost, and no document has two owners.
  void ExpectNothingLost() {
    if (workload_ != nullptr) {
      const absl::Status verified = workload_->StopAndVerify();
      EXPECT_TRUE(verified.ok()) << verified;
    }
    EXPECT_TRUE(Eventually([&] { return cluster_->client().Status()->active_migrations().empty(); }));
    Run({"check"});
  }

  void Set(const std::string& name, const std::string& value) { Run({"settings", "set", name, value}); }
  // The output of a command that must succeed.
  std::string Run(const std::vector<std::string>& words) {
    const CliResult result = cluster_->Terrane(words);
    EXPECT_EQ(result.exit, 0) << ::testing::PrintToString(words) << result.out << result.err;
    return result.out;
  }
  // The error of a command that must fail.
  std::string Refusal(const std::vector<std::string>& words) {
    const CliResult result = cluster_->Terrane(words);
    EXPECT_NE(result.exit, 0) << ::testing::PrintToString(words) << result.out;
    return result.err;
  }
  // Each look makes all shards measure, so there is a pause between two.
  static bool Eventually(const std::function<bool()>& condition,
                         std::chrono::seconds limit = std::chrono::seconds(60)) {
    return Await(
        [&] {
          const bool met = condition();
          if (!met) std::this_thread::sleep_for(std::chrono::milliseconds(100));
          return met;
        },
        limit);
  }
  v1::PlacementPlan PlanNow() {
    v1::PlacementPlan plan;
    const absl::Status status =
        cluster_->client().Administer(v1::GetPlanRequest(), &plan, {.deadline = std::chrono::seconds(20)});
    EXPECT_TRUE(status.ok()) << status;
    return plan;
  }
  static bool IsAtRest(const v1::PlacementPlan& plan) {
    return plan.steps().empty() && plan.running_moves() == 0 &&
           std::ranges::none_of(plan.warnings(),
                                [](const std::string& text) { return text.starts_with("the balancer waits"); });
  }
  std::vector<v1::Migration> Moves() {
    const auto list = cluster_->client().ListMigrations(/*active_only=*/false, {.deadline = std::chrono::seconds(20)});
    EXPECT_TRUE(list.ok()) << list.status();
    return list.ok() ? std::vector(list->migrations().begin(), list->migrations().end()) : std::vector<v1::Migration>();
  }
  std::vector<v1::Chunk> Chunks(const std::string& collection = "test.counters") {
    std::vector<v1::Chunk> chunks;
    const auto list = cluster_->client().ListChunks(collection);
    EXPECT_TRUE(list.ok()) << list.status();
    for (int i = 0; list.ok() && i < list->chunks_size(); ++i) chunks.push_back(list->chunks(i).chunk());
    return chunks;
  }
  // It starts again when another node leads.
  void KillMetadataLeader() {
    const auto status = cluster_->client().Status();
    ASSERT_TRUE(status.ok()) << status.status();
    const auto leader = std::ranges::find_if(status->metadata(), &v1::MetadataNode::leader);
    const std::string name = StrCat("m", leader->replica_id());
    ASSERT_TRUE(cluster_->processes().Kill(name).ok());
    ASSERT_TRUE(Await([&] { return cluster_->client().Status().ok(); }));
    ASSERT_TRUE(Await([&] { return cluster_->processes().StartProcess(name).ok(); }));
  }
  // Holds the next moves before their switch, and kills the leader when one has got there.
  void KillMetadataLeaderDuring(const std::function<void()>& begin) {
    Set("test.pause_at", "verifying");
    begin();
    ASSERT_TRUE(
        Eventually([&] { return std::ranges::count(Moves(), v1::Migration::VERIFYING, &v1::Migration::stage) > 0; }));
    KillMetadataLeader();
    Run({"settings", "reset", "test.pause_at"});
  }

  std::unique_ptr<MiniCluster> cluster_;
  std::unique_ptr<test::CounterWorkload> workload_;
};

}  // namespace terrane::testing
