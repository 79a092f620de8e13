#include "tools/cutover/mysql/comparison.h"

#include <set>

#include "absl/hash/hash.h"
#include "document/key_encoding.h"
#include "tools/relational/row_changes.h"

namespace terrane::cutover {
namespace {

// The way back writes no generated column, so its statements cannot show a difference in one.
std::multiset<std::string> GeneratedValues(const relational::Shape& shape, std::string_view bson) {
  std::multiset<std::string> values;
  const auto add = [&](const relational::TableShape& rows, document::ValueView row) {
    for (const relational::Member& member : rows.members) {
      if (!member.column.generated || member.field.empty() || row.type() != document::Type::kDocument) continue;
      values.insert(
          member.field +
          document::EncodeKey(document::FindDirect(row.AsDocument(), member.field).value_or(document::ValueView())));
    }
  };
  add(shape.root, document::ValueView(document::Type::kDocument, bson));
  for (const relational::Embedding& embedding : shape.embedded) {
    const document::ValueView rows = document::FindDirect(bson, embedding.field).value_or(document::ValueView());
    add(embedding.rows, rows);
    if (rows.type() != document::Type::kArray) continue;
    for (const document::Field& row : document::Fields(rows.AsDocument())) add(embedding.rows, row.value);
  }
  return values;
}

class Comparer final : public Copier {
 public:
  Comparer(Sides sides, size_t collection, const ComparisonOptions& options)
      : sides_(sides),
        collection_(collection),
        shape_(sides.model.shapes[collection]),
        options_(options),
        reader_(sides, options.is_switched) {}

  absl::StatusOr<Differences> Run() {
    for (Progress pass; pass.step != Progress::Step::kDone;) {
      in_documents_ = pass.step == Progress::Step::kDocuments;
      TERRANE_RETURN_IF_ERROR(StepOfPass(sides_, collection_, *this, &pass).status());
      result_.rows = pass.rows;
      TERRANE_RETURN_IF_ERROR(options_.progress(pass.rows));
      if (suspects_.IsFull()) TERRANE_RETURN_IF_ERROR(Judge());
    }
    TERRANE_RETURN_IF_ERROR(Judge());
    return result_;
  }

  absl::Status Sync(size_t collection, const Ids& ids) override {
    return InParts<document::Value>(ids, kBatchIds, [&](std::span<const document::Value> part) {
      return InSnapshot(sides_.mysql, [&] {
        return reader_.ForEachBatch(collection, part, [&](const std::vector<Pair>& pairs) {
          for (const Pair& pair : pairs) Look(pair);
          return absl::OkStatus();
        });
      });
    });
  }

 private:
  void Look(const Pair& pair) {
    // The first half of the pass has seen the rows.
    if (is_judging_ ? !suspects_.Has(pair.id) : in_documents_ && (pair.rows || pair.too_large)) return;
    int64_t zero_dates = 0;
    absl::StatusOr<std::string> wanted =
        pair.too_large ? InvalidArgument("the rows are too large") : absl::StatusOr<std::string>("");
    if (pair.rows) wanted = shape_.Document(*pair.rows, &zero_dates);
    bool is_equal = wanted.ok() && *wanted == pair.stored.value_or("");
    if (!is_equal && options_.is_switched && pair.rows && pair.stored) {
      const auto changes = ChangesOfRows(shape_, &*pair.rows, pair.stored);
      is_equal = changes.ok() && changes->statements.empty() &&
                 (!wanted.ok() || GeneratedValues(shape_, *wanted) == GeneratedValues(shape_, *pair.stored));
    }
    if (is_equal) return suspects_.Clear(pair.id);
    suspects_.Add(pair.id, absl::HashOf(wanted.value_or(""), pair.stored.value_or("")),
                  !pair.stored ? &result_.missing
                  : !pair.rows ? &result_.extra
                               : &result_.different,
                  !wanted.ok()               ? std::string(MessageOf(wanted.status()))
                  : pair.rows && pair.stored ? DifferentFields(*wanted, *pair.stored)
                                             : "");
  }

  absl::Status Judge() {
    is_judging_ = true;
    TERRANE_RETURN_IF_ERROR(suspects_.Judge([this](const Ids& ids) { return Sync(collection_, ids); }));
    is_judging_ = false;
    return absl::OkStatus();
  }

  const Sides sides_;
  const size_t collection_;
  const relational::Shape& shape_;
  const ComparisonOptions& options_;
  PairReader reader_;
  bool in_documents_ = false, is_judging_ = false;
  Differences result_{shape_.collection};
  Suspects suspects_{options_, &result_};
};

}  // namespace

absl::StatusOr<Differences> CompareCollection(Sides sides, size_t collection, const ComparisonOptions& options) {
  return Comparer(sides, collection, options).Run();
}

}  // namespace terrane::cutover
