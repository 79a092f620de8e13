#include "metadata/catalog/options_frontend.h"

#include "cluster/access/mongo_roles.h"
#include "common/base/error_kind.h"
#include "common/base/random.h"
#include "common/limits/collection_name.h"
#include "common/limits/feature_level.h"
#include "document/builder.h"
#include "document/collection_kind.h"
#include "document/extended_json.h"
#include "document/pipeline/pipeline.h"
#include "document/validate.h"
#include "document/validator.h"
#include "metadata/catalog/collection_backend.h"
#include "metadata/catalog/collection_changes.h"
#include "metadata/catalog/collection_frontend.h"
#include "metadata/catalog/collection_list.h"
#include "metadata/catalog/duplicate_search.h"
#include "metadata/catalog/index_backend.h"
#include "metadata/catalog/index_frontend.h"
#include "metadata/catalog/kind_options.h"
#include "metadata/node.h"
#include "metadata/state/global_indexes.h"
#include "net/rpc/status.h"

namespace terrane::metadata {

namespace {

constexpr size_t kMostOptionBytes = size_t{256} << 10;  // every copy and proxy has them
constexpr int64_t kMostCappedBytes = int64_t{1} << 50;
constexpr std::chrono::seconds kOptionsPatience(2);  // the client repeats the call

absl::Status OptionConflict(std::string_view why) {
  return Invalid(ErrorKind::kConflictingOptions, why);
}

absl::Status CompleteView(const v1::Collection& present, v1::CollectionOptions* options) {
  if (!options->has_view_on()) options->set_view_on(present.options().view_on());
  if (!options->has_pipeline()) options->set_pipeline(present.options().pipeline());
  TERRANE_RETURN_IF_ERROR(
      Annotate(CheckCollectionName(StrCat(DatabaseOf(present.name()), ".", options->view_on())), "view_on"));
  std::string& stages = *options->mutable_pipeline();
  if (stages.empty()) stages = document::Builder().Finish();
  if (stages.starts_with('[') && !stages.ends_with('\0')) {
    const absl::StatusOr<document::Value> array = document::ValueFromJson(stages, document::JsonMode::kQuery);
    if (!array.ok()) return Annotate(array.status(), "pipeline");
    stages = array->view().AsDocument();
  }
  TERRANE_RETURN_IF_ERROR(Annotate(document::ValidateStrictStructure(stages), "pipeline"));
  const std::string bound = access::WithUserRoles(stages);
  TERRANE_ASSIGN_OR_RETURN(const query::Pipeline pipeline, query::Pipeline::Parse(bound, /*now_ms=*/1));
  if (pipeline.output() != nullptr || query::Pipeline::NamesCollation(stages))
    return Invalid(ErrorKind::kNotForViews, "the pipeline of a view cannot have $out, $merge or $collation");
  TERRANE_ASSIGN_OR_RETURN(
      const document::Collation collation,
      document::Collation::FromBson(options->has_collation() ? options->collation() : present.options().collation()));
  TERRANE_RETURN_IF_ERROR(pipeline.CheckCollation(collation));
  options->add_reads(options->view_on());
  for (std::string& name : pipeline.OtherCollections()) options->add_reads(std::move(name));
  return absl::OkStatus();
}

// `kind` has the options that decide whether it is a view or capped.
absl::Status CheckOptionsFit(const v1::CollectionOptions& kind, const v1::CollectionOptions& wanted) {
  const bool validates = wanted.has_validator() || wanted.has_validation_level() || wanted.has_validation_action();
  const bool caps = wanted.has_capped_bytes() || wanted.has_capped_documents();
  if (kind.has_view_on() && (validates || caps || wanted.has_pre_images()))
    return OptionConflict("a view has no validator, cap or pre-images");
  if (!kind.has_view_on() && (wanted.has_view_on() || wanted.has_pipeline()))
    return OptionConflict("only a view has a pipeline, and it gets its source when it is created");
  if (!kind.has_capped_bytes() && caps)
    return OptionConflict("the collection is not capped; that needs a size in bytes when it is created");
  if (wanted.has_capped_bytes() && (wanted.capped_bytes() < 1 || wanted.capped_bytes() > kMostCappedBytes))
    return InvalidArgument("the size of a capped collection must be from 1 byte to 1 PiB");
  if (wanted.capped_documents() < 0 || wanted.capped_documents() > INT32_MAX)
    return InvalidArgument("the most documents of a capped collection must be from 0 to ", INT32_MAX);
  if (!v1::CollectionOptions::Level_IsValid(wanted.validation_level()) ||
      !v1::CollectionOptions::Action_IsValid(wanted.validation_action()))
    return InvalidArgument("validation_level or validation_action is unknown");
  return wanted.ByteSizeLong() <= kMostOptionBytes
             ? absl::OkStatus()
             : InvalidArgument("the options have more than ", kMostOptionBytes >> 10, " KiB");
}

absl::Status CompleteOptions(const v1::Collection& present, bool creates, v1::CollectionOptions* options) {
  const v1::CollectionOptions& old = present.options();
  options->DiscardUnknownFields();
  options->clear_reads();
  options->clear_spread_arrays();
  TERRANE_RETURN_IF_ERROR(CheckOptionsFit(creates ? *options : old, *options));
  TERRANE_RETURN_IF_ERROR(CompleteKind(old, options));
  if (options->has_collation()) {
    TERRANE_ASSIGN_OR_RETURN(const std::string spec, ReadObject(options->collation(), "collation"));
    TERRANE_ASSIGN_OR_RETURN(const document::Collation collation, document::Collation::FromBson(spec));
    collation.is_simple() ? options->clear_collation() : options->set_collation(collation.ToBson());
    if (options->collation() != old.collation() && (old.has_collation() || old.has_capped_bytes()))
      return OptionConflict("the collation of this collection cannot change");
  }
  if (!options->validator().empty()) {
    TERRANE_ASSIGN_OR_RETURN(*options->mutable_validator(), ReadObject(options->validator(), "validator"));
    // Only a filter has the limits of requests.
    TERRANE_RETURN_IF_ERROR(
        Annotate(document::Filter::Parse(options->validator(), /*now_ms=*/1).status(), "validator"));
    TERRANE_RETURN_IF_ERROR(document::Validator::Parse(options->validator(), {}).status());
    if (options->validator() == document::Builder().Finish()) options->set_validator("");
  }
  return options->has_view_on() || options->has_pipeline() ? CompleteView(present, options) : absl::OkStatus();
}

absl::Status CheckUniqueChange(v1::Index index, const v1::IndexChange& change) {
  if (index.state() != v1::Index::READY) return FailedPrecondition("the index ", index.name(), " is not ready");
  if (index.unique() || (!change.unique() && !change.prepare_unique())) return absl::OkStatus();
  if (change.unique() && !index.prepare_unique())
    return OptionConflict("an index can become unique only after prepareUnique, which refuses new duplicates");
  index.set_prepare_unique(true);

  return CompleteIndex(std::move(index)).status();
}

absl::Status CheckIndexChange(const v1::Collection& present, const v1::IndexChange& change) {
  const bool is_about_unique = change.has_prepare_unique() || change.has_unique();
  if (!change.has_hidden() && !change.has_expire_after_seconds() && !is_about_unique)
    return OptionConflict("a change of an index needs hidden or an expiry, or a change of unique");
  if (change.name() == "_id_" || document::IsTimeIndex(present.options(), change.name()))
    return InvalidArgument("the index ", change.name(), " cannot be hidden, expire documents or change otherwise");
  if (change.has_unique() && !change.unique() && change.prepare_unique())
    return OptionConflict("an index cannot stop being unique and be prepared for it in one change");
  const auto found = std::ranges::find(present.indexes(), change.name(), &v1::Index::name);
  if (found == present.indexes().end()) return absl::OkStatus();
  if (is_about_unique) TERRANE_RETURN_IF_ERROR(CheckUniqueChange(*found, change));
  if (!change.has_expire_after_seconds()) return absl::OkStatus();
  v1::Index changed = *found;
  changed.set_expire_after_seconds(change.expire_after_seconds());
  return WithKind(CompleteIndex(std::move(changed)).status(), ErrorKind::kConflictingOptions);
}

absl::StatusOr<v1::Collection> PresentCollection(Node& node, const std::string& name, MonotonicTime deadline) {
  TERRANE_RETURN_IF_ERROR(node.Barrier(deadline));
  v1::Collection present = node.Read([&](const State& state) {
    const State::CollectionEntry* const entry = state.FindCollection(name);
    return entry == nullptr ? v1::Collection() : entry->record;
  });
  if (present.id() == 0) return NoSuchCollection(node, name);
  return present;
}

// Answers like a dry run.
absl::StatusOr<v1::ConfigureCollectionResponse> SearchBeforeUnique(Node& node,
                                                                   const v1::ConfigureCollectionRequest& request,
                                                                   MonotonicTime deadline) {
  constexpr std::chrono::seconds kLongestDryRun(1);
  if (request.create() || !request.index().unique())
    return OptionConflict("a dry run is for a change that makes an index unique");
  v1::ConfigureCollectionResponse response;
  TERRANE_ASSIGN_OR_RETURN(*response.mutable_collection(), PresentCollection(node, request.name(), deadline));
  const v1::Collection& present = response.collection();
  TERRANE_RETURN_IF_ERROR(CheckIndexChange(present, request.index()));
  const auto index = std::ranges::find(present.indexes(), request.index().name(), &v1::Index::name);
  if (index == present.indexes().end())
    return rpc::WithReason(NotFound(request.name(), " has no index ", request.index().name()),
                           v1::ErrorDetail::NO_SUCH_INDEX);
  if (index->unique()) return response;
  const MonotonicTime until =
      request.dry_run() ? std::min<MonotonicTime>(deadline, node.clock()->Now() + kLongestDryRun) : deadline;
  const std::string id = request.request_id().empty() ? NewUniqueBytes() : request.request_id();
  const std::optional<std::vector<std::string>> duplicates =
      index->has_global() ? SearchGlobalDuplicates(node, present, *index, id, until)
                          : SearchDuplicates(node, present, index->id(), id, until);
  response.set_searching(!duplicates);
  if (duplicates) response.mutable_duplicates()->Add(duplicates->begin(), duplicates->end());
  return response;
}

absl::Status RefuseDuplicates(const v1::ConfigureCollectionResponse& search) {
  if (search.searching())
    return Unavailable("the search for duplicates goes on; repeat the call with the same request_id");
  if (search.duplicates().empty()) return absl::OkStatus();
  return FailedPrecondition(
      "the index cannot become unique, because documents have the same value, such as those with "
      "the _ids ",
      document::ToRelaxedJson(document::Value::Array(search.duplicates(0))));
}

absl::Status RefuseKindWithDocuments(Node& node, const v1::Collection& present, MonotonicTime deadline) {
  v1::ListCollectionsRequest request;
  request.set_database(std::string(DatabaseOf(present.name())));
  request.set_search(present.name());
  TERRANE_ASSIGN_OR_RETURN(const v1::ListCollectionsResponse list, ListCollections(node, request, deadline));
  for (const v1::CollectionInfo& info : list.collections()) {
    if (info.collection().id() != present.id()) continue;
    if (info.documents() > 0) return OptionConflict("only an empty collection can become a time series or clustered");
    if (info.unknown_chunks() > 0) return Unavailable("a shard of ", present.name(), " does not answer");
  }
  return absl::OkStatus();
}

template <typename Command>
absl::Status SetOptionsOfCommand(const v1::Collection& present, const v1::ConfigureCollectionRequest& request,
                                 document::Libraries libraries, Command* command) {
  v1::CollectionOptions options = request.options();
  TERRANE_RETURN_IF_ERROR(CompleteOptions(present, request.create(), &options));
  if (options.ByteSizeLong() > 0) *command->mutable_options() = options;
  TERRANE_ASSIGN_OR_RETURN(const std::vector<v1::Index> of_time,
                           TimeIndexesFor(present.options(), options, request.meta_index(), libraries));
  command->mutable_time_indexes()->Add(of_time.begin(), of_time.end());
  const bool is_view = options.has_view_on() || present.options().has_view_on();
  if (is_view || (!options.has_collation() && !(request.create() && options.has_capped_bytes())))
    return absl::OkStatus();
  v1::Index index;
  index.set_name("_id_");
  index.set_key(UnshardedKey());
  index.set_unique(true);
  index.set_collation(options.collation());
  TERRANE_ASSIGN_OR_RETURN(*command->mutable_id_index(), CompleteIndex(std::move(index), libraries));
  return absl::OkStatus();
}

absl::StatusOr<v1::Collection> CreateWithOptions(Node& node, CollectionBackend& backend,
                                                 const v1::ConfigureCollectionRequest& request,
                                                 MonotonicTime deadline) {
  if (request.has_index()) return InvalidArgument("index: a new collection has none to change");
  v1::Collection none;
  none.set_name(request.name());
  v1::MetadataCommand::CreateUnsharded command;
  TERRANE_RETURN_IF_ERROR(SetOptionsOfCommand(none, request, LibrariesOfCluster(node), &command));
  v1::CreateUnshardedRequest create;
  create.set_name(request.name());
  create.set_request_id(request.request_id());
  create.set_writer(request.writer());
  create.set_step(request.step());
  if (request.has_layout()) *create.mutable_layout() = request.layout();
  create.set_unlisted_until_ms(request.unlisted_until_ms());
  TERRANE_ASSIGN_OR_RETURN(const v1::CreateCollectionResponse created,
                           CreateUnsharded(node, backend, create, deadline, std::move(command)));
  // A pipeline looks for views in the routes that its proxy has.
  if (request.options().has_view_on())
    node.proxies().AwaitConfirmations(created.collection().epoch() + 1, kOptionsPatience);
  return created.collection();
}

// A global index refuses new duplicates only when it has its entries.
absl::Status AwaitEntries(Node& node, const v1::ConfigureCollectionRequest& request, MonotonicTime deadline) {
  const auto has_them = [&request](const State& state) {
    const State::CollectionEntry* const entry = state.FindCollection(request.name());
    const auto waits = [&request](const v1::Index& index) {
      return index.name() == request.index().name() && LacksEntries(index);
    };
    return entry == nullptr || std::ranges::none_of(entry->record.indexes(), waits);
  };
  if (node.machine().WaitUntil(std::min<MonotonicTime>(deadline, node.clock()->Now() + kOptionsPatience), has_them))
    return absl::OkStatus();
  return Unavailable("index ", request.index().name(),
                     " is still becoming global; repeat the command to wait for that");
}

absl::StatusOr<v1::Collection> ChangeOptions(Node& node, const IndexBackend& backend,
                                             const v1::ConfigureCollectionRequest& request, uint64_t searched_revision,
                                             MonotonicTime deadline) {
  std::unique_lock one_at_a_time(node.sharding_mutex());
  TERRANE_ASSIGN_OR_RETURN(v1::Collection present, PresentCollection(node, request.name(), deadline));
  v1::MetadataCommand command;
  command.set_request_id(request.request_id().empty() ? NewUniqueBytes() : request.request_id());
  auto& configure = *command.mutable_configure_collection();
  configure.set_name(request.name());
  configure.set_writer(request.writer());
  configure.set_searched_revision(searched_revision);
  configure.set_always_announced(request.always_announced() && node.CheckLevel(kVersion02Level).ok());

  TERRANE_RETURN_IF_ERROR(SetOptionsOfCommand(present, request, LibrariesOfCluster(node), &configure));

  if (configure.has_id_index() && present.options().collation().empty()) {
    TERRANE_ASSIGN_OR_RETURN(const v1::ChunkDigest digest, DigestOfUnsharded(node, request.name(), deadline));
    if (digest.documents().count() > 0)
      return OptionConflict("the collection has documents, whose _id could become equal with a collation");
  }
  if (document::HasKind(configure.options()) && !document::HasKind(present.options()))
    TERRANE_RETURN_IF_ERROR(RefuseKindWithDocuments(node, present, deadline));
  if (request.has_index())
    TERRANE_RETURN_IF_ERROR(CheckIndexChange(present, *configure.mutable_index() = request.index()));
  const bool is_empty = !configure.has_options() && !configure.has_index() && request.writer() == 0;
  if (is_empty && !configure.always_announced()) return present;
  TERRANE_ASSIGN_OR_RETURN(const v1::CommandResult result, node.Commit(std::move(command), deadline));
  one_at_a_time.unlock();
  if (is_empty) return result.collection();
  if (request.index().prepare_unique()) TERRANE_RETURN_IF_ERROR(AwaitEntries(node, request, deadline));
  const uint64_t revision = result.collection().schema_revision();
  if (revision == result.revision() && revision != present.schema_revision())
    node.proxies().AwaitConfirmations(revision, kOptionsPatience);
  if (backend.AwaitShards(CollectionId(present.id()), revision,
                          std::min<MonotonicTime>(deadline, node.clock()->Now() + kOptionsPatience)))
    return result.collection();
  return Unavailable("not all shards of ", request.name(), " have the new options yet");
}

// All shards must refuse the searches that leave arrays out, before any shard stores one.
absl::StatusOr<v1::Collection> AllowArrays(Node& node, const IndexBackend& backend, const std::string& name,
                                           MonotonicTime deadline) {
  TERRANE_RETURN_IF_ERROR(node.CheckLevel(kVersion03Level));
  TERRANE_ASSIGN_OR_RETURN(v1::Collection present, PresentCollection(node, name, deadline));
  for (const auto stage : {v1::CollectionOptions::ARRAYS_ANNOUNCED, v1::CollectionOptions::ARRAYS_ALLOWED}) {
    if (present.options().spread_arrays() < stage) {
      v1::MetadataCommand command;
      command.set_request_id(NewUniqueBytes());
      command.mutable_configure_collection()->set_name(name);
      command.mutable_configure_collection()->set_spread_arrays(stage);
      TERRANE_ASSIGN_OR_RETURN(const v1::CommandResult result, node.Commit(std::move(command), deadline));
      present = result.collection();
    }
    if (!backend.AwaitShards(CollectionId(present.id()), present.schema_revision(),
                             std::min<MonotonicTime>(deadline, node.clock()->Now() + kOptionsPatience)))
      return Unavailable("not all shards of ", name, " have the new options yet");
  }
  return present;
}

absl::StatusOr<v1::Collection> EndUnlistedTime(Node& node, const std::string& name, MonotonicTime deadline) {
  v1::MetadataCommand command;
  command.set_request_id(NewUniqueBytes());
  command.mutable_configure_collection()->set_name(name);
  command.mutable_configure_collection()->set_lists(true);
  TERRANE_ASSIGN_OR_RETURN(const v1::CommandResult result, node.Commit(std::move(command), deadline));
  return result.collection();
}

}  // namespace

absl::StatusOr<v1::ConfigureCollectionResponse> ConfigureCollection(Node& node, CollectionBackend& backend,
                                                                    const v1::ConfigureCollectionRequest& request,
                                                                    MonotonicTime deadline) {
  TERRANE_RETURN_IF_ERROR(CheckCollectionName(request.name()));
  v1::ConfigureCollectionResponse response;
  if (request.allows_arrays()) {
    TERRANE_ASSIGN_OR_RETURN(*response.mutable_collection(),
                             AllowArrays(node, backend.indexes(), request.name(), deadline));
    return response;
  }
  if (request.lists()) {
    TERRANE_ASSIGN_OR_RETURN(*response.mutable_collection(), EndUnlistedTime(node, request.name(), deadline));
    return response;
  }
  if (request.dry_run() || request.index().unique()) {
    TERRANE_ASSIGN_OR_RETURN(response, SearchBeforeUnique(node, request, deadline));
    if (request.dry_run()) return response;
    TERRANE_RETURN_IF_ERROR(RefuseDuplicates(response));
  }
  const uint64_t searched_revision = response.collection().schema_revision();
  TERRANE_ASSIGN_OR_RETURN(*response.mutable_collection(),
                           request.create()
                               ? CreateWithOptions(node, backend, request, deadline)
                               : ChangeOptions(node, backend.indexes(), request, searched_revision, deadline));
  return response;
}

}  // namespace terrane::metadata
