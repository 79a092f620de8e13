#include "backup/loss_check.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "absl/strings/str_join.h"
#include "backup/backup_archive.h"
#include "backup/chunk_places.h"
#include "backup/loss_duplicates.h"
#include "backup/scratch_archive.h"
#include "common/base/hybrid_clock.h"
#include "common/runtime/process.h"
#include "document/extended_json.h"
#include "document/key_encoding.h"

namespace terrane::tools {
namespace {

// What the living shards have of a commit over several shards.
struct PartsOfCommit {
  bool has_outcome = false;
  bool names_lost_shard = false;
  std::vector<std::string> changes;  // JSON
};

// Longer than an election takes.
bool IsLongSilent(const v1::Shard& shard) {
  constexpr int64_t kLongSilenceMs = 5'000;
  return shard.leader_endpoint().empty() &&
         std::ranges::none_of(shard.statistics().replicas(), [](const v1::ReplicaStatus& replica) {
           return replica.leader() && replica.silent_ms() < kLongSilenceMs;
         });
}

class LossChecker {
 public:
  LossChecker(client::Client* client, const ClosedChunks* closed, const std::filesystem::path* report,
              ScratchArchive* scratch, const client::CallOptions* call, const Tell* tell)
      : client_(*client), closed_(*closed), report_(*report), scratch_(*scratch), call_(*call), tell_(*tell) {}

  absl::Status Run(LossFindings* findings) {
    TERRANE_RETURN_IF_ERROR(client_.Administer(v1::GetCatalogRequest(), &catalog_, call_));
    for (const v1::Collection& collection : catalog_.collections()) names_[collection.id()] = collection.name();
    TERRANE_RETURN_IF_ERROR(Begin());
    v1::LossChange::Advance advance;
    advance.set_from(v1::LostChunk::CHECKING);
    if (since_ms_ != 0) TERRANE_RETURN_IF_ERROR(ReadLaterChanges());
    for (auto& [id, search] : searches_) {
      TERRANE_RETURN_IF_ERROR(tell_(StrCat("comparing ", names_[id], " with the other shards")));
      TERRANE_ASSIGN_OR_RETURN(const std::vector<OutdatedDocument> outdated, search.Find(client_, call_));
      TERRANE_RETURN_IF_ERROR(Annotate(SetAside(closed_.CollectionOf(id), outdated), names_[id]));
      findings->set_aside += std::ssize(outdated);
    }
    TERRANE_ASSIGN_OR_RETURN(findings->half_transactions, ReportHalfCommits());
    findings->has_report = findings->set_aside + findings->half_transactions > 0 || !forgetful_.empty();
    advance.set_set_aside(findings->set_aside);
    advance.set_half_transactions(findings->half_transactions);
    for (const ClosedChunk& one : closed_.chosen()) advance.add_ids(one.lost().id());
    return closed_.Advance(std::move(advance));
  }

 private:
  absl::Status Begin() {
    for (const ClosedChunk& one : closed_.all().closed()) lost_shards_.insert(one.chunk().shard());
    for (auto& [id, chunks] : closed_.In(v1::LostChunk::CHECKING)) {
      const v1::Collection& collection = closed_.CollectionOf(id);
      std::erase_if(chunks, [](const ClosedChunk& one) { return one.lost().complete_ms() == 0; });  // they are empty
      if (collection.entries_of() != 0 || chunks.empty()) continue;
      for (const ClosedChunk& one : chunks) {
        if (since_ms_ == 0 || one.lost().complete_ms() < since_ms_) since_ms_ = one.lost().complete_ms();
      }
      TERRANE_ASSIGN_OR_RETURN(DuplicateSearch search,
                               DuplicateSearch::Of(collection, catalog_, closed_.all(), chunks));
      if (search.is_needed()) searches_.emplace(id, std::move(search));
    }
    return absl::OkStatus();
  }

