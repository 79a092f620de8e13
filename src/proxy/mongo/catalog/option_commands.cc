// create and collMod.
#include <algorithm>
#include <span>

#include "common/limits/collection_name.h"
#include "document/collection_kind.h"
#include "net/rpc/transaction_errors.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/catalog/collection_kinds.h"
#include "proxy/mongo/catalog/index_specs.h"
#include "proxy/mongo/catalog/uncommitted.h"
#include "proxy/mongo/collations.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/rehearsal/checks.h"

namespace terrane::mongo {

namespace {

constexpr std::string_view kKindsOfCollections = "a time series or clustered collection";

// nullopt: the field is missing.
template <typename Choice>
std::optional<Choice> ReadChoice(Arguments& arguments, std::string_view name, std::span<const std::string_view> words) {
  if (!arguments.Any(name)) return std::nullopt;
  const auto chosen = std::ranges::find(words, arguments.Text(name));
  if (chosen != words.end()) return static_cast<Choice>(chosen - words.begin());
  std::string all;
  for (const std::string_view word : words) StrAppend(&all, all.empty() ? "" : ", ", word);
  arguments.Fail(Error(Code::kBadValue, "field '", name, "' must be one of: ", all));
  return std::nullopt;
}

void ReadCap(Arguments& arguments, std::string_view bytes, std::string_view documents, v1::CollectionOptions* options) {
  if (const auto size = arguments.Truncated(bytes)) options->set_capped_bytes(*size);
  if (const auto most = arguments.Truncated(documents)) options->set_capped_documents(*most > 0 ? *most : INT32_MAX);
}

void ReadValidation(Arguments& arguments, v1::CollectionOptions* options) {
  if (arguments.Any("validator")) options->set_validator(std::string(arguments.Document("validator")));
  if (const auto level =
          ReadChoice<v1::CollectionOptions::Level>(arguments, "validationLevel", proxy::kValidationLevels))
    options->set_validation_level(*level);
  if (const auto action =
          ReadChoice<v1::CollectionOptions::Action>(arguments, "validationAction", proxy::kValidationActions))
    options->set_validation_action(*action);
}

void ReadView(Command& command, v1::CollectionOptions* options) {
  Arguments& arguments = command.arguments;
  if (arguments.Any("viewOn")) {
    options->set_view_on(std::string(arguments.Text("viewOn")));
    const absl::Status named =
        Annotate(CheckCollectionName(StrCat(command.request.database, ".", options->view_on())), "viewOn");
    arguments.Fail(WithCode(named, options->view_on().empty() ? Code::kBadValue : Code::kInvalidNamespace));
  }
  arguments.DocumentList("pipeline");
  if (arguments.Any("pipeline")) options->set_pipeline(std::string(arguments.Array("pipeline")));
}

void ReadPreImages(Arguments& arguments, v1::CollectionOptions* options) {
  constexpr std::string_view kName = "changeStreamPreAndPostImages";
  Arguments images(kName, arguments.Document(kName));
  images.Require("enabled");
  options->set_pre_images(images.Flag("enabled"));
  arguments.Fail(images.Finish());
}

// `may_end`: the value may be "off".
void ReadExpiry(Arguments& arguments, bool may_end, v1::CollectionOptions* options) {
  constexpr std::string_view kName = "expireAfterSeconds";
  const bool is_text = may_end && arguments.Any(kName).value_or(ValueView()).type() == Type::kString;
  const std::optional<int64_t> seconds = is_text ? document::kNoExpiry : arguments.Truncated(kName);
  if (!seconds) return;
  if (is_text ? arguments.Text(kName) != "off" : *seconds < 0)
    arguments.Fail(Error(Code::kInvalidOptions, kName, " must be 0 or more", may_end ? ", or \"off\"" : ""));
  options->set_expire_after_seconds(*seconds);
}

void ReadBucketChange(Arguments& arguments, v1::CollectionOptions* options) {
  if (!arguments.Any("timeseries")) return;
  const auto series = document::TimeSeriesOf(arguments.Document("timeseries"), /*is_change=*/true);
  arguments.Fail(series.status());
  if (series.ok()) *options->mutable_time_series() = *series;
}

void ReadUniqueChange(Arguments& fields, v1::IndexChange* change) {
  if (fields.Any("prepareUnique")) change->set_prepare_unique(fields.Flag("prepareUnique"));
  if (fields.Any("unique") && fields.Any("forceNonUnique"))
    fields.Fail(Error(Code::kInvalidOptions, "collMod.index has unique or forceNonUnique, not both"));
  for (const std::string_view name : {"unique", "forceNonUnique"}) {
    if (!fields.Any(name)) continue;
    if (!fields.Flag(name)) fields.Fail(Error(Code::kBadValue, "field 'collMod.index.", name, "' must be true"));
    change->set_unique(name == "unique");
  }
}

void TellOfIndexChange(const v1::Index& index, const v1::IndexChange& change, Builder* reply) {
  if (change.has_expire_after_seconds()) {
    if (index.has_expire_after_seconds()) reply->Append("expireAfterSeconds_old", index.expire_after_seconds());
    reply->Append("expireAfterSeconds_new", change.expire_after_seconds());
  }
  if (change.has_hidden() && change.hidden() != index.hidden())
    reply->Append("hidden_old", index.hidden()).Append("hidden_new", change.hidden());
  if (change.has_unique() && change.unique() != index.unique()) {
    reply->Append(change.unique() ? "unique_new" : "forceNonUnique_new", true);
  } else if (change.has_prepare_unique() && !index.unique() && change.prepare_unique() != index.prepare_unique()) {
    reply->Append("prepareUnique_old", index.prepare_unique()).Append("prepareUnique_new", change.prepare_unique());
  }
}

// Gives the request its id, by which the change finds the result of this search.
Task RefuseDuplicates(Command& command, v1::ConfigureCollectionRequest& request) {
  v1::ConfigureCollectionResponse response;
  request.set_dry_run(true);
  TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, request, &response));
  while (response.searching()) {
    TERRANE_CO_RETURN_IF_ERROR(co_await command.PauseBeforeAskingAgain());
    response.Clear();
    TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, request, &response));
  }
  request.clear_dry_run();
  if (response.duplicates().empty()) co_return absl::OkStatus();
  ArrayBuilder violations;
  for (const std::string& ids : response.duplicates()) violations.Add(Builder().AppendArray("ids", ids));
  co_return WithFields(
      Error(Code::kCannotConvertIndexToUnique,
            "Cannot convert the index to unique. The field violations names the conflicting documents"),
      Object("violations", violations));
}

