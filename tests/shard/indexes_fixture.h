// A shard with a real store and log, whose copies get indexes.
#pragma once

#include <algorithm>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "shard/fake_log.h"
#include "shard/jobs/index_builder.h"
#include "shard/read/copy_schema.h"
#include "shard/shard_fixture.h"

namespace terrane::shard {

class IndexesTest : public ShardFixture {
 protected:
  void TearDown() override {
    builder_.reset();
    ShardFixture::TearDown();
  }

  static terrane::v1::Index Definition(uint32_t id, std::string_view key, bool unique = false) {
    terrane::v1::Index index;
    index.set_id(id);
    index.set_name(StrCat("i", id));
    index.set_key(Json(key));
    index.set_format(document::kIndexFormat);
    index.set_unique(unique);
    return index;
  }
  void RaiseLevel() {
    terrane::v1::ShardEntry raise;
    raise.mutable_raise_level()->set_level(kFeatureLevel);
    Propose(std::move(raise));
  }
  // Gives the copy these indexes and waits until they are built.
  terrane::v1::IndexesStatus Set(std::vector<terrane::v1::Index> indexes, CopyId copy = kCopy) {
    if (!builder_) builder_ = std::make_unique<IndexBuilder>(&host_->core(), small_ranges_);
    RaiseLevel();
    terrane::v1::SetIndexesStep step;
    terrane::v1::SetIndexes& entry = *step.mutable_entry();
    entry.set_collection_id(kCollection.value());
    entry.set_copy_id(copy.value());
    entry.set_schema_revision(++revision_);
    for (terrane::v1::Index& index : indexes) *entry.add_indexes() = std::move(index);
    while (true) {
      const auto status = builder_->Set(step);
      EXPECT_TRUE(status.ok()) << status.status();
      if (!status.ok() || status->settled()) return status.value_or(terrane::v1::IndexesStatus());
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
  }
  // Starts a write, which must propose one entry. Builds a unique index of `mail` before that entry gets into the log, and
  // waits for the answer.
  template <typename Request, typename Response>
  absl::Status WriteWhileAnIndexIsBuilt(void (WritePath::*method)(CallState, const Request*, Response*, DoneCallback),
                                        const Request& request, Response* response) {
    replication::ReplicatedLog* real = host_->proposer().log();
    FakeLog log;
    log.SetLeader(true, true, real->Leader().term);
    host_->proposer().SetLog(&log);
    auto answer = std::make_shared<std::promise<absl::Status>>();
    (host_->writes().*method)({}, &request, response,
                              [answer](absl::Status status) { answer->set_value(std::move(status)); });
    host_->proposer().SetLog(real);
    if (log.proposals() != 1) return Internal("the write has proposed ", log.proposals(), " entries");
    FakeLog::Proposal held = log.Take();
    EXPECT_TRUE(Set({Definition(1, R"({"mail": 1})", /*unique=*/true)}).settled());
    real->Propose(held.term, held.data, held.done);
    return answer->get_future().get();
  }
  void Reopen() {
    builder_.reset();
    Restart();
  }

  // The entries on disk, and those that the documents should have.
  void CheckEntries(CopyId copy = kCopy) {
    const auto view = host_->store().View(copy);
    ASSERT_TRUE(view.ok()) << view.status();
    const auto indexes = host_->applier().IndexesOf(copy);
    ASSERT_NE(indexes, nullptr);
    ASSERT_FALSE(indexes->indexes.empty());
    for (const CopyIndex& index : indexes->indexes) {
      std::vector<std::string> expected;
      for (auto cursor = (*view)->Documents(copy, KeyRange()); cursor->Valid(); cursor->Next()) {
        if (!index.Covers({cursor->shard_key(), cursor->id()})) continue;
        const document::IndexKey::Entries entries = *index.key->EntriesOf(cursor->document());
        for (const std::string& values : entries.values) {
          expected.push_back(StrCat(values, cursor->shard_key(), cursor->id()));
        }
      }
      std::vector<std::string> stored;
      for (auto cursor = (*view)->IndexEntries(copy, index.prefix(), KeyRange()); cursor->Valid(); cursor->Next()) {
        stored.push_back(StrCat(cursor->values(), cursor->shard_key(), cursor->id()));
      }
      std::ranges::sort(expected);
      EXPECT_EQ(stored, expected) << index.Name();
    }
  }

  // Inserts the documents 2, 3 and 4, whose field `mail` has the values y, x and z.
  static terrane::v1::ShardBulkRequest BulkOfThree(bool ordered) {
    terrane::v1::ShardBulkRequest request;
    *request.mutable_route() = RouteTo();
    request.set_session("0123456789abcdef");
    request.set_ordered(ordered);
    for (const char* mail : {"y", "x", "z"}) {
      terrane::v1::ShardBulkRequest::Operation* part = request.add_operations();
      const int64_t id = request.operations_size() + 1;
      part->set_statement(id);
      part->mutable_key()->set_shard_key(KeyOf("a"));
      part->mutable_key()->set_id(IdOf(id));
      part->set_update(Json(StrCat(R"({"_id": )", id, R"(, "k": "a", "mail": ")", mail, R"("})")));
    }
    return request;
  }

  std::vector<std::string> Find(std::string_view filter) {
    terrane::v1::ShardScanRequest request;
    *request.mutable_route() = RouteTo();
    request.set_filter(Json(filter));
    terrane::v1::ShardScanResponse response;
    EXPECT_TRUE(Read(&ReadPath::Scan, request, &response).ok());
    EXPECT_TRUE(response.done());
    return {response.documents().begin(), response.documents().end()};
  }
  absl::Status Update(std::string_view k, int64_t id, std::string_view update, bool upsert = false) {
    terrane::v1::ShardModifyRequest request;
    *request.mutable_route() = RouteTo();
    request.mutable_key()->set_shard_key(KeyOf(k));
    request.mutable_key()->set_id(IdOf(id));
    if (upsert) request.set_filter(Json(StrCat(R"({"k": ")", k, R"(", "_id": )", id, "}")));
    request.set_kind(update.empty() ? terrane::v1::ShardModifyRequest::DELETE
                                    : terrane::v1::ShardModifyRequest::UPDATE);
    if (!update.empty()) request.set_update(Json(update));
    request.set_upsert(upsert);
    terrane::v1::ShardModifyResponse response;
    return Write(&WritePath::Modify, request, &response);
  }

  const IndexStepOptions small_ranges_{
      .range_documents = 3,
      .range_bytes = 1 << 20,
      .sort = {.memory = 1000, .slice_bytes = 200, .slices_of_a_view = 2, .file_bytes = 300}};
  std::unique_ptr<IndexBuilder> builder_;
  uint64_t revision_ = 0;
};

}  // namespace terrane::shard