  absl::Status ReadLaterChanges() {
    v1::SaveChangesRequest request;
    request.set_tells_commits(true);
    request.set_after(EndOfMoment(since_ms_));
    request.set_until(UINT64_MAX);
    for (const auto& [id, search] : searches_) request.add_collections(id);
    TERRANE_ASSIGN_OR_RETURN(const v1::ListShardsResponse shards, client_.ListShards(call_));
    for (const v1::Shard& listed : shards.shards()) {
      const std::string& shard = listed.name();
      if (lost_shards_.contains(shard)) continue;
      if (IsLongSilent(listed)) {
        TERRANE_RETURN_IF_ERROR(CheckIsNotCompared(shard));
        forgetful_.push_back(shard);
        continue;
      }
      TERRANE_RETURN_IF_ERROR(tell_(StrCat("reading the later writes of ", shard)));
      absl::StatusOr<ScratchArchive::Changes> changes = scratch_.Fetch(shard, request);
      if (absl::IsOutOfRange(changes.status())) {
        forgetful_.push_back(shard);
        for (auto& [id, search] : searches_) search.SuspectShard(shard);
        continue;
      }
      TERRANE_RETURN_IF_ERROR(Annotate(changes.status(), "shard " + shard));
      TERRANE_RETURN_IF_ERROR(scratch_.Read(*changes, std::bind_front(&LossChecker::Take, this)));
      scratch_.Remove(&*changes);
    }
    return absl::OkStatus();
  }

  absl::Status CheckIsNotCompared(const std::string& silent) const {
    for (const v1::Chunk& chunk : catalog_.chunks()) {
      if (chunk.shard() != silent || !searches_.contains(chunk.collection_id())) continue;
      return FailedPrecondition(
          "shard ", silent, " does not answer, and the chunks of ", names_.at(chunk.collection_id()),
          " must be compared with its own before they open. Start it, or restore it too. Then repeat this command");
    }
    return absl::OkStatus();
  }

  absl::Status Take(const v1::ShardChangeFile& file) {
    for (const v1::ShardChangeFile::Outcome& outcome : file.outcomes()) {
      PartsOfCommit& commit = commits_[outcome.time()];
      commit.has_outcome = true;
      commit.names_lost_shard |= std::ranges::any_of(
          outcome.other_shards(), [this](const std::string& shard) { return lost_shards_.contains(shard); });
    }
    for (const v1::ShardChangeFile::Change& change : file.changes()) {
      if (const auto search = searches_.find(change.collection_id()); search != searches_.end())
        search->second.Note(change);
      const auto name = names_.find(change.collection_id());
      if (change.commit_time() == 0 || name == names_.end()) continue;
      PartsOfCommit& commit = commits_[change.commit_time()];
      if (commit.has_outcome && !commit.names_lost_shard) continue;
      commit.changes.push_back(StrCat(R"({"collection": )",
                                      document::ToRelaxedJson(document::Value::String(name->second)), R"(, "_id": )",
                                      IdAsJson(change), change.document().empty() ? R"(, "deleted": true})" : "}"));
    }
    return absl::OkStatus();
  }

  static std::string IdAsJson(const v1::ShardChangeFile::Change& change) {
    if (!change.document().empty()) return document::ToCanonicalJson(*document::FindDirect(change.document(), "_id"));
    std::string_view encoded = change.id();
    const absl::StatusOr<document::Value> id = document::DecodeKey(&encoded);
    return id.ok() ? document::ToCanonicalJson(*id) : "null";
  }

  absl::StatusOr<int64_t> ReportHalfCommits() const {
    std::string lines;
    int64_t count = 0;
    for (const auto& [time, commit] : commits_) {
      if (commit.changes.empty() || (commit.has_outcome && !commit.names_lost_shard)) continue;
      StrAppend(&lines, R"({"half_transaction": ")", MomentText(WallOfHybrid(time).count()), R"(", "kept": [)",
                absl::StrJoin(commit.changes, ", "), "]}\n");
      ++count;
    }
    for (const std::string& shard : forgetful_) {
      StrAppend(&lines, R"({"transactions_unknown_on": )", document::ToRelaxedJson(document::Value::String(shard)),
                "}\n");
    }
    TERRANE_RETURN_IF_ERROR(Report(lines));
    return count;
  }

