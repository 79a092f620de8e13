// A metadata node as a server, and calls to it.
#pragma once

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "fake_shard.h"
#include "metadata/server/server.h"
#include "net/rpc/channel.h"
#include "support/temp_directory.h"
#include "terrane/v1/cluster.stubs.h"
#include "terrane/v1/metadata.stubs.h"

namespace terrane::metadata {

class ServerTest : public ::testing::Test {
 protected:
  ServerTest() { Start(); }
  ~ServerTest() override { server_.reset(); }

  void Start() {
    auto server = MetadataServer::Start({.directory = directory_.path()});
    ASSERT_TRUE(server.ok()) << server.status();
    server_ = *std::move(server);
    channel_ = rpc::MakeChannel(server_->address(), {.own_connection = true});
    metadata_ = v1::Metadata::NewStub(channel_);
    cluster_ = v1::Cluster::NewStub(channel_);
    collections_ = v1::Collections::NewStub(channel_);
  }

  void Register(const std::string& name, const std::string& address) { RegisterReplicas(name, {address}); }

  void RegisterReplicas(const std::string& name, const std::vector<std::string>& addresses) {
    v1::RegisterShardRequest request;
    v1::RegisterShardResponse response;
    request.set_shard(name);
    for (const std::string& address : addresses) {
      auto* replica = request.add_replicas();
      replica->set_replica_id(request.replicas_size());
      replica->set_endpoint(address);
    }
    // A node that has just started leads, and gives the cluster its id, soon.
    absl::Status status;
    for (int i = 0; i < 200; ++i) {
      grpc::ClientContext context;
      status = rpc::FromGrpc(metadata_->RegisterShard(&context, request, &response));
      if (!absl::IsUnavailable(status)) break;
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
    ASSERT_TRUE(status.ok()) << status;
    EXPECT_FALSE(response.cluster().empty());
  }

  absl::StatusOr<v1::CreateCollectionResponse> Create(const std::string& name, const std::string& shard_key = "") {
    v1::CreateCollectionRequest request;
    v1::CreateCollectionResponse response;
    request.set_name(name);
    request.set_shard_key(shard_key);
    absl::Status status;
    for (int i = 0; i < 200; ++i) {
      grpc::ClientContext context;
      status = rpc::FromGrpc(collections_->Create(&context, request, &response));
      if (!absl::IsUnavailable(status)) break;
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
    if (!status.ok()) return status;
    return response;
  }

  absl::StatusOr<v1::Migration> Move(const std::string& collection, const std::string& key, const std::string& target,
                                     const std::string& request_id = "") {
    v1::MoveChunkRequest request;
    v1::MoveChunkResponse response;
    request.set_collection(collection);
    request.set_key(key);
    request.set_target(target);
    request.set_request_id(request_id);
    grpc::ClientContext context;
    auto status = rpc::FromGrpc(cluster_->MoveChunk(&context, request, &response));
    if (!status.ok()) return status;
    return response.migration();
  }

  v1::Migration Show(uint64_t id) {
    v1::ShowMigrationRequest request;
    v1::ShowMigrationResponse response;
    request.set_id(id);
    grpc::ClientContext context;
    EXPECT_TRUE(cluster_->ShowMigration(&context, request, &response).ok());
    return response.migration();
  }

  v1::Migration AwaitEnd(uint64_t id) {
    for (int i = 0; i < 1000; ++i) {
      v1::Migration record = Show(id);
      if (record.stage() == v1::Migration::DONE || record.stage() == v1::Migration::ABORTED) return record;
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
    return Show(id);
  }

  std::vector<v1::CheckEvent> Check() {
    std::vector<v1::CheckEvent> events;
    grpc::ClientContext context;
    auto reader = cluster_->Check(&context, v1::CheckRequest());
    v1::CheckEvent event;
    while (reader->Read(&event)) events.push_back(event);
    EXPECT_TRUE(reader->Finish().ok());
    return events;
  }

  TempDirectory directory_{"metadata-server"};
  FakeShard s1_, s2_;
  std::unique_ptr<MetadataServer> server_;
  std::shared_ptr<grpc::Channel> channel_;
  std::unique_ptr<v1::Metadata::Stub> metadata_;
  std::unique_ptr<v1::Cluster::Stub> cluster_;
  std::unique_ptr<v1::Collections::Stub> collections_;
};

}  // namespace terrane::metadata
