#include "tools/cutover/state.h"

#include <algorithm>
#include <type_traits>

#include "absl/strings/escaping.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/extended_json.h"
#include "document/key_encoding.h"
#include "document/utf8.h"

namespace terrane::cutover {
namespace {

using document::Type;
using document::Value;
using document::ValueView;

constexpr size_t kLongestReason = 300;

// Each of these names the stored fields once, for writing and for reading.
template <typename T, typename Visit>
void VisitProblem(T& problem, Visit& visit) {
  visit("id", problem.id);
  visit("reason", problem.reason);
}

template <typename T, typename Visit>
void VisitTrigger(T& trigger, Visit& visit) {
  visit("name", trigger.name);
  visit("sql_mode", trigger.sql_mode);
  visit("definition", trigger.definition);
  visit("charset", trigger.charset);
  visit("collation", trigger.collation);
}

template <typename T, typename Visit>
void VisitProgress(T& progress, Visit& visit) {
  visit("collection_id", progress.collection_id);
  visit("fingerprint", progress.fingerprint);
  visit("step", progress.step);
  visit("after", progress.after);
  visit("token", progress.token);
  visit("rows", progress.rows);
  visit("documents", progress.documents);
  visit("estimate", progress.estimate);
  visit("again", progress.again);
  visit("reason", progress.reason);
  visit("indexed", progress.indexed);
  visit("more_problems", progress.more_problems);
}

template <typename T, typename Visit>
void VisitState(T& state, Visit& visit) {
  visit("id", state.id);
  visit("rules", state.rules);
  visit("phase", state.phase);
  visit("settled", state.settled);
  visit("marked", state.marked);
  visit("file", state.position.file);
  visit("offset", state.position.offset);
  visit("number", state.number);
  visit("token", state.token);
  visit("stopped", state.stopped);
  visit("rounds", state.rounds);
  visit("equal_ms", state.equal_ms);
  visit("stored_ms", state.stored_ms);
  visit("rows_per_second", state.rows_per_second);
  visit("closed_ms", state.closed_ms);
  visit("pause_ms", state.pause_ms);
  visit("answered", state.answered);
  visit("refusal", state.refusal);
}

// A state of version 0.1 may lack these.
template <typename T, typename Visit>
void VisitLaterFields(T& state, Visit& visit) {
  visit("obstacles", state.obstacles);
  visit("forced_back", state.forced_back);
}

// A cutover from MySQL lacks these.
template <typename T, typename Visit>
void VisitMongodbProgress(T& progress, Visit& visit) {
  visit("source_id", progress.source_id);
  visit("was_empty", progress.was_empty);
  visit("ranges", progress.ranges);
  visit("indexes", progress.indexes);
}

template <typename T, typename Visit>
void VisitMongodbState(T& state, Visit& visit) {
  visit("source", state.source);
  visit("source_token", state.source_token);
  visit("gate", state.gate);
  visit("users", state.users);
  visit("foreign_writes", state.foreign_writes);
  visit("last_foreign_write", state.last_foreign_write);
  visit("slowed", state.slowed);
}

Value ElementOf(const std::string& text) {
  return document::IsUtf8(text) ? Value::String(text) : Value::Binary(text);
}

Value ElementOf(const Range& range) {
  return Value::Document(document::Builder().Append("from", range.from).Append("until", range.until).Finish());
}

struct StateWriter {
  document::Builder fields;

  template <typename T>
  void operator()(std::string_view name, const T& value) {
    if constexpr (std::is_enum_v<T>) {
      fields.Append(name, static_cast<int64_t>(value));
    } else if constexpr (std::is_same_v<T, std::string>) {
      fields.Append(name, ElementOf(value));
    } else {
      fields.Append(name, value);
    }
  }

  template <typename T>
  void operator()(std::string_view name, const std::vector<T>& values) {
    document::ArrayBuilder array;
    for (const T& value : values) array.Add(ElementOf(value));
    fields.Append(name, array);
  }
};

struct StateReader {
  std::string_view fields;
  std::string* damaged;

  template <typename T>
  void operator()(std::string_view name, T& target) const {
    const std::optional<ValueView> value = document::FindDirect(fields, name);
    if (!value || !Take(*value, target)) *damaged = name;
  }

  std::vector<StateReader> List(std::string_view name) const {
    std::vector<StateReader> list;
    const std::optional<ValueView> array = document::FindDirect(fields, name);
    if (!array || array->type() != Type::kArray) {
      *damaged = name;
      return list;
    }
    for (const document::Field& element : document::Fields(array->AsDocument()))
      list.push_back({element.value.IsContainer() ? element.value.AsDocument() : "", damaged});
    return list;
  }

  template <typename T>
  static bool Take(ValueView value, std::vector<T>& target) {
    if (value.type() != Type::kArray) return false;
    for (const document::Field& element : document::Fields(value.AsDocument())) {
      if (!Take(element.value, target.emplace_back())) return false;
    }
    return true;
  }