  absl::Status SetAside(const v1::Collection& collection, const std::vector<OutdatedDocument>& outdated) {
    TERRANE_ASSIGN_OR_RETURN(const auto pattern, document::ShardKeyPattern::Parse(collection.shard_key()));
    std::string lines;
    for (const OutdatedDocument& one : outdated) {
      StrAppend(&lines, R"({"set_aside": )", document::ToRelaxedJson(document::Value::String(collection.name())),
                R"(, "index": )", document::ToRelaxedJson(document::Value::String(one.index)), R"(, "document": )",
                document::ToCanonicalJson(one.document), "}\n");
    }
    TERRANE_RETURN_IF_ERROR(Report(lines));
    std::map<std::string, std::pair<v1::Chunk, ScratchArchive::Changes>> of_chunks;  // by first key
    for (const OutdatedDocument& one : outdated) {
      ScratchArchive::Change change;
      change.set_collection_id(collection.id());
      TERRANE_RETURN_IF_ERROR(AddressChange(pattern, one.document, &change));
      auto& [chunk, changes] = of_chunks[one.chunk.range().min()];
      chunk = one.chunk;
      TERRANE_RETURN_IF_ERROR(scratch_.Add(change, &changes));
    }
    for (auto& [key, one] : of_chunks)
      TERRANE_RETURN_IF_ERROR(scratch_.Apply(one.second, {one.first}, /*overwrites=*/true, WriterFor(collection)));
    return absl::OkStatus();
  }

  absl::Status Report(const std::string& lines) const {
    if (lines.empty()) return absl::OkStatus();
    const absl::StatusOr<std::string> before = ReadWholeFile(report_);
    if (!absl::IsNotFound(before.status())) TERRANE_RETURN_IF_ERROR(Annotate(before.status(), "--report"));
    const absl::Status written = WriteFileDurably(std::filesystem::absolute(report_), before.value_or("") + lines);
    return written.ok() ? written : FailedPrecondition("--report: ", MessageOf(written));
  }

  client::Client& client_;
  const ClosedChunks& closed_;
  const std::filesystem::path& report_;
  ScratchArchive& scratch_;
  const client::CallOptions& call_;
  const Tell& tell_;
  v1::Catalog catalog_;
  std::map<uint32_t, std::string> names_;  // of the collections that applications see
  std::set<std::string> lost_shards_;
  std::vector<std::string> forgetful_;  // shards that cannot tell their writes since then
  int64_t since_ms_ = 0;                // all chunks have the writes up to then
  std::map<uint32_t, DuplicateSearch> searches_;
  std::map<uint64_t, PartsOfCommit> commits_;  // by time
};

}  // namespace

absl::StatusOr<LossFindings> CheckAndOpen(client::Client& client, ClosedChunks& closed,
                                          const std::filesystem::path& report, const client::CallOptions& call,
                                          const Tell& tell) {
  const auto is_early = [](const ClosedChunk& one) {
    return one.lost().stage() == v1::LostChunk::INDEXING || !one.lost().prepared();
  };
  const auto comes_to_check = [&](const ClosedChunk& one) {
    return one.lost().stage() != v1::LostChunk::OPENING && is_early(one);
  };
  TERRANE_RETURN_IF_ERROR(closed.Await(comes_to_check, "waiting for leases and indexes", tell));
  if (!closed.In(v1::LostChunk::LOADING).empty())
    return Unavailable("further chunks wait for their documents meanwhile; repeat the command");
  LossFindings findings;
  if (!closed.In(v1::LostChunk::CHECKING).empty()) {
    TERRANE_ASSIGN_OR_RETURN(const auto scratch, ScratchArchive::Create(&client, call));
    // A chunk that moves meanwhile ends an attempt. What it has set aside stays counted.
    TERRANE_RETURN_IF_ERROR(scratch->jobs().Repeat(
        [&](bool*) { return LossChecker(&client, &closed, &report, scratch.get(), &call, &tell).Run(&findings); }));
  }
  const auto opens = [](const ClosedChunk& one) { return one.lost().stage() == v1::LostChunk::OPENING; };
  TERRANE_RETURN_IF_ERROR(closed.Await(opens, "opening", tell));
  return findings;
}

}  // namespace terrane::tools
