// Runs flows over collections that are divided into ranges, as a proxy does.
#pragma once

#include <algorithm>
#include <initializer_list>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "document/pipeline/flow.h"
#include "pipelines.h"

namespace terrane::query {

// Each range has three documents. The flow must wait before each one, and is asked to pause whenever it can.
class RangesHost : public FlowHost {
 public:
  explicit RangesHost(MemoryCollections collections) : collections_(std::move(collections)) {}

  std::unique_ptr<Source> Read(const std::string& collection, const Pipeline& part) override {
    filters.push_back(StrCat(collection, " ", document::ToRelaxedJson(part.filter())));
    return std::make_unique<Ranges>(&collections_[collection], Pipeline::FromBson(part.ToBson()).value(), &ranges_read);
  }
  bool WantsPause() override { return true; }
  int64_t Examined() const override { return examined_by_read * std::ssize(filters); }

  int64_t examined_by_read = 0;
  std::vector<std::string> filters;  // of each Read, after the name of its collection
  size_t ranges_read = 0;

 private:
  class Ranges : public Source {
   public:
    Ranges(const std::vector<std::string>* documents, Pipeline part, size_t* count)
        : documents_(*documents), part_(std::move(part)), count_(*count) {}

    absl::StatusOr<Pulled> Pull(std::string* document) override {
      if (taken_ < page_.size()) {
        *document = page_[taken_++];
        return Pulled::kDocument;
      }
      if (next_ == std::ssize(documents_)) return Pulled::kEnd;
      const ptrdiff_t first = std::exchange(next_, std::min(next_ + 3, std::ssize(documents_)));
      const RunSettings settings{.seed = ++count_, .check = {}};
      TERRANE_ASSIGN_OR_RETURN(page_,
                               RunOver(part_, {documents_.begin() + first, documents_.begin() + next_}, settings));
      taken_ = 0;
      return Pulled::kWaiting;
    }

   private:
    const std::vector<std::string>& documents_;
    const Pipeline part_;
    size_t& count_;
    ptrdiff_t next_ = 0;
    std::vector<std::string> page_;
    size_t taken_ = 0;
  };

  MemoryCollections collections_;
};

// `from` is a FlowHost or MemoryCollections.
template <typename From>
absl::StatusOr<std::vector<std::string>> PullAll(std::string_view json, From* from,
                                                 RunSettings settings = {.check = {}}) {
  TERRANE_ASSIGN_OR_RETURN(const Pipeline pipeline, ParsePipeline(json));
  Flow flow(pipeline, std::move(settings), from);
  std::vector<std::string> results;
  for (std::string result;;) {
    TERRANE_ASSIGN_OR_RETURN(const Pulled pulled, flow.Pull(&result));
    if (pulled == Pulled::kEnd) return results;
    if (pulled == Pulled::kDocument) results.push_back(result);
  }
}

// Each case must have its outcome with and without ranges. `other` are the documents of the collection "b".
inline void CheckFlows(std::string_view other, std::initializer_list<PipelineCase> cases) {
  for (const PipelineCase& c : cases) {
    const std::string expected = c.expected[0] == '[' ? ToText(DocumentsOf(c.expected)) : c.expected;
    const MemoryCollections collections = {{"", DocumentsOf(c.documents)}, {"b", DocumentsOf(other)}};
    RangesHost host(collections);
    EXPECT_EQ(ToText(PullAll(c.pipeline, &collections)), expected) << c.pipeline;
    EXPECT_EQ(ToText(PullAll(c.pipeline, &host)), expected) << c.pipeline;
  }
}

}  // namespace terrane::query
