// A cluster, and readers of its change streams.
#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "document/builder.h"
#include "document/extended_json.h"
#include "real_cluster/balanced_cluster.h"
#include "terrane/v1/changes.pb.h"

namespace terrane::testing {

class ChangeStreamTest : public BalancedClusterTest {
 protected:
  void StartWith(MiniClusterOptions options) {
    auto cluster = MiniCluster::Start(std::move(options));
    ASSERT_TRUE(cluster.ok()) << cluster.status();
    cluster_ = *std::move(cluster);
  }

  static std::string Bson(std::string_view json) {
    return document::DocumentFromJson(json, document::JsonMode::kQuery).value();
  }

  absl::StatusOr<v1::ReadChangesResponse> Read(const v1::ReadChangesRequest& request) {
    v1::ReadChangesResponse page;
    absl::Status status = cluster_->client().Administer(request, &page, {.deadline = std::chrono::seconds(60)});
    if (!status.ok()) return status;
    return page;
  }

  // The request that reads what happens from now on.
  v1::ReadChangesRequest Open(const std::string& scope) {
    v1::ReadChangesRequest request;
    request.set_scope(scope);
    const auto page = Read(request);
    EXPECT_TRUE(page.ok()) << page.status();
    if (page.ok()) request.set_resume_token(page->resume_token());
    return request;
  }

  // All events up to now, as JSON without the fields that differ from run to run. Moves the request after them.
  std::vector<std::string> Events(v1::ReadChangesRequest* request) {
    const uint64_t now = Read({}).value().complete_time();
    std::vector<std::string> events;
    while (true) {
      const auto page = Read(*request);
      if (!page.ok()) return {page.status().ToString()};
      for (const v1::ChangeEvent& event : page->events()) {
        document::Builder stable;
        for (const document::Field& field : document::Fields(event.document())) {
          if (field.name != "_id" && field.name != "clusterTime" && field.name != "wallTime")
            stable.AppendElement(field.element);
        }
        events.push_back(document::ToRelaxedJson(stable.Finish()));
      }
      request->clear_start_time();
      request->set_resume_token(page->resume_token());
      if (page->ended() || page->complete_time() >= now) return events;
    }
  }

  // "insert a.b", "invalidate"
  std::vector<std::string> Kinds(v1::ReadChangesRequest* request) {
    std::vector<std::string> kinds;
    for (const std::string& json : Events(request)) {
      const std::string event = document::DocumentFromJson(json).value_or("");
      std::string& kind = kinds.emplace_back(event.empty() ? json : "");
      for (const auto& [path, before] :
           {std::pair("operationType", ""), std::pair("ns.db", " "), std::pair("ns.coll", ".")}) {
        if (const auto value = document::FindField(event, path)) StrAppend(&kind, before, value->AsString());
      }
    }
    return kinds;
  }
};

}  // namespace terrane::testing
