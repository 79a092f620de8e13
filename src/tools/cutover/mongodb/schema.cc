#include "tools/cutover/mongodb/schema.h"

#include <algorithm>

#include "cluster/access/mongo_roles.h"
#include "common/base/status.h"
#include "common/limits/collection_name.h"
#include "document/builder.h"
#include "document/collection_kind.h"
#include "document/extended_json.h"
#include "document/pipeline/pipeline.h"
#include "document/schema_specs.h"
#include "document/shard_key.h"
#include "document/validator.h"
#include "tools/importer/mongo_connection.h"
#include "tools/importer/source_schema.h"

namespace terrane::cutover::mongodb {
namespace {

using tools::DocumentAt;
using tools::TextAt;

void AddLack(std::string_view part, std::string_view why, Schema* schema) {
  schema->lacks.push_back({StrCat(schema->name, part.empty() ? "" : " ", part), std::string(why)});
  schema->is_refused = schema->is_refused || part.empty();
}

void CheckOptions(Schema* schema) {
  v1::CollectionOptions& options = schema->options;
  if (options.has_collation()) {
    const auto collation = document::Collation::FromBson(options.collation());
    collation.ok() ? options.set_collation(collation->ToBson()) : AddLack("", MessageOf(collation.status()), schema);
  }
  if (options.has_validator()) {
    if (const auto parsed = document::Validator::Parse(options.validator(), {}); !parsed.ok()) {
      AddLack("option validator", MessageOf(parsed.status()), schema);
      options.clear_validator();
    }
  }
  if (options.has_pipeline()) {
    const auto parsed = query::Pipeline::Parse(access::WithUserRoles(options.pipeline()), /*now_ms=*/1);
    if (!parsed.ok()) AddLack("", StrCat("the pipeline of this view: ", MessageOf(parsed.status())), schema);
  }
}

// MongoDB shards the buckets of a time series, whose fields have other names.
std::string KeyOfMeasurements(std::string_view key_of_buckets, const v1::TimeSeries& series) {
  constexpr std::string_view kMeta = "meta", kLeast = "control.min.";
  document::Builder key;
  for (const document::Field& field : document::Fields(key_of_buckets)) {
    std::string name(field.name);
    if (name == kMeta || name.starts_with(StrCat(kMeta, "."))) {
      name.replace(0, kMeta.size(), series.meta_field());
    } else if (name.starts_with(kLeast)) {
      name.erase(0, kLeast.size());
    }
    key.Append(name, field.value);
  }
  return key.Finish();
}

void TakeShardKey(const MongodbCollection& source, Schema* schema) {
  // From version 8.0 on, an unsharded collection that was moved has an entry too.
  if (tools::NumberAt(source.sharding, "unsplittable") != 0) return;
  schema->shard_key = DocumentAt(source.sharding, "key");
  if (schema->shard_key.empty()) return;
  if (schema->is_time_series()) schema->shard_key = KeyOfMeasurements(schema->shard_key, schema->options.time_series());
  const auto pattern = document::ShardKeyPattern::Parse(schema->shard_key);
  if (pattern.ok()) schema->copied_shard_key = pattern->spec();
  if (!pattern.ok()) AddLack("shard key", MessageOf(pattern.status()), schema);
  if (source.has_zones) AddLack("zones", "they name shards of MongoDB. `terrane zone` sets those of Terrane", schema);
}

void CheckSeries(const MongodbCollection& collection, Schema* schema) {
  if (collection.buckets.empty())
    return AddLack("", "the tool cannot follow a time series of this MongoDB; it needs version 7.0 or 8.0", schema);
  const auto series = document::TimeSeriesOf(DocumentAt(collection.entry, "options.timeseries"));
  if (!series.ok()) AddLack("", MessageOf(series.status()), schema);
}

// Gives equal collections equal options.
void Complete(const Plan& plan, Schema* schema) {
  const auto is_left_out = [&](std::string_view part) {
    return plan.leave_out.contains(StrCat(schema->name, " ", part));
  };
  std::erase_if(schema->indexes, [&](const v1::Index& index) { return is_left_out("index " + index.name()); });
  std::erase_if(schema->lacks, [&](const Lack& lack) { return plan.leave_out.contains(lack.entry); });
  if (is_left_out("shard key")) schema->copied_shard_key.clear();
  v1::CollectionOptions& options = schema->options;
  options.clear_reads();
  if (is_left_out("option clusteredIndex")) options.clear_clustered_index();
  if (is_left_out("option expireAfterSeconds") || !document::HasKind(options)) options.clear_expire_after_seconds();
  if (options.collation().empty()) options.clear_collation();
  if (schema->is_view()) {
    if (options.pipeline().empty()) options.set_pipeline(document::Builder().Finish());
    return;
  }
  if (is_left_out("option validator") || options.validator().empty()) {
    options.set_validator("");
    options.clear_validation_level();
    options.clear_validation_action();
  }
  options.set_validation_level(options.validation_level());
  options.set_validation_action(options.validation_action());
  options.set_pre_images(options.pre_images());
  if (schema->is_capped())
    options.set_capped_documents(options.capped_documents() == INT32_MAX ? 0 : options.capped_documents());
}

const v1::Index* IndexNamed(const Schema& schema, const std::string& name) {
  const auto found = std::ranges::find(schema.indexes, name, &v1::Index::name);
  return found == schema.indexes.end() ? nullptr : &*found;
}

}  // namespace

Finding Lack::AsFinding() const {
  return {Finding::Level::kBeforeRun, StrCat(entry, ": ", why),
          StrCat("add ", document::ToRelaxedJson(document::Value::String(entry)), R"( to "leave_out" in the plan)")};
}

bool Schema::expires() const {
  return options.has_expire_after_seconds() || std::ranges::any_of(indexes, &v1::Index::has_expire_after_seconds);
}

std::string_view Schema::database() const {
  return DatabaseIn(name);
}

std::string_view Schema::collection() const {
  return std::string_view(name).substr(database().size() + 1);
}

Schema SchemaOf(const MongodbCollection& collection, const Plan& plan) {
  Schema schema{.name = StrCat(collection.database, ".", TextAt(collection.entry, "name"))};
  const document::Value name = document::Value::String(schema.name);  // a view has no UUID
  const std::string& stored = collection.buckets.empty() ? collection.entry : collection.buckets;
  schema.id =
      static_cast<int64_t>(document::HashValue(document::FindField(stored, "info.uuid").value_or(name.view())) | 1);
  const absl::Status is_named_well = CheckCollectionName(schema.name);
  if (!is_named_well.ok()) AddLack("", MessageOf(is_named_well), &schema);
  if (TextAt(collection.entry, "type") == "timeseries") CheckSeries(collection, &schema);
  if (schema.collection().starts_with("system.")) AddLack("", "Terrane has no system collections", &schema);
  if (schema.is_refused) return schema;

  std::vector<std::string> ready, building;
  for (const std::string& index : collection.indexes) {
    const std::string_view spec = DocumentAt(index, "spec");
    spec.empty() ? ready.emplace_back(index) : building.emplace_back(spec);
  }
  const std::string_view options = DocumentAt(collection.entry, "options");
  tools::SourceSchema translated = tools::TranslateSchema(options, ready);
  schema.options = std::move(translated.options);
  schema.indexes = std::move(translated.indexes);
  for (v1::Index& index : schema.indexes) index.set_state(v1::Index::READY);
  for (const v1::Index& index : tools::TranslateSchema("", building).indexes) schema.indexes.push_back(index);
  for (const std::string_view sentence : translated.not_copied) {
    const size_t colon = sentence.find(": ");
    AddLack(sentence.substr(0, colon), sentence.substr(colon + 2), &schema);
  }
  CheckOptions(&schema);
  TakeShardKey(collection, &schema);
  Complete(plan, &schema);
  return schema;
}

Schema SchemaOf(const v1::CollectionInfo& collection, const Plan& plan) {
  const v1::Collection& record = collection.collection();
  Schema schema{.name = record.name(),
                .id = record.first_id() != 0 ? record.first_id() : record.id(),
                .options = record.options(),
                .gate = record.write_gate(),
                .documents = collection.documents()};
  if (!record.unsharded() && !record.spread() && !schema.is_capped())
    schema.shard_key = schema.copied_shard_key = record.shard_key();
  for (const v1::Index& index : record.indexes()) {
    const bool is_of_id = index.name() == document::IdIndex().name();
    schema.has_id_index = schema.has_id_index || is_of_id;
    if (!is_of_id && !document::IsTimeIndex(record.options(), index.name())) schema.indexes.push_back(index);
  }
  Complete(plan, &schema);
  return schema;
}

bool HaveSameKind(const Schema& a, const Schema& b) {
  return a.is_view() == b.is_view() && a.is_capped() == b.is_capped() &&
         a.options.collation() == b.options.collation() && a.options.clustered_index() == b.options.clustered_index() &&
         document::HaveSameFields(a.options.time_series(), b.options.time_series());
}

bool HasFinerBuckets(const Schema& wanted, const Schema& present) {
  const document::Granularity want = document::GranularityOf(wanted.options.time_series());
  const document::Granularity have = document::GranularityOf(present.options.time_series());
  return want.span_seconds < have.span_seconds || want.rounding_seconds < have.rounding_seconds;
}

v1::CollectionOptions ChangedOptions(const Schema& wanted, const Schema& present) {
  const v1::CollectionOptions &want = wanted.options, &have = present.options;
  v1::CollectionOptions changed;
  if (want.view_on() != have.view_on() || want.pipeline() != have.pipeline()) {
    changed.set_view_on(want.view_on());
    changed.set_pipeline(want.pipeline());
  }
  if (want.validator() != have.validator() || want.validation_level() != have.validation_level() ||
      want.validation_action() != have.validation_action()) {
    changed.set_validator(want.validator());
    changed.set_validation_level(want.validation_level());
    changed.set_validation_action(want.validation_action());
  }
  if (want.pre_images() != have.pre_images()) changed.set_pre_images(want.pre_images());
  if (want.capped_bytes() != have.capped_bytes()) changed.set_capped_bytes(want.capped_bytes());
  if (want.capped_documents() != have.capped_documents()) changed.set_capped_documents(want.capped_documents());
  if (want.has_time_series() &&
      document::SpecOf(want.time_series()).Finish() != document::SpecOf(have.time_series()).Finish())
    *changed.mutable_time_series() = want.time_series();
  if (want.has_clustered_index() && !have.has_clustered_index()) changed.set_clustered_index(want.clustered_index());
  const auto expiry = [](const v1::CollectionOptions& options) {
    return options.has_expire_after_seconds() ? options.expire_after_seconds() : document::kNoExpiry;
  };
  if (expiry(want) != expiry(have)) changed.set_expire_after_seconds(expiry(want));
  return changed;
}

std::string EntryOf(const Schema& schema, const v1::Index& index) {
  return StrCat(schema.name, " index ", index.name());
}

Finding UnbuiltIndex(const std::string& entry, std::string_view side, std::string_view problem) {
  const Finding lack = Lack{entry, StrCat(side, " cannot build it: ", problem)}.AsFinding();
  return {Finding::Level::kBeforeSwitch, lack.text, "correct the document, or " + lack.remedy};
}

IndexSteps StepsToIndexes(const Schema& wanted, const Schema& present, const std::vector<std::string>& known) {
  IndexSteps steps;
  for (const v1::Index& index : present.indexes) {
    if (IndexNamed(wanted, index.name()) == nullptr && std::ranges::count(known, index.name()) > 0)
      steps.drops.push_back(index);
  }
  for (const v1::Index& index : wanted.indexes) {
    steps.waits = steps.waits || index.state() == v1::Index::BUILDING;
    if (index.state() != v1::Index::READY) continue;
    const v1::Index* const found = IndexNamed(present, index.name());
    if (found == nullptr) {
      steps.builds.push_back(index);
      continue;
    }
    v1::Index changed = *found;
    v1::IndexChange change;
    change.set_name(index.name());
    if (found->hidden() != index.hidden()) change.set_hidden(index.hidden());
    if (index.has_expire_after_seconds() &&
        !(found->has_expire_after_seconds() && found->expire_after_seconds() == index.expire_after_seconds()))
      change.set_expire_after_seconds(index.expire_after_seconds());
    changed.set_hidden(index.hidden());
    if (index.has_expire_after_seconds()) changed.set_expire_after_seconds(index.expire_after_seconds());
    if (found->state() == v1::Index::FAILED || !tools::IndexesAgree(changed, index)) {
      steps.drops.push_back(*found);
      steps.builds.push_back(index);
    } else if (found->state() == v1::Index::BUILDING) {
      steps.waits = true;
    } else if (change.has_hidden() || change.has_expire_after_seconds()) {
      steps.changes.push_back(std::move(change));
    }
  }
  return steps;
}

std::vector<std::string> SchemaDifferences(const Schema& mongodb, const Schema& terrane) {
  std::vector<std::string> sentences;
  if (!HaveSameKind(mongodb, terrane) || ChangedOptions(mongodb, terrane).ByteSizeLong() > 0) {
    const auto text = [](const Schema& schema) {
      return document::ToRelaxedJson(document::OptionsOf(schema.options).Finish());
    };
    sentences.push_back(StrCat("the options: ", text(mongodb), " in MongoDB, ", text(terrane), " in Terrane"));
  }
  const IndexSteps steps = StepsToIndexes(mongodb, terrane, {});
  for (const v1::Index& index : steps.builds)
    sentences.push_back(StrCat("index ", index.name(), IndexNamed(terrane, index.name()) ? "" : ": Terrane lacks it"));
  for (const v1::IndexChange& change : steps.changes) sentences.push_back("index " + change.name());
  return sentences;
}

}  // namespace terrane::cutover::mongodb
