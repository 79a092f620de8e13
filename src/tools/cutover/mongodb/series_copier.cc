#include "tools/cutover/mongodb/series_copier.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/hash/hash.h"
#include "common/base/status.h"
#include "document/key_encoding.h"
#include "document/measurement.h"
#include "tools/importer/measurements.h"

namespace terrane::cutover::mongodb {
namespace {

// Equal for measurements that MongoDB cannot tell apart.
std::string ComparedForm(std::string_view measurement, const v1::TimeSeries& series) {
  return document::WithSortedMeta(tools::StoredMeasurement(measurement, series), series.meta_field());
}

DocumentWrite WriteOfMeasurement(DocumentWrite::Kind kind, std::string measurement, std::string_view shard_key) {
  document::Builder key;
  for (const document::Field& field : document::Fields(shard_key)) {
    if (field.name != "_id")
      key.Append(field.name, document::FindField(measurement, field.name).value_or(document::ValueView()));
  }
  DocumentWrite write{.kind = kind, .id = document::Value(IdOf(measurement)), .key = key.Finish()};
  write.document = std::move(measurement);
  return write;
}

std::string WhyRefused(const absl::Status& refusal) {
  if (!absl::IsAlreadyExists(refusal)) return std::string(MessageOf(refusal));
  return "another measurement has this _id. Delete one in MongoDB, or shard the time series in Terrane by fields in "
         "which "
         "they differ";
}

class SeriesComparer {
 public:
  SeriesComparer(const Copier& sides, const ComparisonOptions& options, Differences* result)
      : copier_(sides), series_(sides.from.options.time_series()), options_(options), result_(*result) {}

  absl::Status Run() {
    TimeSpan rest;
    for (bool is_done = false; !is_done;) {
      // One slice at a time would forget how wide the next may be.
      const MonotonicTime end = Clock::System()->Now() + std::chrono::seconds(1);
      TERRANE_ASSIGN_OR_RETURN(is_done, copier_.Compare(&rest, end, [this](SeriesCopier::Slice& slice) {
        result_.rows += slice.count;
        for (const auto& [key, versions] : ByName(slice)) Suspect(versions);
        return absl::OkStatus();
      }));
      TERRANE_RETURN_IF_ERROR(options_.progress(result_.rows));
      if (is_done || suspects_.IsFull())
        TERRANE_RETURN_IF_ERROR(suspects_.Judge([this](const Ids& names) { return LookAgain(names); }));
    }
    return absl::OkStatus();
  }

 private:
  struct Unmatched {
    document::Value name;
    std::multiset<std::string> of_mongodb, of_terrane;
  };

  std::map<std::string, Unmatched> ByName(const SeriesCopier::Slice& slice) const {
    std::map<std::string, Unmatched> all;
    const auto of = [&](const std::string& measurement) -> Unmatched& {
      const document::Value name = copier_.NameOf(measurement);
      return all.try_emplace(document::EncodeKey(name), Unmatched{name}).first->second;
    };
    for (const std::string& one : slice.missing) of(one).of_mongodb.insert(ComparedForm(one, series_));
    for (const std::string& one : slice.surplus) of(one).of_terrane.insert(ComparedForm(one, series_));
    return all;
  }

  void Suspect(const Unmatched& one) {
    const size_t hash = absl::HashOf(one.of_mongodb, one.of_terrane);
    if (one.of_terrane.empty()) return suspects_.Add(one.name, hash, &result_.missing, "");
    if (one.of_mongodb.empty()) return suspects_.Add(one.name, hash, &result_.extra, "");
    suspects_.Add(one.name, hash, &result_.different,
                  DifferentFields(*one.of_mongodb.begin(), *one.of_terrane.begin()));
  }

  absl::Status LookAgain(const Ids& names) {
    std::map<std::string, document::ValueView> equal;
    std::vector<TimeSpan> spans;
    for (const document::Value& name : names) {
      equal.emplace(document::EncodeKey(name), name);
      spans.push_back({copier_.TimeOfName(name), copier_.TimeOfName(name)});
    }
    const auto look = [&](SeriesCopier::Slice& slice) {
      for (const auto& [key, versions] : ByName(slice)) {
        if (equal.erase(key) > 0) Suspect(versions);
      }
      return absl::OkStatus();
    };
    for (TimeSpan span : Joined(std::move(spans), BucketSpanMs(series_)))
      TERRANE_RETURN_IF_ERROR(copier_.Compare(&span, MonotonicTime::max(), look).status());
    for (const auto& [key, name] : equal) suspects_.Clear(name);
    return absl::OkStatus();
  }

