#include "tools/cutover/mongodb/terrane_side.h"

#include <algorithm>
#include <thread>

#include "common/base/polling.h"
#include "document/schema_specs.h"
#include "document/shard_key.h"
#include "net/rpc/status.h"
#include "tools/cutover/terrane_gate.h"

namespace terrane::cutover::mongodb {
namespace {

// Of a stream of documents. Its reader writes them to the other side meanwhile.
constexpr std::chrono::hours kLongestTerraneScan(6);
constexpr std::chrono::minutes kLongestEmptyResharding(1);

class TerraneSide final : public Side {
 public:
  TerraneSide(client::Client& client, const Plan& plan, int64_t tool)
      : client_(client), plan_(plan), tool_(tool), writer_(static_cast<uint64_t>(tool)) {}

  const char* name() const override { return "Terrane"; }

  absl::StatusOr<Catalog> ReadCatalog() override {
    TERRANE_ASSIGN_OR_RETURN(const v1::ListCollectionsResponse list, client_.ListCollections());
    Catalog catalog;
    for (const v1::CollectionInfo& info : list.collections()) {
      if (info.collection().state() == v1::Collection::READY && plan_.Covers(info.collection().name()))
        catalog[info.collection().name()] = SchemaOf(info, plan_);
    }
    return catalog;
  }

  absl::StatusOr<int64_t> Estimate(const Schema& schema) override { return schema.documents; }

  absl::StatusOr<v1::PlanArrivalResponse> PlanArrival(const v1::PlanArrivalRequest& request) override {
    v1::PlanArrivalResponse response;
    const absl::Status status = client_.Administer(request, &response);
    // Below feature level 21.
    if (absl::IsUnimplemented(status) || absl::IsFailedPrecondition(status)) return v1::PlanArrivalResponse();
    TERRANE_RETURN_IF_ERROR(status);
    return response;
  }

  absl::Status Probe(const Schema& schema) override {
    const document::Value id = document::Value::MinKey();
    return Checked(schema, client_.FindOne(schema.name, FilterOfIds({&id, 1})).status());
  }

  // Its position is a token, which has no end.
  absl::StatusOr<std::vector<Range>> Split(const Schema&, int64_t) override { return std::vector<Range>(1); }

  absl::StatusOr<bool> Scan(const Schema& schema, Content content, MonotonicTime end, Range* range,
                            const Take& take) override {
    v1::FindRequest request;
    request.set_collection(schema.name);
    request.set_projection(ProjectionOf(content));
    request.set_ordered(schema.is_capped());
    if (range->from.type() == document::Type::kBinary)
      request.set_resume_token(std::string(range->from.view().AsBinary()));
    v1::FindResponse page;
    bool pauses = false;
    const auto take_page = [&]() -> absl::Status {
      TERRANE_RETURN_IF_ERROR(take(DocumentViews(page.documents().begin(), page.documents().end())));
      if (page.resume_token().empty()) return absl::OkStatus();
      range->from = document::Value::Binary(page.resume_token());
      pauses = !schema.is_capped() && Clock::System()->Now() >= end;
      return pauses ? absl::CancelledError("") : absl::OkStatus();
    };
    const absl::Status status = client_.ReadStream(request, &page, take_page, {.deadline = kLongestTerraneScan});
    if (!pauses) TERRANE_RETURN_IF_ERROR(Checked(schema, status));
    return !pauses;
  }

  absl::Status ScanSorted(const Schema& schema, const std::string& filter, const std::string& sort, int64_t limit,
                          const Take& take) override {
    v1::FindRequest request;
    request.set_collection(schema.name);
    request.set_filter(filter);
    request.set_sort(sort);
    request.set_limit(limit);
    v1::FindResponse page;
    const auto take_page = [&] { return take(DocumentViews(page.documents().begin(), page.documents().end())); };
    return Checked(schema, client_.ReadStream(request, &page, take_page, {.deadline = kLongestTerraneScan}));
  }

  absl::StatusOr<std::optional<Documents>> Read(const Schema& schema, Content content,
                                                std::span<const document::Value> ids) override {
    const auto cursor = client_.Find(schema.name, {.filter = FilterOfIds(ids), .projection = ProjectionOf(content)});
    Documents documents;
    for (size_t bytes = 0; bytes <= kMostReadBytes || ids.size() == 1; bytes += documents.back().size()) {
      absl::StatusOr<std::optional<std::string>> next = cursor->Next();
      TERRANE_RETURN_IF_ERROR(Checked(schema, next.status()));
      if (!*next) return documents;
      documents.push_back(**std::move(next));
    }
    return std::nullopt;
  }

