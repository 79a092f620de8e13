// Runs the application's reads on both sides, and judges Terrane's answers by query shape. Writes nothing.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "tools/cutover/mongodb/deployment.h"
#include "tools/cutover/mongodb/shadow/read.h"

namespace terrane::cutover::mongodb {

struct ShapeReport {
  int64_t calls = 0;
  int64_t replayed = 0;
  int64_t judged = 0;  // MongoDB has refused the others, or its own answer did not stay the same
  // Sentences; empty: none was found.
  std::string refused, different, missing_index;
  std::vector<double> mongodb_ms, terrane_ms;

  double MedianOfMongodb() const;
  double MedianOfTerrane() const;
  bool IsSlower() const;
  bool HasFinding() const { return !refused.empty() || !different.empty() || !missing_index.empty() || IsSlower(); }
};

struct ShadowOptions {
  int64_t samples = 20;                       // of each shape
  std::function<absl::Status()> await_round;  // see ComparisonOptions
};

// Not thread-safe.
class Shadow {
 public:
  static constexpr size_t kMostShapes = 10'000;

  // `terrane` is connected to the port for MongoDB's drivers. Both outlive it.
  Shadow(MongoConnection& mongodb, MongoConnection& terrane, ShadowOptions options)
      : mongodb_(mongodb), terrane_(terrane), options_(std::move(options)) {}

  // An error means that a side is away, or refuses the user.
  absl::Status Replay(const ShadowRead& read);

  const std::map<std::string, ShapeReport>& shapes() const { return shapes_; }
  // Of shapes beyond kMostShapes.
  int64_t left_out() const { return left_out_; }

 private:
  absl::Status JudgeAnswer(const ShadowRead& read, ShapeReport* report);
  std::string MissingIndex(const ShadowRead& read);

  MongoConnection &mongodb_, &terrane_;
  const ShadowOptions options_;
  std::map<std::string, ShapeReport> shapes_;
  int64_t left_out_ = 0;
};

}  // namespace terrane::cutover::mongodb