  const SeriesCopier copier_;
  const v1::TimeSeries& series_;
  const ComparisonOptions& options_;
  Differences& result_;
  Suspects suspects_{options_, &result_};
};

}  // namespace

document::Value SeriesCopier::NameOf(std::string_view measurement) const {
  document::Builder name = document::Builder().Append("_id", IdOf(measurement));
  if (series_.time_field() != "_id")
    name.Append(series_.time_field(), document::Value::Date(TimeOf(measurement, series_.time_field())));
  return document::Value::Document(name.Finish());
}

int64_t SeriesCopier::TimeOfName(document::ValueView name) const {
  return TimeOf(name.IsContainer() ? name.AsDocument() : "", series_.time_field());
}

absl::StatusOr<std::optional<int64_t>> SeriesCopier::FirstTime(const TimeSpan& span) const {
  const std::string filter = span.FilterOn(series_.time_field()).Finish();
  const std::string sort = document::Builder().Append(series_.time_field(), 1).Finish();
  std::optional<int64_t> first;
  const auto take = [&](const DocumentViews& found) {
    for (const std::string_view one : found)
      first = std::clamp(TimeOf(one, series_.time_field()), span.first, first.value_or(span.last));
    return absl::OkStatus();
  };
  TERRANE_RETURN_IF_ERROR(sides_.origin.ScanSorted(sides_.from, filter, sort, /*limit=*/1, take));
  TERRANE_RETURN_IF_ERROR(sides_.target.ScanSorted(sides_.to, filter, sort, /*limit=*/1, take));
  return first;
}

absl::StatusOr<Documents> SeriesCopier::Read(Side& side, const Schema& schema, TimeSpan* times) const {
  const std::string& field = series_.time_field();
  Documents all;
  size_t bytes = 0;
  bool is_full = false;
  const auto take = [&](const DocumentViews& found) {
    for (const std::string_view one : found) {
      is_full = bytes > kMostReadBytes && TimeOf(one, field) > TimeOf(all.back(), field);
      if (is_full) {
        times->last = TimeOf(one, field) - 1;
        return absl::CancelledError("");
      }
      bytes += all.emplace_back(one).size();
    }
    return absl::OkStatus();
  };
  const absl::Status status = side.ScanSorted(schema, times->FilterOn(field).Finish(),
                                              document::Builder().Append(field, 1).Finish(), /*limit=*/0, take);
  if (!is_full) TERRANE_RETURN_IF_ERROR(status);
  return all;
}

absl::StatusOr<SeriesCopier::Slice> SeriesCopier::ReadSlice(TimeSpan times) const {
  TERRANE_ASSIGN_OR_RETURN(Documents wanted, Read(sides_.origin, sides_.from, &times));
  TERRANE_ASSIGN_OR_RETURN(Documents stored, Read(sides_.target, sides_.to, &times));
  std::erase_if(wanted, [&](const std::string& one) { return TimeOf(one, series_.time_field()) > times.last; });
  Slice slice{.times = times, .count = std::ssize(wanted)};
  if (stored.empty()) {
    slice.missing = std::move(wanted);
    return slice;
  }
  absl::flat_hash_map<std::string, Documents> unmatched;
  for (std::string& one : stored) {
    Documents& twins = unmatched[ComparedForm(one, series_)];
    twins.push_back(std::move(one));
  }
  for (std::string& one : wanted) {
    const auto twins = unmatched.find(ComparedForm(one, series_));
    if (twins == unmatched.end() || twins->second.empty()) {
      slice.missing.push_back(std::move(one));
    } else {
      twins->second.pop_back();
    }
  }
  for (auto& [form, twins] : unmatched) std::ranges::move(twins, std::back_inserter(slice.surplus));
  std::ranges::sort(slice.surplus, {}, [this](const std::string& one) { return TimeOf(one, series_.time_field()); });
  return slice;
}

// MongoDB sorts all that a filter allows if it has a date before 1970 or after 2038. So slices begin narrow.
absl::StatusOr<bool> SeriesCopier::Compare(TimeSpan* rest, MonotonicTime end,
                                           const std::function<absl::Status(Slice&)>& take) const {
  for (int64_t width = BucketSpanMs(series_);;) {
    TimeSpan times = *rest;
    if (Later(times.first, width) < times.last) {
      TERRANE_ASSIGN_OR_RETURN(const std::optional<int64_t> first, FirstTime(times));
      if (!first) return true;
      times = {*first, std::min(times.last, Later(*first, width))};
    }
    TERRANE_ASSIGN_OR_RETURN(Slice slice, ReadSlice(times));
    TERRANE_RETURN_IF_ERROR(take(slice));
    if (slice.times.last == rest->last) return true;
    rest->first = slice.times.last + 1;
    if (Clock::System()->Now() >= end) return false;
    if (slice.times == times) width = Later(width, width);
  }
}

absl::Status SeriesCopier::Repair(Slice& slice, Outcome* outcome) const {
  std::vector<DocumentWrite> writes;
  for (std::string& one : slice.surplus)
    writes.push_back(WriteOfMeasurement(DocumentWrite::Kind::kDelete, std::move(one), sides_.to.shard_key));
  for (std::string& one : slice.missing)
    writes.push_back(WriteOfMeasurement(DocumentWrite::Kind::kInsert, std::move(one), ""));
  if (writes.empty()) return absl::OkStatus();
  TERRANE_RETURN_IF_ERROR(sides_.target.Write(sides_.to, &writes));
  for (const DocumentWrite& write : writes) {
    if (!write.refusal.ok()) {
      if (outcome->problems.size() <= Progress::kMostProblems)
        outcome->problems.push_back({NameOf(write.document), WhyRefused(write.refusal)});
    } else if (write.kind == DocumentWrite::Kind::kDelete && outcome->deleted) {
      outcome->deleted(write.id);
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> SeriesCopier::Equalize(TimeSpan* rest, MonotonicTime end, Outcome* outcome) const {
  const auto repair = [&](Slice& slice) { return Repair(slice, outcome); };
  return Compare(rest, end, [&](Slice& slice) -> absl::Status {
    outcome->count += slice.count;
    const bool deletes = !slice.surplus.empty();
    TERRANE_RETURN_IF_ERROR(repair(slice));
    // A delete in MongoDB may take further measurements, such as those with the same `_id`.
    TimeSpan again = slice.times;
    return deletes ? Compare(&again, MonotonicTime::max(), repair).status() : absl::OkStatus();
  });
}

absl::Status CompareSeries(const Copier& sides, const ComparisonOptions& options, Differences* result) {
  return SeriesComparer(sides, options, result).Run();
}

}  // namespace terrane::cutover::mongodb
