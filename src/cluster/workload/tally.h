// The sum of some requests: by shape, by index and by time. Its memory is bounded. Pure; not thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "absl/container/btree_map.h"
#include "absl/container/node_hash_map.h"
#include "absl/functional/function_ref.h"
#include "cluster/workload/query_shape.h"
#include "common/base/clock.h"
#include "common/base/search_work.h"
#include "terrane/v1/workload.pb.h"

namespace terrane::workload {

inline constexpr std::chrono::seconds kLoadStep(5);
inline constexpr std::chrono::hours kLoadHistory(1);

struct EndedRequest {
  WallTime ended{};
  std::chrono::microseconds lasted{};
  bool writes = false;
  bool failed = false;
  bool continues = false;  // a cursor
  std::string_view application;
  SearchWork work;
  const Query* query = nullptr;  // set: its update counts
};

class Tally {
 public:
  static constexpr size_t kMostShapes = 2000;
  static constexpr size_t kMostIndexes = 500'000;
  using Queries = absl::node_hash_map<std::string, v1::QueryStatistics>;
  using Uses = absl::btree_map<std::pair<uint32_t, uint32_t>, int64_t>;  // by collection and index

  // `key` is KeyOf(shape()). Only a new key needs the shape.
  void Add(std::string_view key, absl::FunctionRef<v1::QueryShape()> shape, const EndedRequest& request);
  void AddRefused(WallTime now, int64_t requests);
  void Add(const v1::WorkloadFigures& figures);
  // Adds to what `figures` has.
  void WriteTo(v1::WorkloadFigures* figures) const;

  void ForgetQueries();
  // Forgets the indexes of dropped collections. It looks only when their number has doubled, so call it as often as you like.
  void ForgetDropped(const std::function<bool(uint32_t collection)>& exists);

  bool empty() const { return queries_.empty() && load_.empty() && uses_.empty(); }
  const Queries& queries() const { return queries_; }
  int64_t forgotten_calls() const { return forgotten_calls_; }
  const Uses& uses() const { return uses_; }
  const std::map<int64_t, v1::LoadSample>& load() const { return load_; }

 private:
  v1::QueryFigures& FiguresOf(std::string_view key, absl::FunctionRef<v1::QueryShape()> shape);
  void MakeRoom();
  v1::LoadSample& SampleAt(WallTime time);
  void AddUses(uint32_t collection, uint32_t index, int64_t uses);

  Queries queries_;
  int64_t forgotten_calls_ = 0;
  Uses uses_;
  size_t existing_indexes_ = 0;
  std::map<int64_t, v1::LoadSample> load_;  // by began_ms
};

// Such as "index customer_1, sort". Empty: there was no search.
std::string PlanOf(const v1::QueryFigures& figures);
std::string PlanOf(const SearchWork& work);

}  // namespace terrane::workload