  absl::Status Write(const Schema& schema, std::vector<DocumentWrite>* writes) override {
    std::vector<DocumentWrite> deletes, others;
    for (DocumentWrite& write : *writes)
      (write.kind == DocumentWrite::Kind::kDelete ? deletes : others).push_back(std::move(write));
    const WriteManner manner{.writer = writer_,
                             .unchecked = true,
                             .in_order = schema.is_capped(),
                             .exact_keys = schema.collates_shard_key()};
    TERRANE_RETURN_IF_ERROR(Checked(schema, WriteDocuments(client_, schema.name, manner, &deletes)));
    TERRANE_RETURN_IF_ERROR(Checked(schema, WriteDocuments(client_, schema.name, manner, &others)));
    *writes = std::move(others);
    writes->insert(writes->end(), std::move_iterator(deletes.begin()), std::move_iterator(deletes.end()));
    return absl::OkStatus();
  }

  absl::Status Create(const Schema& like) override {
    if (like.copied_shard_key.empty())
      return Checked(like, CreateUnsharded(like.name, like.options, writer_, like.layout));
    if (like.options.has_collation()) return Checked(like, CreateShardedWithCollation(like));
    v1::CreateCollectionRequest request;
    request.set_name(like.name);
    request.set_shard_key(like.copied_shard_key);
    request.set_writer(writer_);
    return Checked(like, client_.CreateCollection(std::move(request)).status());
  }

  absl::Status Adopt(const Schema& schema) override {
    if (!schema.gate.closed() || schema.gate.number() != writer_)
      TERRANE_RETURN_IF_ERROR(SetTerraneGates(client_, {schema.name}, GateOf(tool_, /*closed=*/true)));
    if (schema.shard_key.empty() || schema.has_id_index) return absl::OkStatus();
    // Changes name their documents by `_id`. A driver's shardCollection creates the same index.
    TERRANE_ASSIGN_OR_RETURN(const auto pattern, document::ShardKeyPattern::Parse(schema.shard_key));
    if (!pattern.hashed() && pattern.paths().front() == "_id") return absl::OkStatus();
    return BuildIndexes(schema, {document::IdIndex(schema.options.collation())});
  }

  absl::Status Drop(const Schema& schema) override {
    return Checked(schema, client_.DropCollection(schema.name, {.writer = writer_}));
  }

  absl::Status Rename(const Schema& schema, const std::string& to) override {
    return Checked(schema, RenameTo(schema.name, to));
  }

  absl::Status Configure(const Schema& schema, const v1::CollectionOptions& changed) override {
    v1::ConfigureCollectionRequest request;
    *request.mutable_options() = changed;
    return Change(schema, std::move(request));
  }

  absl::Status BuildIndexes(const Schema& schema, const std::vector<v1::Index>& indexes) override {
    absl::Status first_error;
    for (const v1::Index& index : indexes) {
      v1::CreateIndexRequest request;
      request.set_collection(schema.name);
      *request.mutable_index() = index;
      request.mutable_index()->clear_state();
      if (schema.options.has_collation() && index.collation().empty())
        request.mutable_index()->set_collation(R"({"locale": "simple"})");
      const absl::Status status = Checked(schema, client_.CreateIndex(std::move(request)).status());
      first_error.Update(Annotate(status, "index " + index.name()));
    }
    return first_error;
  }

  absl::Status ChangeIndex(const Schema& schema, const v1::IndexChange& change) override {
    v1::ConfigureCollectionRequest request;
    *request.mutable_index() = change;
    return Change(schema, std::move(request));
  }

  absl::Status DropIndex(const Schema& schema, const std::string& name) override {
    v1::DropIndexRequest request;
    request.set_collection(schema.name);
    request.set_name(name);
    return Checked(schema, client_.DropIndex(std::move(request)));
  }

 private:
  static std::string ProjectionOf(Content content) {
    return content == Content::kIds ? document::Builder().Append("_id", 1).Finish() : "";
  }

