// The tool of a cutover from MongoDB ends at each step of following a schema, between two sides in memory.
#include "tools/cutover/mongodb/schema_mirror.h"

#include <gmock/gmock.h>

#include <algorithm>

#include "common/base/random.h"

namespace terrane::cutover::mongodb {
namespace {

// Counts the moments before and after each durable step, and ends the tool at one of them.
struct Lifetime {
  absl::Status Step(const std::function<absl::Status()>& step) {
    if (moments-- == 0) return absl::UnavailableError("killed before a step");
    const absl::Status status = step();
    return moments-- == 0 ? absl::UnavailableError("killed after a step") : status;
  }

  int moments = -1;  // negative: it does not end
};

class CatalogInMemory final : public Side {
 public:
  explicit CatalogInMemory(Lifetime* lifetime) : lifetime_(*lifetime) {}

  void Move(const std::string& from, const std::string& to) {
    Schema schema = catalog.at(from);
    catalog.erase(from);
    schema.name = to;
    catalog[to] = schema;
  }

  absl::StatusOr<Catalog> ReadCatalog() override { return catalog; }
  absl::Status Create(const Schema& like) override {
    return Change([&] {
      catalog[like.name] = {.name = like.name, .id = ++last_id_, .options = like.options};
      catalog[like.name].shard_key = catalog[like.name].copied_shard_key = like.copied_shard_key;
    });
  }
  absl::Status Drop(const Schema& schema) override {
    return Change([&] { catalog.erase(schema.name); });
  }
  absl::Status Rename(const Schema& schema, const std::string& to) override {
    if (refuses || catalog.contains(to)) return absl::FailedPreconditionError("refused");
    return Change([&] { Move(schema.name, to); });
  }
  absl::Status Configure(const Schema& schema, const v1::CollectionOptions& changed) override {
    return Change([&] { catalog.at(schema.name).options.MergeFrom(changed); });
  }
  absl::Status BuildIndexes(const Schema& schema, const std::vector<v1::Index>& indexes) override {
    return Change([&] { std::ranges::copy(indexes, std::back_inserter(catalog.at(schema.name).indexes)); });
  }
  absl::Status DropIndex(const Schema& schema, const std::string& name) override {
    if (refuses) return absl::FailedPreconditionError("refused");
    const auto is_it = [&](const v1::Index& index) { return index.name() == name; };
    return Change([&] { std::erase_if(catalog.at(schema.name).indexes, is_it); });
  }
  absl::Status Adopt(const Schema&) override { return absl::OkStatus(); }
  absl::StatusOr<bool> Scan(const Schema&, Content, MonotonicTime, Range*, const Take&) override { return true; }

  const char* name() const override { return "memory"; }
  absl::StatusOr<int64_t> Estimate(const Schema&) override { return NotNeeded(); }
  absl::Status Probe(const Schema&) override { return NotNeeded(); }
  absl::StatusOr<std::vector<Range>> Split(const Schema&, int64_t) override { return NotNeeded(); }
  absl::Status ScanSorted(const Schema&, const std::string&, const std::string&, int64_t, const Take&) override {
    return NotNeeded();
  }
  absl::StatusOr<std::optional<Documents>> Read(const Schema&, Content, std::span<const document::Value>) override {
    return NotNeeded();
  }
  absl::Status Write(const Schema&, std::vector<DocumentWrite>*) override { return NotNeeded(); }
  absl::Status ChangeIndex(const Schema&, const v1::IndexChange&) override { return NotNeeded(); }

  Catalog catalog;
  bool refuses = false;  // renames, and drops of indexes

 private:
  static absl::Status NotNeeded() { return absl::UnimplementedError(""); }
  absl::Status Change(const std::function<void()>& change) {
    return lifetime_.Step([&] {
      change();
      return absl::OkStatus();
    });
  }

  Lifetime& lifetime_;
  int64_t last_id_ = 1000;
};

class SchemaMirrorTest : public ::testing::TestWithParam<Phase> {
 protected:
  void Begin() {
    origin_.catalog.clear();
    target_.catalog.clear();
    stored_ = EncodeState({.source = "mongodb", .phase = GetParam()});
    Add("a.accounts");
    Add("a.staging");
    Finish();
  }

