#include "tools/commands/collections/cli_options.h"

#include "absl/strings/numbers.h"
#include "absl/strings/str_join.h"
#include "client/collection_options.h"
#include "common/base/units.h"
#include "common/runtime/process.h"
#include "document/collection_kind.h"
#include "document/extended_json.h"
#include "tools/json.h"

namespace terrane::tools {

namespace {

void AddChoiceOption(Command& command, std::string name, const std::vector<std::string>& words, std::string help,
                     const std::function<void(int)>& set) {
  command.Add(std::move(name), absl::StrJoin(words, "|"), std::move(help), [words, set](const std::string& text) {
    const auto chosen = std::ranges::find(words, text);
    if (chosen == words.end()) return InvalidArgument("must be one of: ", absl::StrJoin(words, ", "));
    set(static_cast<int>(chosen - words.begin()));
    return absl::OkStatus();
  });
}

void AddCountOption(Command& command, std::string name, std::string help, const std::function<void(int64_t)>& set) {
  command.Add(std::move(name), "N", std::move(help), [set](const std::string& text) {
    int64_t number = 0;
    if (!absl::SimpleAtoi(text, &number) || number < 0)
      return InvalidArgument("must be a whole number that is not negative");
    set(number);
    return absl::OkStatus();
  });
}

void AddJsonOption(Command& command, std::string name, document::Type type, std::string help,
                   const std::function<std::string*()>& target) {
  command.Add(std::move(name), "JSON", std::move(help), [type, target](const std::string& text) {
    const absl::StatusOr<document::Value> value = document::ValueFromJson(text, document::JsonMode::kQuery);
    if (!value.ok()) return value.status();
    if (value->type() != type) return InvalidArgument("must be an ", document::TypeName(type));
    *target() = value->view().AsDocument();
    return absl::OkStatus();
  });
}

void AddFieldOption(Command& command, std::string name, std::string help, const std::function<std::string*()>& target) {
  command.Add(std::move(name), "FIELD", std::move(help), [target](const std::string& field) {
    *target() = field;
    return field.empty() ? InvalidArgument("must name a field") : absl::OkStatus();
  });
}

void AddKindOptions(Command& command, v1::CollectionOptions* options) {
  AddFieldOption(command, "--time-field", "It is a time series, whose documents have a date in this field",
                 [options] { return options->mutable_time_series()->mutable_time_field(); });
  AddFieldOption(command, "--meta-field", "The field that tells its series apart",
                 [options] { return options->mutable_time_series()->mutable_meta_field(); });
  AddChoiceOption(
      command, "--granularity", {"seconds", "minutes", "hours"}, "Of a time series; only drivers read it",
      [options](int chosen) {
        options->mutable_time_series()->set_granularity(static_cast<v1::TimeSeries::Granularity>(chosen + 1));
      });
  AddChoiceOption(command, "--clustered", {"on"}, "It is clustered, so a date in `_id` can expire",
                  [options](int) { options->set_clustered_index(""); });
  command.Add("--expire-after", "DURATION|off", "Delete documents when their time or clustered `_id` is this long ago",
              [options](const std::string& text) -> absl::Status {
                options->set_expire_after_seconds(document::kNoExpiry);
                if (text == "off") return absl::OkStatus();
                TERRANE_ASSIGN_OR_RETURN(const std::chrono::milliseconds time, ParseDuration(text));
                options->set_expire_after_seconds(std::chrono::ceil<std::chrono::seconds>(time).count());
                return absl::OkStatus();
              });
}

int ShowDuplicates(Cli& cli, const v1::ConfigureCollectionResponse& search) {
  std::vector<std::string> groups;
  for (const std::string& ids : search.duplicates())
    groups.push_back(document::ToRelaxedJson(document::Value::Array(ids)));
  if (cli.json) {
    cli.Line(JsonObject().AddRaw("duplicates", JsonArray(groups)).Finish());
  } else {
    for (const std::string& ids : groups) cli.Line("the documents with these _ids have the same value: " + ids);
    if (groups.empty()) cli.Line("no duplicates");
  }
  return groups.empty() ? kExitOk : kExitFailure;
}

struct IndexSetOptions {
  v1::ConfigureCollectionRequest request;
  bool dry_run = false;
  std::optional<std::chrono::milliseconds> expire_after;
};

absl::StatusOr<int> SetIndexOptions(Cli& cli, const IndexSetOptions& options) {
  v1::ConfigureCollectionRequest request = options.request;
  if (options.dry_run && !request.index().unique()) return InvalidArgument("--dry-run needs --unique on");
  request.set_dry_run(options.dry_run);
  if (options.expire_after)
    request.mutable_index()->set_expire_after_seconds(
        std::chrono::ceil<std::chrono::seconds>(*options.expire_after).count());
  return Configure(cli, request);
}

}  // namespace

absl::StatusOr<std::string> ParseOption(std::string_view name, const std::string& json) {
  if (json.empty()) return json;
  absl::StatusOr<std::string> bson = ParseQuery(json);
  return bson.ok() ? bson : Annotate(bson.status(), name);
}

std::string CollationText(const std::string& collation) {
  const auto field = [&](std::string_view name) {
    return document::ToRelaxedJson(document::FindDirect(collation, name).value_or(document::ValueView()));
  };
  return StrCat("collation ", field("locale"), " with strength ", field("strength"));
}

std::vector<std::string> OptionWords(const v1::CollectionOptions& options) {
  std::vector<std::string> words;
  if (options.has_view_on()) words.push_back("view on " + options.view_on());
  if (options.has_capped_bytes()) words.push_back(StrCat("capped at ", options.capped_bytes(), " bytes"));
  if (const v1::TimeSeries& series = options.time_series(); options.has_time_series())
    words.push_back(
        StrCat("time series by ", series.time_field(), series.meta_field().empty() ? "" : " of ", series.meta_field()));
  if (options.has_clustered_index()) words.emplace_back("clustered");
  if (options.has_expire_after_seconds())
    words.push_back(StrCat("expires after ", options.expire_after_seconds(), " s"));
  if (options.capped_documents() > 0) words.push_back("at most " + Plural(options.capped_documents(), "document"));
  if (!options.validator().empty() && options.validation_level() != v1::CollectionOptions::OFF)
    words.emplace_back(options.validation_action() == v1::CollectionOptions::WARN ? "validator that warns"
                                                                                  : "validator");
  if (!options.collation().empty()) words.push_back(CollationText(options.collation()));
  if (options.pre_images()) words.emplace_back("pre-images");
  return words;
}

void AddCollectionOptions(Command& command, v1::CollectionOptions* options) {
  using enum document::Type;
  AddJsonOption(command, "--validator", kDocument, "Written documents must match this filter; {} for none",
                [options] { return options->mutable_validator(); });
  AddChoiceOption(
      command, "--validation-level", {"strict", "moderate", "off"}, "With moderate, invalid documents may change",
      [options](int chosen) { options->set_validation_level(static_cast<v1::CollectionOptions::Level>(chosen)); });
  AddChoiceOption(
      command, "--validation-action", {"error", "warn"}, "Refuse invalid documents, or log them",
      [options](int chosen) { options->set_validation_action(static_cast<v1::CollectionOptions::Action>(chosen)); });
  AddJsonOption(command, "--collation", kDocument, "How texts compare; it can be set only once",
                [options] { return options->mutable_collation(); });
  AddCountOption(command, "--capped-bytes", "Beyond this size, the oldest documents fall out",
                 [options](int64_t bytes) { options->set_capped_bytes(bytes); });
  AddCountOption(command, "--capped-documents", "The same for their number; 0 for any",
                 [options](int64_t count) { options->set_capped_documents(count); });
  AddChoiceOption(command, "--pre-images", {"off", "on"}, "Keep old documents for change streams",
                  [options](int chosen) { options->set_pre_images(chosen == 1); });
  command.Add("--view-on", "NAME", "It is a view of this collection of the same database",
              [options](const std::string& name) {
                options->set_view_on(name);
                return absl::OkStatus();
              });
  AddJsonOption(command, "--pipeline", kArray, "The stages of the view",
                [options] { return options->mutable_pipeline(); });
  AddKindOptions(command, options);
}

absl::StatusOr<int> Configure(Cli& cli, const v1::ConfigureCollectionRequest& wanted) {
  v1::ConfigureCollectionRequest request = wanted;
  const std::string database = request.name().substr(0, request.name().find('.') + 1);
  if (request.options().has_view_on() && request.options().view_on().starts_with(database))
    request.mutable_options()->mutable_view_on()->erase(0, database.size());
  TERRANE_ASSIGN_OR_RETURN(const std::unique_ptr<client::Client> client, cli.Connect());
  request.set_meta_index(request.options().has_time_series());
  const auto configured = client::ConfigureCollection(*client, request, cli.Call());
  if (!configured.ok()) return Explain(*client, configured.status(), request.name());
  const v1::ConfigureCollectionResponse& response = *configured;
  if (request.dry_run()) return ShowDuplicates(cli, response);
  const std::string words = request.has_index() ? StrCat("index ", request.index().name(), " is changed")
                                                : absl::StrJoin(OptionWords(response.collection().options()), "; ");
  cli.Line(cli.json ? ToJson(response) : StrCat(request.name(), ": ", words.empty() ? "no options" : words));
  return kExitOk;
}

void AddCollectionSetCommand(Command& group, Cli& cli) {
  const auto request = std::make_shared<v1::ConfigureCollectionRequest>();
  Command& command = AddCommand(group, cli, "set", "Change options of a collection or view", request, Configure);
  command.Example(R"(terrane collection set shop.orders --validator '{"total": {"$gte": 0}}')");
  command.Add("collection", request->mutable_name(), kCollectionHelp).Required();
  AddCollectionOptions(command, request->mutable_options());
}

void AddIndexSetCommand(Command& group, Cli& cli) {
  const auto options = std::make_shared<IndexSetOptions>();
  v1::IndexChange* const change = options->request.mutable_index();
  Command& command = AddCommand(group, cli, "set", "Hide or show an index, change its expiry, or make it unique",
                                options, SetIndexOptions);
  command.Example("terrane index set shop.orders customer_1_total_-1 --hidden on");
  command.Add("collection", options->request.mutable_name(), kCollectionHelp).Required();
  command.Add("name", change->mutable_name(), "Name of the index: terrane index list").Required();
  AddChoiceOption(command, "--hidden", {"off", "on"}, "Maintain the index, but do not use it for queries",
                  [change](int chosen) { change->set_hidden(chosen == 1); });
  command.Add("--expire-after", &options->expire_after, "Delete documents when the date in the field is this long ago");
  AddChoiceOption(command, "--prepare-unique", {"off", "on"}, "Refuse new duplicates, and keep those that exist",
                  [change](int chosen) { change->set_prepare_unique(chosen == 1); });
  AddChoiceOption(command, "--unique", {"off", "on"}, "With on, it must be prepared and have no duplicates",
                  [change](int chosen) { change->set_unique(chosen == 1); });
  command.Add("--dry-run", &options->dry_run, "With --unique on: only list the duplicates");
}

}  // namespace terrane::tools