  template <typename T>
  static bool Take(ValueView value, T& target) {
    if constexpr (std::is_same_v<T, Value>) {
      target = Value(value);
    } else if constexpr (std::is_same_v<T, Range>) {
      if (value.type() != Type::kDocument) return false;
      const auto from = document::FindDirect(value.AsDocument(), "from");
      const auto until = document::FindDirect(value.AsDocument(), "until");
      if (!from || !until) return false;
      target = {Value(*from), Value(*until)};
    } else if constexpr (std::is_same_v<T, std::string>) {
      if (value.type() != Type::kString && value.type() != Type::kBinary) return false;
      target = value.type() == Type::kString ? value.AsString() : value.AsBinary();
    } else if constexpr (std::is_same_v<T, bool>) {
      if (value.type() != Type::kBool) return false;
      target = value.AsBool();
    } else {
      if (value.type() != Type::kInt64) return false;
      target = static_cast<T>(value.AsInt64());
    }
    return true;
  }
};

document::ArrayBuilder ArrayOfTriggers(const std::vector<SavedTrigger>& triggers) {
  document::ArrayBuilder array;
  for (const SavedTrigger& trigger : triggers) {
    StateWriter writer;
    VisitTrigger(trigger, writer);
    array.Add(writer.fields);
  }
  return array;
}

std::vector<SavedTrigger> TriggersIn(const StateReader& reader) {
  std::vector<SavedTrigger> triggers;
  for (const StateReader& trigger : reader.List("triggers")) VisitTrigger(triggers.emplace_back(), trigger);
  return triggers;
}

}  // namespace

std::string_view NameOf(Phase phase) {
  constexpr std::string_view kNames[] = {"following", "switching", "switched", "going back"};
  return kNames[static_cast<int>(phase)];
}

void Progress::Restart(std::string why) {
  step = Step::kRows;
  after = Value::Null();
  token.clear();
  rows = documents = 0;
  ranges.clear();
  again = more_problems = was_empty = false;
  reason = std::move(why);
}

void Progress::Redo(std::string why) {
  if (step == Step::kDone) return Restart(std::move(why));
  if (step == Step::kRows && rows == 0 && ranges.empty() && !was_empty) return;
  again = true;
  reason = std::move(why);
}

void Progress::Report(ValueView id, std::string_view why) {
  std::string key = document::EncodeKey(id);
  if (problems.size() >= kMostProblems && !problems.contains(key)) {
    more_problems = true;
    return;
  }
  why = document::Utf8Prefix(why, kLongestReason);
  problems[std::move(key)] = {Value(id), document::IsUtf8(why) ? std::string(why) : absl::CHexEscape(ToAbsl(why))};
}

void Progress::Resolve(ValueView id) {
  if (!problems.empty()) problems.erase(document::EncodeKey(id));
}

bool State::HasPasses() const {
  return std::any_of(collections.begin(), collections.end(),
                     [](const auto& entry) { return entry.second.step != Progress::Step::kDone; });
}

void State::RestartPasses(const std::string& why) {
  for (auto& [name, progress] : collections) progress.Restart(why);
}

std::string State::FirstProblem() const {
  if (!obstacles.empty()) return obstacles.front();
  for (const auto& [name, progress] : collections) {
    if (progress.problems.empty()) continue;
    const Problem& problem = progress.problems.begin()->second;
    return StrCat(name, " _id ", document::ToRelaxedJson(problem.id), ": ", problem.reason);
  }
  return "";
}

int64_t State::CopiedBackMs() const {
  return CopiesToTerrane() || HasPasses() || !FirstProblem().empty() ? 0 : equal_ms;
}

std::string EncodeTriggers(const std::vector<SavedTrigger>& triggers) {
  return document::Builder().Append("triggers", ArrayOfTriggers(triggers)).Finish();
}

absl::StatusOr<std::vector<SavedTrigger>> DecodeTriggers(std::string_view bson) {
  std::string damaged;
  std::vector<SavedTrigger> triggers = TriggersIn({bson, &damaged});
  if (!damaged.empty()) return DataLoss("the saved triggers have no valid field \"", damaged, "\"");
  return triggers;
}

std::string EncodeState(const State& state) {
  document::ArrayBuilder collections;
  for (const auto& [name, progress] : state.collections) {
    document::ArrayBuilder problems;
    for (const auto& [key, problem] : progress.problems) {
      StateWriter writer;
      VisitProblem(problem, writer);
      problems.Add(writer.fields);
    }
    StateWriter writer;
    writer("name", name);
    VisitProgress(progress, writer);
    if (state.source != kMysql) VisitMongodbProgress(progress, writer);
    if (!progress.renamed_to.empty()) writer("renamed_to", progress.renamed_to);
    collections.Add(writer.fields.Append("problems", problems));
  }
  StateWriter writer;
  VisitState(state, writer);
  VisitLaterFields(state, writer);
  if (state.source != kMysql) VisitMongodbState(state, writer);
  return writer.fields.Append("triggers", ArrayOfTriggers(state.triggers)).Append("collections", collections).Finish();
}

absl::StatusOr<State> DecodeState(std::string_view bson) {
  std::string damaged;
  const StateReader reader{bson, &damaged};
  State state;
  VisitState(state, reader);
  const auto if_present = [&](std::string_view name, auto& target) {
    if (document::FindDirect(bson, name)) reader(name, target);
  };
  VisitLaterFields(state, if_present);
  if (document::FindDirect(bson, "source")) VisitMongodbState(state, reader);
  if (state.phase < Phase::kFollowing || state.phase > Phase::kGoingBack) damaged = "phase";
  state.triggers = TriggersIn(reader);
  for (const StateReader& collection : reader.List("collections")) {
    std::string name;
    collection("name", name);
    Progress& progress = state.collections[name];
    VisitProgress(progress, collection);
    if (state.source != kMysql) VisitMongodbProgress(progress, collection);
    if (document::FindDirect(collection.fields, "renamed_to")) collection("renamed_to", progress.renamed_to);
    if (progress.step < Progress::Step::kRows || progress.step > Progress::Step::kDone) damaged = "step";
    for (const StateReader& stored : collection.List("problems")) {
      Problem problem;
      VisitProblem(problem, stored);
      progress.problems[document::EncodeKey(problem.id)] = problem;
    }
  }
  if (!damaged.empty()) return DataLoss("the state of the cutover has no valid field \"", damaged, "\"");
  return state;
}

}  // namespace terrane::cutover
