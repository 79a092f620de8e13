// Gives the documents with the terms of $text by their scores, the best first. It adds up the scores in the entries, and reads
// no document.
#include <algorithm>
#include <bit>
#include <memory_resource>

#include "absl/container/flat_hash_map.h"
#include "document/key_encoding.h"
#include "storage/planner/operators.h"

namespace terrane::search {

namespace {

// A pass over the entries adds up the scores of one share of the documents. There are as many shares as the memory demands.
// After all passes the best documents are known. If those are not enough, it begins again after the last one.
class ScoreScan final : public Operator {
 public:
  ScoreScan(Context* context, const Plan& plan)
      : context_(*context),
        scan_(*plan.branches[0][0]),
        after_(RankedStart(*context, plan)),
        room_(context->plans.query.sort_bytes) {
    row_.fetcher = &context->fetcher;
  }

  Step Next() override {
    if (share_ < shares_) return Collect();
    if (best_.empty()) {
      if (!left_out_) return Step::kEnd;
      after_.emplace().Assign(row_.place);
      Begin(shares_);
      return Step::kBusy;
    }
    std::ranges::pop_heap(best_, std::greater());
    given_ = std::move(best_.back());
    best_.pop_back();
    row_.place = PlaceOf(given_, &fields_);
    ++returned_;
    return Step::kRow;
  }

  void Explain(v1::PlanStage* stage) const override {
    stage->set_name("TEXT_OR");
    stage->set_returned(returned_);
    v1::PlanStage* const input = stage->add_inputs();
    ExplainScan({scan_}, input);
    input->set_entries(context_.entries);
  }

 private:
  struct Scored {
    double minus_score = 0;
    std::string key;  // shard key and id
    size_t shard_key_size = 0;
    auto operator<=>(const Scored&) const = default;  // NOLINT(modernize-use-nullptr)
  };
  // The bytes of its key are in keys_.
  struct Sum {
    double score = 0;
    size_t shard_key_size = 0;
  };
  static constexpr int64_t kBytesBesideKey = 48;

  static PlaceView PlaceOf(const Scored& one, std::string* fields) {
    fields->clear();
    document::AppendKeyDescending(document::Value::Double(-one.minus_score), fields);
    const std::string_view key = one.key;
    return {*fields, key.substr(0, one.shard_key_size), key.substr(one.shard_key_size)};
  }

  void Begin(size_t shares) {
    shares_ = shares;
    share_ = 0;
    best_.clear();
    left_out_.reset();
    BeginPass();
  }

  void BeginPass() {
    input_.reset();
    sums_.clear();
    keys_.release();
    bytes_ = 0;
  }

  // A score is positive, so its encoding is a tag and the bits of the double. All are inverted.
  double ScoreOfEntry() const {
    const std::string_view values = input_->values();
    const size_t begin = FirstStoredParts(values, scan_.parts, scan_.ranked_part.value_or(0) + 1).size();
    uint64_t bits = 0;
    for (const char byte : values.substr(begin + 1, sizeof(bits))) bits = bits << 8 | static_cast<uint8_t>(byte);
    return std::bit_cast<double>(~bits);
  }

  Step Collect() {
    if (input_ == nullptr) input_ = ReadEntries(&context_, {scan_});
    const Step step = input_->Next();
    if (step == Step::kRow) Add(input_->row().place);
    if (step == Step::kEnd) EndPass();
    return step == Step::kFailed ? step : Step::kBusy;
  }

  void Add(const PlaceView& place) {
    key_.assign(place.shard_key).append(place.id);
    if (shares_ > 1 && std::hash<std::string>()(key_) % shares_ != share_) return;
    const auto sum = sums_.lazy_emplace(std::string_view(key_), [&](const auto& make) {
      char* const kept = static_cast<char*>(keys_.allocate(key_.size(), 1));
      make(std::string_view(kept, key_.copy(kept, key_.size())), Sum{0, place.shard_key.size()});
      bytes_ += std::ssize(key_) + kBytesBesideKey;
    });
    sum->second.score += ScoreOfEntry();
    if (bytes_ > 2 * room_ && sums_.size() > 1) Begin(2 * shares_);
  }

  void EndPass() {
    // A filter may drop many of the best, so each round keeps more.
    const auto fitting = static_cast<size_t>(room_ / (2 * (bytes_ / (std::ssize(sums_) + 1) + 1)));
    const int64_t limit = context_.plans.query.limit;
    const size_t most =
        1 + (limit > 0 && returned_ == 0 ? std::min(fitting, static_cast<size_t>(limit) + 1000) : fitting);
    std::string fields;
    for (const auto& [key, sum] : sums_) {
      if (left_out_ && -sum.score > left_out_->minus_score) continue;
      Scored one{-sum.score, std::string(key), sum.shard_key_size};
      if ((left_out_ && one > *left_out_) || (after_ && Compare(PlaceOf(one, &fields), after_->view(), false) <= 0))
        continue;
      best_.push_back(std::move(one));
      if (best_.size() < 2 * most) continue;
      std::ranges::nth_element(best_, best_.begin() + static_cast<ptrdiff_t>(most));
      left_out_ = std::move(best_[most]);
      best_.resize(most);
    }
    BeginPass();
    if (++share_ == shares_) std::ranges::make_heap(best_, std::greater());
  }

  Context& context_;
  const Scan& scan_;
  std::optional<Place> after_;
  const int64_t room_;
  size_t shares_ = 1;
  size_t share_ = 0;
  std::unique_ptr<EntryReader> input_;
  std::string key_;
  std::pmr::monotonic_buffer_resource keys_;
  absl::flat_hash_map<std::string_view, Sum> sums_;
  int64_t bytes_ = 0;
  std::vector<Scored> best_;
  std::optional<Scored> left_out_;  // the best of those that did not fit
  Scored given_;
  std::string fields_;
  int64_t returned_ = 0;
};

}  // namespace

std::unique_ptr<Operator> ReadByScore(Context* context, const Plan& plan) {
  return std::make_unique<ScoreScan>(context, plan);
}

}  // namespace terrane::search
