#include "copies.h"

#include "common/base/strings.h"
#include "document/documents.h"

namespace terrane::search {

Index IndexOf(std::string_view key, bool sparse, std::string_view filter, std::string_view collation) {
  auto parsed = document::IndexKey::Parse(document::Doc(key), sparse, filter.empty() ? "" : document::Doc(filter),
                                          collation.empty() ? "" : document::Doc(collation));
  return {.name = StrCat(parsed.value().DefaultName(), sparse ? " sparse" : "", filter, collation),
          .key = std::make_shared<document::IndexKey>(parsed.value())};
}

Schema SchemaOf(std::string_view shard_key, std::vector<Index> indexes) {
  uint32_t prefix = 0;
  for (Index& index : indexes) index.id = index.prefix = ++prefix;
  return {document::ShardKeyPattern::Parse(document::Doc(shard_key)).value(), std::move(indexes)};
}

Query QueryOf(std::string_view filter, std::string_view sort) {
  return {.filter = document::Filter::Parse(document::Doc(filter)).value(),
          .sort = sort.empty() ? document::SortOrder() : document::SortOrder::Parse(document::Doc(sort)).value()};
}

Copy NewCopy(storage::Store* store, Schema schema, const std::vector<std::string>& documents) {
  const CopyId copy(static_cast<uint32_t>(store->AppliedPosition().value() + 1));
  const auto batch = store->NewBatch();
  CopySize size{.documents = std::ssize(documents)};
  for (Index& index : schema.indexes) index.types = 0;
  for (const std::string& document : documents) {
    const std::string shard_key = schema.shard_key.EncodeFromDocument(document).value();
    const std::string id = document::EncodeIdFromDocument(document).value();
    batch->PutDocument(copy, shard_key, id, document);
    size.bytes += std::ssize(document);
    for (Index& index : schema.indexes) {
      const document::IndexKey::Entries entries = index.key->EntriesOf(document).value();
      for (const std::string& values : entries.values) batch->PutIndexEntry(copy, index.prefix, values, shard_key, id);
      if (!entries.values.empty()) index.array_fields |= entries.array_fields;
      index.types |= entries.types;
    }
  }
  EXPECT_TRUE(batch->Commit(Position(copy.value())).ok());
  return {std::move(schema),
          {.view = store->View(copy).value(), .copy = copy, .ranges = {KeyRange()}, .size = [size] { return size; }}};
}

Work RunSearch(const std::shared_ptr<const Plans>& plans, const Source& source, std::optional<size_t> only) {
  const Query& query = plans->query;
  const auto search = Search::Open(plans, source, only);
  Work work;
  while (query.limit == 0 || work.matches < query.limit) {
    const Step step = search->Next();
    if (step == Step::kBusy || step == Step::kPassed) continue;
    if (step != Step::kRow) {
      EXPECT_EQ(step, Step::kEnd) << search->status();
      break;
    }
    work.matches += search->row().count;
    if (query.needs != Query::Needs::kCount) work.documents.emplace_back(DocumentOf(search->row()).value());
  }
  search->Explain(work.plans.add_chosen());
  search->ExplainRejected(&work.plans);
  return work;
}

int64_t EntriesRead(const v1::PlanStage& stage) {
  int64_t sum = stage.entries();
  for (const v1::PlanStage& input : stage.inputs()) sum += EntriesRead(input);
  return sum;
}

int64_t DocumentsRead(const v1::PlanStage& stage) {
  int64_t sum = stage.documents();
  for (const v1::PlanStage& input : stage.inputs()) sum += DocumentsRead(input);
  return sum;
}

}  // namespace terrane::search