// Options that would have no effect are not checked.
v1::CollectionOptions ReadNewOptions(Command& command) {
  Arguments& arguments = command.arguments;
  v1::CollectionOptions options;
  if (arguments.IsSet("validator")) ReadValidation(arguments, &options);
  if (arguments.IsSet("viewOn") || arguments.IsSet("pipeline")) ReadView(command, &options);
  if (options.has_view_on() && !options.has_pipeline()) options.set_pipeline(std::string(kEmptyDocument));
  if (arguments.IsSet("changeStreamPreAndPostImages")) ReadPreImages(arguments, &options);
  if (arguments.IsSet("capped") && arguments.Flag("capped")) {
    ReadCap(arguments, "size", "max", &options);
    if (!options.has_capped_bytes())
      arguments.Fail(Error(Code::kInvalidOptions, "a capped collection needs the field 'size'"));
  }
  if (const auto collation = ReadCollation(arguments).named; collation && !collation->is_simple())
    options.set_collation(collation->ToBson());
  ReadTimeSeries(arguments, &options);
  ReadClusteredIndex(arguments, &options);
  ReadExpiry(arguments, /*may_end=*/false, &options);
  if (document::HasKindOrExpiry(options)) arguments.Fail(NeedsVersion02(command, kKindsOfCollections));
  arguments.Refuse({"encryptedFields"});
  arguments.Ignore({"size", "max", "validationLevel", "validationAction", "storageEngine", "indexOptionDefaults",
                    "idIndex", "autoIndexId", "flags"});
  return options;
}