  // Each collection has a validator and an index of its own.
  void Add(const std::string& name) {
    Schema& schema = origin_.catalog[name] = {.name = name, .id = ++last_id_};
    schema.options.set_validator(document::Builder().Append("id", last_id_).Finish());
    schema.options.set_validation_level(v1::CollectionOptions::STRICT);
    schema.options.set_validation_action(v1::CollectionOptions::REFUSE);
    AddIndex(&schema);
  }
  void AddIndex(Schema* schema) {
    v1::Index& index = schema->indexes.emplace_back();
    index.set_name(StrCat("index", ++last_id_));
    index.set_key(document::Builder().Append(index.name(), 1).Finish());
    index.set_state(v1::Index::READY);
  }

  // A tool starts from the stored state, and does some rounds. Returns whether it has lived to their end.
  bool RunTool(int moments, int rounds = 1) {
    lifetime_.moments = moments;
    State state = DecodeState(stored_).value();
    const auto write = [&] {
      stored_ = EncodeState(state);
      return absl::OkStatus();
    };
    const SessionParts parts{.state = &state, .store = [&] { return lifetime_.Step(write); }, .tell = [](auto&) {}};
    KnownSide origin{origin_}, target{target_};
    KnownSide &mongodb = state.CopiesToTerrane() ? origin : target,
              &terrane = state.CopiesToTerrane() ? target : origin;
    for (int round = 0; round < rounds; ++round) {
      EXPECT_TRUE(origin.Refresh().ok() && target.Refresh().ok());
      std::vector<std::string> obstacles;
      if (!MirrorSchema({}, parts, mongodb, terrane, &obstacles).ok() || !parts.store().ok()) return false;
      for (auto& [name, progress] : state.collections) progress.step = Progress::Step::kDone;  // the passes
    }
    return true;
  }

  void Finish() {
    target_.refuses = false;
    ASSERT_TRUE(RunTool(-1, 3));
    ASSERT_EQ(Describe(target_.catalog), Describe(origin_.catalog));
  }

  static std::set<std::string> Describe(const Catalog& catalog) {
    std::set<std::string> lines;
    for (const auto& [name, schema] : catalog) {
      lines.insert(StrCat(name, " ", schema.options.ShortDebugString()));
      for (const v1::Index& index : schema.indexes) lines.insert(EntryOf(schema, index));
    }
    return lines;
  }

  Lifetime lifetime_;
  CatalogInMemory origin_{&lifetime_}, target_{&lifetime_};
  std::string stored_;
  int64_t last_id_ = 0;
};

TEST_P(SchemaMirrorTest, RenamesAreTakenBackAfterAKillAtAnyStep) {
  for (int moment = 0, has_lived = 0; has_lived == 0 && !HasFailure(); ++moment) {
    SCOPED_TRACE(moment);
    Begin();
    origin_.Move("a.accounts", "a.previous");
    origin_.Move("a.staging", "a.accounts");
    has_lived = RunTool(moment) ? 1 : 0;
    origin_.Move("a.accounts", "a.staging");
    origin_.Move("a.previous", "a.accounts");
    Finish();
  }
}

TEST_P(SchemaMirrorTest, TheOperatorsIndexStaysWithItsCollection) {
  for (int moment = 0, has_lived = 0; has_lived == 0 && !HasFailure(); ++moment) {
    Begin();
    AddIndex(&target_.catalog.at("a.staging"));
    origin_.Move("a.staging", "a.accounts");
    has_lived = RunTool(moment) ? 1 : 0;
    origin_.Move("a.accounts", "a.staging");
    ASSERT_TRUE(RunTool(-1, 3));
    EXPECT_EQ(target_.catalog.at("a.staging").indexes.size(), 2U) << moment;
  }
}

TEST_P(SchemaMirrorTest, EndsEqualAfterAnyChangesKillsAndRefusals) {
  for (uint64_t seed = 0; seed < 300 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    const auto any_name = [&] { return std::array{"a.accounts", "a.previous", "a.staging"}[random.Below(3)]; };
    Begin();
    for (int step = 0; step < 20; ++step) {
      const std::string name = any_name();
      const auto found = origin_.catalog.find(name);
      if (found == origin_.catalog.end()) {
        Add(name);
      } else if (random.OneIn(2)) {
        origin_.Move(name, any_name());
      } else if (random.OneIn(4)) {
        origin_.catalog.erase(found);
      } else {
        found->second.indexes.clear();
        AddIndex(&found->second);
      }
      target_.refuses = random.OneIn(6);
      if (random.OneIn(2)) RunTool(static_cast<int>(random.Below(24)), 2);
    }
    Finish();
  }
}

INSTANTIATE_TEST_SUITE_P(BothWays, SchemaMirrorTest, ::testing::Values(Phase::kFollowing, Phase::kSwitched));

}  // namespace
}  // namespace terrane::cutover::mongodb