  // The next session reads the catalog and the gates again.
  static absl::Status Checked(const Schema& schema, const absl::Status& status) {
    if (!absl::IsNotFound(status) && rpc::ReasonOf(status) != v1::ErrorDetail::WRITES_CLOSED) return status;
    return Aborted(schema.name, " has changed in Terrane: ", MessageOf(status));
  }

  absl::Status Change(const Schema& schema, v1::ConfigureCollectionRequest request) {
    request.set_name(schema.name);
    request.set_writer(writer_);
    v1::ConfigureCollectionResponse response;
    return Checked(schema, client_.Administer(request, &response));
  }

  absl::Status RenameTo(const std::string& name, const std::string& to) {
    v1::RenameCollectionRequest request;
    request.set_name(name);
    request.set_to(to);
    request.set_writer(writer_);
    return client_.RenameCollection(std::move(request)).status();
  }

  // With the options that cannot come later.
  absl::Status CreateUnsharded(const std::string& name, const v1::CollectionOptions& options, uint64_t writer,
                               const std::optional<v1::Layout>& layout = std::nullopt) {
    v1::ConfigureCollectionRequest request;
    if (layout) *request.mutable_layout() = *layout;
    request.set_name(name);
    request.set_create(true);
    request.set_writer(writer);
    v1::CollectionOptions& first = *request.mutable_options() = options;
    first.clear_validator();
    first.clear_validation_level();
    first.clear_validation_action();
    first.clear_pre_images();
    if (first.capped_documents() == 0) first.clear_capped_documents();
    v1::ConfigureCollectionResponse response;
    return client_.Administer(request, &response);
  }

  absl::Status ReshardEmpty(const std::string& name, const std::string& shard_key) {
    v1::ReshardRequest request;
    request.set_name(name);
    request.set_shard_key(shard_key);
    request.set_keep_old_ms(1);
    v1::ReshardingStatus shown;
    TERRANE_RETURN_IF_ERROR(client_.Administer(request, &shown));
    v1::ShowReshardingRequest show;
    show.set_name(name);
    const MonotonicTime start = Clock::System()->Now();
    while (shown.has_resharding() && shown.resharding().stage() != v1::Resharding::DONE) {
      if (shown.resharding().stage() == v1::Resharding::CANCELLED)
        return FailedPrecondition(shown.resharding().reason());
      if (Clock::System()->Now() - start > kLongestEmptyResharding)
        return Unavailable(name, " is not sharded yet: ", shown.waiting());
      std::this_thread::sleep_for(PauseBetweenLooks(Clock::System()->Now() - start));
      TERRANE_RETURN_IF_ERROR(client_.Administer(show, &shown));
    }
    return absl::OkStatus();
  }

  // A collection gets its collation before its shard key, and a closed one gets no shard key. So it is made aside.
  absl::Status CreateShardedWithCollation(const Schema& like) {
    const std::string aside = StrCat(kOwnDatabase, ".new_", tool_, "_", static_cast<uint64_t>(like.id));
    if (const absl::Status dropped = client_.DropCollection(aside); !absl::IsNotFound(dropped))
      TERRANE_RETURN_IF_ERROR(dropped);
    TERRANE_RETURN_IF_ERROR(CreateUnsharded(aside, like.options, /*writer=*/0));
    TERRANE_RETURN_IF_ERROR(ReshardEmpty(aside, like.copied_shard_key));
    v1::WriteGate gate = GateOf(tool_, /*closed=*/true);
    gate.set_covers_database(false);
    TERRANE_RETURN_IF_ERROR(SetTerraneGates(client_, {aside}, gate));
    TERRANE_RETURN_IF_ERROR(RenameTo(aside, like.name));
    return SetTerraneGates(client_, {like.name}, GateOf(tool_, /*closed=*/true));
  }

  client::Client& client_;
  const Plan& plan_;
  const int64_t tool_;
  const uint64_t writer_;
};

}  // namespace

std::unique_ptr<Side> MakeTerraneSide(client::Client& client, const Plan& plan, int64_t tool) {
  return std::make_unique<TerraneSide>(client, plan, tool);
}

v1::WriteGate GateOf(int64_t tool, bool closed) {
  v1::WriteGate gate;
  gate.set_number(static_cast<uint64_t>(tool));
  gate.set_closed(closed);
  gate.set_covers_database(closed);
  return gate;
}

}  // namespace terrane::cutover::mongodb