absl::Status ReadIndexChange(Command& command, const std::vector<v1::Index>& indexes, bool is_dry_run,
                             v1::IndexChange* change) {
  Arguments fields("collMod.index", command.arguments.Document("index"));
  const std::string_view name = fields.Text("name"), key = fields.Document("keyPattern");
  if (fields.Any("hidden")) change->set_hidden(fields.Flag("hidden"));
  if (const auto seconds = fields.Truncated("expireAfterSeconds"))
    change->set_expire_after_seconds(std::min<int64_t>(*seconds, INT32_MAX));
  ReadUniqueChange(fields, change);
  TERRANE_RETURN_IF_ERROR(fields.Finish());
  if (change->has_unique() || change->has_prepare_unique())
    TERRANE_RETURN_IF_ERROR(NeedsVersion02(command, "a change of unique"));
  if (fields.Any("name").has_value() == fields.Any("keyPattern").has_value())
    return Error(Code::kInvalidOptions, "collMod.index needs either name or keyPattern");
  const auto is_meant = [&](const v1::Index& index) {
    return key.empty() ? index.name() == name : SameKey(index.key(), key);
  };
  const auto index = std::ranges::find_if(indexes, is_meant);
  if (index == indexes.end()) return Error(Code::kIndexNotFound, "cannot find this index of ", command.collection);
  if (std::ranges::count_if(indexes, is_meant) > 1)
    return Error(Code::kAmbiguousIndexKeyPattern, "several indexes have this key; name one of them");
  change->set_name(index->name());
  if (!is_dry_run) TellOfIndexChange(*index, *change, &command.reply);
  return absl::OkStatus();
}

absl::StatusOr<v1::ConfigureCollectionRequest> ReadCreate(Command& command) {
  command.ReadCollection();
  v1::ConfigureCollectionRequest request;
  request.set_name(command.collection);
  request.set_create(true);
  *request.mutable_options() = ReadNewOptions(command);
  request.set_meta_index(request.options().has_time_series());
  TERRANE_RETURN_IF_ERROR(command.arguments.Finish());
  TERRANE_RETURN_IF_ERROR(CheckNewName(command.collection));
  TERRANE_RETURN_IF_ERROR(WithCode(CheckCollectionName(command.collection), Code::kInvalidNamespace));
  return request;
}

// Without the change of an index.
absl::StatusOr<v1::ConfigureCollectionRequest> ReadCollMod(Command& command) {
  Arguments& arguments = command.arguments;
  command.ReadCollection();
  v1::ConfigureCollectionRequest request;
  request.set_name(command.collection);
  v1::CollectionOptions& options = *request.mutable_options();
  ReadValidation(arguments, &options);
  ReadView(command, &options);
  ReadCap(arguments, "cappedSize", "cappedMax", &options);
  if (arguments.Any("changeStreamPreAndPostImages")) ReadPreImages(arguments, &options);
  arguments.Document("index");
  ReadBucketChange(arguments, &options);
  ReadExpiry(arguments, /*may_end=*/true, &options);
  arguments.Flag("dryRun");
  TERRANE_RETURN_IF_ERROR(arguments.Finish());
  if (document::HasKindOrExpiry(options)) TERRANE_RETURN_IF_ERROR(NeedsVersion02(command, kKindsOfCollections));
  return request;
}

}  // namespace

