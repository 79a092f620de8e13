#include "metadata/catalog/options_frontend.h"

#include "common/collection_name.h"
#include "common/error_kind.h"
#include "common/random.h"
#include "document/builder.h"
#include "document/extended_json.h"
#include "document/validate.h"
#include "document/validator.h"
#include "metadata/catalog/collection_backend.h"
#include "metadata/catalog/collection_changes.h"
#include "metadata/catalog/collection_frontend.h"
#include "metadata/catalog/index_backend.h"
#include "metadata/catalog/index_frontend.h"
#include "metadata/node.h"
#include "query/pipeline.h"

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
  TERRANE_ASSIGN_OR_RETURN(const query::Pipeline pipeline, query::Pipeline::Parse(stages, /*now_ms=*/1));
  if (pipeline.output() != nullptr || query::Pipeline::NamesCollation(stages))
    return Invalid(ErrorKind::kNotForViews, "the pipeline of a view cannot have $out, $merge or $collation");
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
  TERRANE_RETURN_IF_ERROR(CheckOptionsFit(creates ? *options : old, *options));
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

absl::Status CheckIndexChange(const v1::Collection& present, const v1::IndexChange& change) {
  if (!change.has_hidden() && !change.has_expire_after_seconds())
    return OptionConflict("a change of an index needs hidden or an expiry");
  if (change.name() == "_id_") return InvalidArgument("the index _id_ cannot be hidden, and cannot expire documents");
  const auto found = std::ranges::find(present.indexes(), change.name(), &v1::Index::name);
  if (found == present.indexes().end() || !change.has_expire_after_seconds()) return absl::OkStatus();
  v1::Index changed = *found;
  changed.set_expire_after_seconds(change.expire_after_seconds());
  return WithKind(CompleteIndex(std::move(changed)).status(), ErrorKind::kConflictingOptions);
}

template <typename Command>
absl::Status SetOptionsOfCommand(const v1::Collection& present, const v1::ConfigureCollectionRequest& request,
                                 Command* command) {
  v1::CollectionOptions options = request.options();
  TERRANE_RETURN_IF_ERROR(CompleteOptions(present, request.create(), &options));
  if (options.ByteSizeLong() > 0) *command->mutable_options() = options;
  const bool is_view = options.has_view_on() || present.options().has_view_on();
  if (is_view || (!options.has_collation() && !(request.create() && options.has_capped_bytes())))
    return absl::OkStatus();
  v1::Index index;
  index.set_name("_id_");
  index.set_key(UnshardedKey());
  index.set_unique(true);
  index.set_collation(options.collation());
  TERRANE_ASSIGN_OR_RETURN(*command->mutable_id_index(), CompleteIndex(std::move(index)));
  return absl::OkStatus();
}

absl::StatusOr<v1::Collection> CreateWithOptions(Node& node, CollectionBackend& backend,
                                                 const v1::ConfigureCollectionRequest& request,
                                                 MonotonicTime deadline) {
  if (request.has_index()) return InvalidArgument("index: a new collection has none to change");
  v1::Collection none;
  none.set_name(request.name());
  v1::MetadataCommand::CreateUnsharded command;
  TERRANE_RETURN_IF_ERROR(SetOptionsOfCommand(none, request, &command));
  v1::CreateUnshardedRequest create;
  create.set_name(request.name());
  create.set_request_id(request.request_id());
  create.set_writer(request.writer());
  TERRANE_ASSIGN_OR_RETURN(const v1::CreateCollectionResponse created,
                           CreateUnsharded(node, backend, create, deadline, std::move(command)));
  // A pipeline looks for views in the routes that its proxy has.
  if (request.options().has_view_on())
    node.proxies().AwaitConfirmations(created.collection().epoch() + 1, kOptionsPatience);
  return created.collection();
}

absl::StatusOr<v1::Collection> ChangeOptions(Node& node, const IndexBackend& backend,
                                             const v1::ConfigureCollectionRequest& request, MonotonicTime deadline) {
  std::unique_lock one_at_a_time(node.sharding_mutex());
  TERRANE_RETURN_IF_ERROR(node.Barrier(deadline));
  const v1::Collection present = node.Read([&](const State& state) {
    const State::CollectionEntry* const entry = state.FindCollection(request.name());
    return entry == nullptr ? v1::Collection() : entry->record;
  });
  if (present.id() == 0) return NoSuchCollection(node, request.name());
  v1::MetadataCommand command;
  command.set_request_id(request.request_id().empty() ? NewUniqueBytes() : request.request_id());
  auto& configure = *command.mutable_configure_collection();
  configure.set_name(request.name());
  configure.set_writer(request.writer());

  TERRANE_RETURN_IF_ERROR(SetOptionsOfCommand(present, request, &configure));

  if (configure.has_id_index() && present.options().collation().empty()) {
    TERRANE_ASSIGN_OR_RETURN(const v1::ChunkDigest digest, DigestOfUnsharded(node, request.name(), deadline));
    if (digest.documents().count() > 0)
      return OptionConflict("the collection has documents, whose _id could become equal with a collation");
  }
  if (request.has_index())
    TERRANE_RETURN_IF_ERROR(CheckIndexChange(present, *configure.mutable_index() = request.index()));
  if (!configure.has_options() && !configure.has_index() && request.writer() == 0) return present;
  TERRANE_ASSIGN_OR_RETURN(const v1::CommandResult result, node.Commit(std::move(command), deadline));
  one_at_a_time.unlock();
  const uint64_t revision = result.collection().schema_revision();
  if (revision == result.revision() && revision != present.schema_revision())
    node.proxies().AwaitConfirmations(revision, kOptionsPatience);
  if (backend.AwaitShards(CollectionId(present.id()), revision,
                          std::min<MonotonicTime>(deadline, node.clock()->Now() + kOptionsPatience)))
    return result.collection();
  return Unavailable("not all shards of ", request.name(), " have the new options yet");
}

}  // namespace

absl::StatusOr<v1::ConfigureCollectionResponse> ConfigureCollection(Node& node, CollectionBackend& backend,
                                                                    const v1::ConfigureCollectionRequest& request,
                                                                    MonotonicTime deadline) {
  TERRANE_RETURN_IF_ERROR(CheckCollectionName(request.name()));
  v1::ConfigureCollectionResponse response;
  TERRANE_ASSIGN_OR_RETURN(*response.mutable_collection(),
                           request.create() ? CreateWithOptions(node, backend, request, deadline)
                                            : ChangeOptions(node, backend.indexes(), request, deadline));
  return response;
}

}  // namespace terrane::metadata
