// Runs pipelines that are written as JSON.
#pragma once

#include <gtest/gtest.h>

#include <string>
#include <string_view>
#include <vector>

#include "common/base/status.h"
#include "document/extended_json.h"
#include "document/pipeline/pipeline.h"
#include "document/pipeline/run.h"
#include "document/value.h"

namespace terrane::query {

inline constexpr int64_t kNow = 1'700'000'000'123;

inline document::Value FromJson(std::string_view json) {
  absl::StatusOr<document::Value> value = document::ValueFromJson(json, document::JsonMode::kQuery);
  EXPECT_TRUE(value.ok()) << json << ": " << value.status();
  return value.ok() ? *value : document::Value();
}

// The documents of a JSON array.
inline std::vector<std::string> DocumentsOf(std::string_view json) {
  std::vector<std::string> documents;
  const document::Value array = FromJson(json);
  for (const document::Field& field : document::Fields(array.view().AsDocument())) {
    documents.emplace_back(field.value.AsDocument());
  }
  return documents;
}

inline absl::StatusOr<Pipeline> ParsePipeline(std::string_view json) {
  return Pipeline::Parse(FromJson(json).view().AsDocument(), kNow);
}

inline absl::StatusOr<std::vector<std::string>> RunOver(const Pipeline& pipeline,
                                                        const std::vector<std::string>& documents,
                                                        RunSettings settings = {.check = {}}) {
  std::vector<std::string> results;
  Run run(pipeline, std::move(settings), [&](std::string_view document) { results.emplace_back(document); });
  for (const std::string& document : documents) TERRANE_RETURN_IF_ERROR(run.Add(document));
  TERRANE_RETURN_IF_ERROR(run.Finish());
  return results;
}

inline std::string ToText(const absl::StatusOr<std::vector<std::string>>& documents) {
  if (!documents.ok()) return std::string(MessageOf(documents.status()));
  std::string text;
  for (const std::string& document : *documents) text += document::ToCanonicalJson(document) + "\n";
  return text;
}

// The results as text, or the message of the error.
inline std::string Outcome(std::string_view documents, std::string_view pipeline) {
  const absl::StatusOr<Pipeline> parsed = ParsePipeline(pipeline);
  if (!parsed.ok()) return std::string(MessageOf(parsed.status()));
  return ToText(RunOver(*parsed, DocumentsOf(documents)));
}

struct PipelineCase {
  const char* documents;
  const char* pipeline;
  const char* expected;  // an array of documents, or the message of the error
};

inline void CheckPipelines(std::initializer_list<PipelineCase> cases) {
  for (const PipelineCase& c : cases) {
    const std::string expected = c.expected[0] == '[' ? ToText(DocumentsOf(c.expected)) : c.expected;
    EXPECT_EQ(Outcome(c.documents, c.pipeline), expected) << c.pipeline << " over " << c.documents;
  }
}

}  // namespace terrane::query
