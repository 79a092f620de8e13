#include "common/runtime/metrics.h"

#include <charconv>
#include <set>

#include "common/base/buckets.h"
#include "common/base/mutex.h"
#include "common/base/strings.h"

namespace terrane::metrics {
namespace {

struct Sources {
  Mutex mutex;
  std::set<const std::function<void(Page*)>*> writers ABSL_GUARDED_BY(mutex);
};

// Never destroyed, because a source may live until the process ends.
Sources& AllSources() {
  static auto* sources = new Sources();
  return *sources;
}

std::string NumberText(double value) {
  std::array<char, 400> text{};  // the longest double without an exponent
  return {text.data(), std::to_chars(text.begin(), text.end(), value, std::chars_format::fixed).ptr};
}

void AppendLabelValue(std::string_view value, std::string* out) {
  for (const char c : value) {
    if (c == '\\' || c == '"' || c == '\n') out->push_back('\\');
    out->push_back(c == '\n' ? 'n' : c);
  }
}

}  // namespace

size_t DurationScale::BucketOf(double seconds) {
  size_t bucket = 0;
  while (bucket < kSeconds.size() && seconds > kSeconds[bucket]) ++bucket;
  return bucket;
}

void Durations::Record(std::chrono::nanoseconds duration) {
  const double value = std::chrono::duration<double>(duration).count();
  Buckets<DurationScale>::Record(value, &counts);
  seconds += value;
}

Durations& Durations::operator+=(const Durations& other) {
  Buckets<DurationScale>::Merge(other.counts, &counts);
  seconds += other.seconds;
  return *this;
}

std::string* Page::Family(std::string_view name, std::string_view type, std::string_view help) {
  std::string& family = families_[std::string(name)];
  if (family.empty()) family = StrCat("# HELP ", name, " ", help, "\n# TYPE ", name, " ", type, "\n");
  return &family;
}

void Page::AppendSample(std::string_view name, const Labels& labels, double value, std::string* out) {
  out->append(name);
  for (size_t i = 0; i < labels.size(); ++i) {
    StrAppend(out, i == 0 ? "{" : ",", labels[i].first, "=\"");
    AppendLabelValue(labels[i].second, out);
    out->append(i + 1 == labels.size() ? "\"}" : "\"");
  }
  StrAppend(out, " ", NumberText(value), "\n");
}

void Page::Histogram(std::string_view name, std::string_view help, const Labels& labels, const Durations& durations) {
  std::string* const family = Family(name, "histogram", help);
  int64_t count = 0;
  for (size_t i = 0; i < durations.counts.size(); ++i) {
    count += durations.counts[i];
    const std::string bound = i < DurationScale::kSeconds.size() ? NumberText(DurationScale::kSeconds[i]) : "+Inf";
    Labels with_bound = labels;
    with_bound.emplace_back("le", bound);
    AppendSample(StrCat(name, "_bucket"), with_bound, static_cast<double>(count), family);
  }
  AppendSample(StrCat(name, "_sum"), labels, durations.seconds, family);
  AppendSample(StrCat(name, "_count"), labels, static_cast<double>(count), family);
}

std::string Page::Text() const {
  std::string text;
  for (const auto& [name, family] : families_) text += family;
  return text;
}

Source::Source(std::function<void(Page*)> write) : write_(std::move(write)) {
  Sources& sources = AllSources();
  const MutexLock lock(sources.mutex);
  sources.writers.insert(&write_);
}

Source::~Source() {
  Sources& sources = AllSources();
  const MutexLock lock(sources.mutex);
  sources.writers.erase(&write_);
}

std::string Scrape() {
  Page page;
  Sources& sources = AllSources();
  const MutexLock lock(sources.mutex);
  for (const auto* write : sources.writers) (*write)(&page);
  return page.Text();
}

}  // namespace terrane::metrics
