// Metrics in the text format of Prometheus. Each part keeps its own figures, and writes them to a page when asked.
//
//   metrics::Source source([this](metrics::Page* page) {
//     page->Counter("terrane_shard_reads_total", "Requests that have read documents.", {{"shard", name}}, reads);
//   });
//
// Names begin with terrane_ and end in their base unit. docs/reference/metrics.md lists them.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace terrane::metrics {

struct DurationScale {
  // The upper bounds of the buckets. One more bucket takes the rest.
  static constexpr std::array<double, 16> kSeconds = {0.00005, 0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01,
                                                      0.025,   0.05,   0.1,     0.25,   0.5,   1,      2.5,   10};
  static size_t BucketOf(double seconds);
};

// The figures of a histogram of durations. Not thread-safe.
struct Durations {
  void Record(std::chrono::nanoseconds duration);
  Durations& operator+=(const Durations& other);

  std::array<int64_t, DurationScale::kSeconds.size() + 1> counts{};
  double seconds = 0;
};

using Labels = std::vector<std::pair<std::string_view, std::string_view>>;

// Collects samples, and keeps those with the same name together. Not thread-safe.
class Page {
 public:
  template <typename Number>
  void Counter(std::string_view name, std::string_view help, const Labels& labels, Number value) {
    AppendSample(name, labels, static_cast<double>(value), Family(name, "counter", help));
  }
  template <typename Number>
  void Gauge(std::string_view name, std::string_view help, const Labels& labels, Number value) {
    AppendSample(name, labels, static_cast<double>(value), Family(name, "gauge", help));
  }
  void Histogram(std::string_view name, std::string_view help, const Labels& labels, const Durations& durations);
  std::string Text() const;

 private:
  std::string* Family(std::string_view name, std::string_view type, std::string_view help);
  static void AppendSample(std::string_view name, const Labels& labels, double value, std::string* out);

  std::map<std::string, std::string, std::less<>> families_;
};

// While this object exists, each Scrape calls `write`. The destructor waits for a running call.
class Source {
 public:
  explicit Source(std::function<void(Page*)> write);
  ~Source();
  Source(const Source&) = delete;
  Source& operator=(const Source&) = delete;

 private:
  const std::function<void(Page*)> write_;
};

// The metrics of all sources of this process. Thread-safe; may block.
std::string Scrape();

}  // namespace terrane::metrics
