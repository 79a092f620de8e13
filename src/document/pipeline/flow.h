// Executes a whole pipeline, with the stages that read other collections. Unlike a Run, a flow asks for its documents:
//
//   Flow flow(pipeline, settings, &host);
//   flow.Pull(&document)    kDocument: a result. kEnd: there is none left. kWaiting: call again when the host is ready
//
// It cuts each pipeline that it meets into a part for the shards and the rest, and asks the host for the results of the
// first part. $out and $merge are left to the caller (output.h).
//
// After an error the flow is over. Not thread-safe. Waits for nothing but temporary files.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "document/pipeline/pipeline.h"
#include "document/pipeline/run.h"

namespace terrane::query {

enum class Pulled { kDocument, kWaiting, kEnd };

// Gives documents one by one. It can be destroyed before its end.
class Source {
 public:
  Source() = default;
  Source(const Source&) = delete;
  Source& operator=(const Source&) = delete;
  virtual ~Source() = default;

  // Sets `document` if it returns kDocument. After kWaiting it may be called again at any time.
  virtual absl::StatusOr<Pulled> Pull(std::string* document) = 0;
};

// Gives the documents, which must outlive it.
std::unique_ptr<Source> SourceOf(std::vector<std::string_view> documents);

// The matches of a filter in an order. Documents, filter and order are BSON.
struct SortedRead {
  std::string filter;
  bool keeps_failures = false;  // also the documents for which $expr fails
  int64_t now_ms = 0;
  std::string sort;       // empty: by the hinted index, as preferred, or in the natural order
  std::string preferred;  // from FlowHost::PreferredOrder
  int64_t skip = 0;
  int64_t limit = 0;             // 0: none
  std::string projection;        // empty: whole documents
  std::string distinct;          // not empty: only the first document for each value of this field is needed
  bool descending_keys = false;  // where the host keeps ties in the order of their keys: the last one comes first
  bool is_paced = false;         // the host reads only what the batch needs
  bool in_key_order = false;     // only with is_paced
};
// The source of such a read may end with this error before its first document.
absl::Status NoOrder();

// The results of a pipeline over another collection or view.
struct View {
  std::string source;  // as FlowHost::Read names it
  Pipeline pipeline;
};

// What is left of a batch, in documents or bytes.
struct Allowance {
  // How much a source takes next from its input, after `taken` for this batch. That grows if later stages drop documents.
  int64_t Next(int64_t taken) const {
    return std::max<int64_t>(1, taken < whole ? std::min(left, whole - taken) : std::max(left, taken - whole));
  }

  int64_t whole = 0;
  int64_t left = 0;
};

// For a cursor whose batches must show the writes before them.
struct Pace {
  bool only_finds = false;  // other pipelines do better on the shards, and may read ahead
  uint64_t batch = 0;       // counts from 1
  uint64_t changes = 0;     // grows with the writes of the cursor's transaction
  Allowance documents;
  Allowance bytes;
};

class FlowHost {
 public:
  virtual ~FlowHost() = default;

  // The results of `part` for each range of a collection, as Pipeline::SplitForShards describes it. `collection` is a
  // name without its database; empty: the pipeline's own. Another collection that does not exist is empty.
  virtual std::unique_ptr<Source> Read(const std::string& collection, const Pipeline& part) = 0;
  // nullopt: it is no view. `reader` is the pipeline that wants to read it.
  virtual absl::StatusOr<std::optional<View>> ViewOf(const std::string& /*collection*/, const Pipeline& /*reader*/) {
    return std::nullopt;
  }
  // Null: the flow must sort.
  virtual std::unique_ptr<Source> ReadSorted(const std::string& /*collection*/, const SortedRead& /*read*/) {
    return nullptr;
  }
  // Whether the documents should come in the order of a hinted index.
  virtual bool HasHintedOrder(const std::string& /*collection*/) const { return false; }
  // For a read without a sort and a hint: the order of the index that suits its filter. Empty: the key order.
  virtual std::string PreferredOrder(const std::string& /*collection*/, const SortedRead& /*read*/) const { return ""; }
  // Whether the keys of these matches lack the order of `_id` that applications expect. ReadSorted without a sort gives it.
  virtual bool LacksNaturalOrder(const std::string& /*collection*/, const SortedRead& /*read*/) const { return false; }
  // For explain: what runs here after the last Read or ReadSorted.
  virtual void NoteMerge(const std::string& /*collection*/, const Pipeline& /*merge*/) {}
  // How many documents and index entries the shards have examined for the pages that the flow has asked for. Only for
  // choosing the cheaper of two ways to the same results.
  virtual int64_t Examined() const { return 0; }
  // Null: the flow may read ahead.
  virtual const Pace* pace() const { return nullptr; }
  // Asked now and then. True: Pull returns kWaiting soon, so that the thread can do other work.
  virtual bool WantsPause() = 0;
};

// Documents by the names of their collections, as FlowHost::Read takes them.
using MemoryCollections = std::map<std::string, std::vector<std::string>, std::less<>>;

class Flow {
 public:
  // `host` must outlive this object.
  Flow(const Pipeline& pipeline, RunSettings settings, FlowHost* host);
  // Reads `collections`, which must outlive this object, and never waits.
  Flow(const Pipeline& pipeline, RunSettings settings, const MemoryCollections* collections);
  ~Flow();
  Flow(const Flow&) = delete;
  Flow& operator=(const Flow&) = delete;

  // Errors are those of Run::Add and of the host's sources.
  absl::StatusOr<Pulled> Pull(std::string* document);

  // How much all stages hold now.
  int64_t memory_bytes() const;

 private:
  struct Parts;
  std::unique_ptr<Parts> parts_;
};

}  // namespace terrane::query