Task Create(Command& command) {
  TERRANE_CO_ASSIGN_OR_RETURN(v1::ConfigureCollectionRequest request, ReadCreate(command));
  v1::ConfigureCollectionResponse response;
  // MongoDB's manual says to do that for a larger profile. A stored collection would hide it.
  if (IsProfile(command.collection) && request.options().has_capped_bytes()) co_return absl::OkStatus();
  request.set_unlisted_until_ms(UnlistedUntil(command));
  const bool is_bare = request.options().ByteSizeLong() == 0;
  uint64_t step = 0;
  TERRANE_CO_RETURN_IF_ERROR(co_await JoinStep(command, &step));
  request.set_step(step);
  // Outside of transactions, the metadata service takes the name from an open one.
  constexpr int kAttempts = 4;
  for (int attempt = 1;; ++attempt) {
    request.clear_request_id();
    Task creation = is_bare ? CreateUnsharded(command) : ChangeCollections(command, request, &response);
    const absl::Status status = co_await std::move(creation);
    if (status.ok()) co_return co_await NoteCreation(command, /*is_new=*/true);
    if (!absl::IsAlreadyExists(status)) co_return status;
    TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));
    const bool is_gone = command.shared.proxy.routes->Get()->FindCollection(command.collection) == nullptr;
    if (step == 0 || (!is_gone && !MustContest(command))) break;
    // Only a bare collection can be shared.
    if (attempt == kAttempts || (!is_gone && !is_bare && KnownOptions(command)->ByteSizeLong() == 0))
      co_return rpc::WriteConflict(StrCat("another transaction creates ", command.collection));
    TERRANE_CO_RETURN_IF_ERROR(co_await Contest(command));
  }
  TERRANE_CO_RETURN_IF_ERROR(co_await NoteCreation(command, /*is_new=*/false));
  if (SameKey(proxy::OptionsOf(*KnownOptions(command)).Finish(), proxy::OptionsOf(request.options()).Finish()))
    co_return absl::OkStatus();
  co_return Error(Code::kNamespaceExists, "Collection ", command.collection,
                  " already exists, with different options.");
}

Task CollMod(Command& command) {
  Arguments& arguments = command.arguments;
  TERRANE_CO_ASSIGN_OR_RETURN(v1::ConfigureCollectionRequest request, ReadCollMod(command));
  v1::ConfigureCollectionResponse response;
  v1::CollectionOptions& options = *request.mutable_options();
  const bool validates = options.has_validator() || options.has_validation_level() || options.has_validation_action();
  const bool is_dry_run = arguments.Flag("dryRun");
  if (validates) {  // MongoDB lists both from now on
    TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));
    const auto old = KnownOptions(command);
    if (!old->has_validation_level()) options.set_validation_level(options.validation_level());
    if (!old->has_validation_action()) options.set_validation_action(options.validation_action());
  }
  if (arguments.Any("index")) {
    std::vector<v1::Index> indexes;
    TERRANE_CO_RETURN_IF_ERROR(co_await FetchIndexes(command, &indexes));
    TERRANE_CO_RETURN_IF_ERROR(ReadIndexChange(command, indexes, is_dry_run, request.mutable_index()));
  }
  if (is_dry_run && !request.index().unique())
    co_return Error(Code::kInvalidOptions, "dryRun needs a change of an index with unique: true");
  if (request.index().unique()) TERRANE_CO_RETURN_IF_ERROR(co_await RefuseDuplicates(command, request));
  if (is_dry_run) co_return absl::OkStatus();
  request.set_always_announced(command.FollowsMongoDb());
  co_return co_await ChangeCollections(command, request, &response);
}

absl::Status CheckCreate(Command& command, CheckDepth*) {
  TERRANE_ASSIGN_OR_RETURN(const v1::ConfigureCollectionRequest request, ReadCreate(command));
  return CheckQueriesIn(request.options());
}

absl::Status CheckCollMod(Command& command, CheckDepth* depth) {
  TERRANE_ASSIGN_OR_RETURN(const v1::ConfigureCollectionRequest request, ReadCollMod(command));
  if (command.arguments.Any("index")) *depth = CheckDepth::kName;
  return CheckQueriesIn(request.options());
}

}  // namespace terrane::mongo
