#include "document/icu_collator.h"

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <span>
#include <vector>

#include "common/base/error_kind.h"
#include "common/base/mutex.h"
#include "document/builder.h"
#include "document/shard_key.h"

#if __has_include(<unicode/ucol.h>)
#include <unicode/ucol.h>
#include <unicode/ustring.h>
#endif

namespace terrane::document {

#if __has_include(<unicode/ucol.h>)
namespace {

// Each takes about a kilobyte.
constexpr size_t kMostCollations = 10'000;
// The version of ICU in MongoDB. Dumps name it, and MongoDB refuses any other.
constexpr std::string_view kCollationVersion = "57.1";

struct IcuLibrary {
  template <typename Function>
  Function* Find(std::string_view name) {
    void* const found = FindInIcu(libraries, name);
    is_complete = is_complete && found != nullptr;
    return reinterpret_cast<Function*>(found);
  }

  Libraries libraries;
  bool is_complete = true;
#define TERRANE_ICU(member, name) decltype(name)* member = Find<decltype(name)>(#name)  // NOLINT: it declares `member`
  TERRANE_ICU(open, ucol_open);
  TERRANE_ICU(close, ucol_close);
  TERRANE_ICU(locale, ucol_getLocaleByType);
  TERRANE_ICU(get, ucol_getAttribute);
  TERRANE_ICU(set, ucol_setAttribute);
  TERRANE_ICU(set_max_variable, ucol_setMaxVariable);
  TERRANE_ICU(sort_key, ucol_getSortKey);
  TERRANE_ICU(version, ucol_getVersion);
  TERRANE_ICU(from_utf8, u_strFromUTF8WithSub);
#undef TERRANE_ICU
};

const IcuLibrary& IcuOf(Libraries libraries) {
  static const IcuLibrary own{Libraries::kOwn};
  if (libraries == Libraries::kOwn) return own;
  static const IcuLibrary old{Libraries::kOld};
  return old;
}

struct CollationOption {
  std::string_view name;
  UColAttribute attribute;
  std::vector<std::pair<Value, int>> values;
};

// ICU has a function of its own for this option, and no locale changes it.
constexpr UColAttribute kMaxVariable = UCOL_ATTRIBUTE_COUNT;

const std::vector<CollationOption>& CollationOptions() {
  static const auto* const options = [] {
    const auto text = Value::String;
    const auto number = Value::Int32;
    const std::vector<std::pair<Value, int>> flag = {{Value::Bool(false), UCOL_OFF}, {Value::Bool(true), UCOL_ON}};
    return new std::vector<CollationOption>{
        {"caseLevel", UCOL_CASE_LEVEL, flag},
        {"caseFirst",
         UCOL_CASE_FIRST,
         {{text("off"), UCOL_OFF}, {text("upper"), UCOL_UPPER_FIRST}, {text("lower"), UCOL_LOWER_FIRST}}},
        {"strength",
         UCOL_STRENGTH,
         {{number(1), UCOL_PRIMARY},
          {number(2), UCOL_SECONDARY},
          {number(3), UCOL_TERTIARY},
          {number(4), UCOL_QUATERNARY},
          {number(5), UCOL_IDENTICAL}}},
        {"numericOrdering", UCOL_NUMERIC_COLLATION, flag},
        {"alternate",
         UCOL_ALTERNATE_HANDLING,
         {{text("non-ignorable"), UCOL_NON_IGNORABLE}, {text("shifted"), UCOL_SHIFTED}}},
        {"maxVariable",
         kMaxVariable,
         {{text("punct"), UCOL_REORDER_CODE_PUNCTUATION}, {text("space"), UCOL_REORDER_CODE_SPACE}}},
        {"normalization", UCOL_NORMALIZATION_MODE, flag},
        {"backwards", UCOL_FRENCH_COLLATION, flag}};
  }();
  return *options;
}

class OpenCollator final : public IcuCollator {
 public:
  explicit OpenCollator(Libraries libraries) : icu_(IcuOf(libraries)) {}

  absl::Status Open(std::string_view spec) {
    const std::string locale(FindDirect(spec, "locale").value_or(ValueView()).AsString());
    UErrorCode error = U_ZERO_ERROR;
    if (!locale.empty() && locale.size() < ULOC_FULLNAME_CAPACITY) collator_.reset(icu_.open(locale.c_str(), &error));
    // ICU takes the nearest locale that it has.
    const char* const taken = collator_ ? icu_.locale(collator_.get(), ULOC_VALID_LOCALE, &error) : nullptr;
    if (taken == nullptr || locale != taken || locale == "root")
      return InvalidArgument("collation: there is no locale '", locale.substr(0, 100),
                             "'; \"en\" suits most languages");
    for (const Field& field : Fields(spec)) {
      if (field.name != "locale" && field.name != "version" &&
          std::ranges::count(CollationOptions(), field.name, &CollationOption::name) == 0)
        return Invalid(ErrorKind::kUnknownField, "collation: there is no option '", field.name, "'");
    }
    Builder all = Builder().Append("locale", locale);
    for (const CollationOption& option : CollationOptions())
      TERRANE_RETURN_IF_ERROR(Set(option, FindDirect(spec, option.name).value_or(ValueView()), &all));
    const std::string options = all.Finish();
    spec_ = WithVersion(options, kCollationVersion);
    pinned_spec_ = WithVersion(options, StrCat(kPinnedIcuPrefix, IcuVersionOf(icu_.libraries)));
    return absl::OkStatus();
  }

  const std::string& spec() const override { return spec_; }
  const std::string& pinned_spec() const override { return pinned_spec_; }

  std::string SortKey(std::string_view text) const override {
    std::u16string wide(text.size() + 1, u'\0');
    int32_t length = 0;
    UErrorCode error = U_ZERO_ERROR;
    icu_.from_utf8(wide.data(), static_cast<int32_t>(wide.size()), &length, text.data(),
                   static_cast<int32_t>(text.size()), 0xFFFD, nullptr, &error);
    std::string key(2 * text.size() + 8, '\0');
    for (size_t room = 0; room < key.size();) {
      room = key.size();
      key.resize(static_cast<size_t>(icu_.sort_key(
          collator_.get(), wide.data(), length, reinterpret_cast<uint8_t*>(key.data()), static_cast<int32_t>(room))));
    }
    if (!key.empty()) key.pop_back();  // its NUL
    return key;
  }

  uint64_t Fingerprint() const override {
    std::array<uint8_t, U_MAX_VERSION_LENGTH> version{};
    icu_.version(collator_.get(), version.data());
    return HashValue(Value::Binary(std::string(version.begin(), version.end()) +
                                   SortKey("aZ 9-\u00e9\u00df\u0436\u4e2d\U0001f600")));
  }

 private:
  static std::string WithVersion(std::string_view options, std::string_view version) {
    Builder spec;
    for (const Field& field : Fields(options)) spec.AppendElement(field.element);
    return spec.Append("version", version).Finish();
  }

  // Without a value, the option stays as the locale has it.
  absl::Status Set(const CollationOption& option, ValueView given, Builder* all) {
    UErrorCode error = U_ZERO_ERROR;
    const bool is_attribute = option.attribute != kMaxVariable;
    const int usual = is_attribute ? icu_.get(collator_.get(), option.attribute, &error) : option.values[0].second;
    const auto chosen = std::ranges::find_if(option.values, [&](const std::pair<Value, int>& one) {
      return given.type() == Type::kNull ? one.second == usual : Equal(one.first, given);
    });
    if (chosen == option.values.end()) {
      const bool has_type = TypeRank(given.type()) == TypeRank(option.values[0].first.type());
      return Invalid(has_type ? ErrorKind::kNone : ErrorKind::kWrongType, "collation: the option '", option.name,
                     "' cannot have this value");
    }
    is_attribute ? icu_.set(collator_.get(), option.attribute, static_cast<UColAttributeValue>(chosen->second), &error)
                 : icu_.set_max_variable(collator_.get(), static_cast<UColReorderCode>(chosen->second), &error);
    all->Append(option.name, chosen->first);
    return error > U_ZERO_ERROR ? InvalidArgument("collation: ICU refuses the option '", option.name, "'")
                                : absl::OkStatus();
  }

  const IcuLibrary& icu_;
  std::unique_ptr<UCollator, decltype(IcuLibrary::close)> collator_{nullptr, icu_.close};
  std::string spec_;
  std::string pinned_spec_;
};

// Those of one version of ICU.
struct KnownCollators {
  Mutex mutex;
  std::vector<std::unique_ptr<OpenCollator>> owned ABSL_GUARDED_BY(mutex);
  std::map<std::string, const IcuCollator*, std::less<>> by_spec ABSL_GUARDED_BY(mutex);  // usual and pinned
};

}  // namespace

absl::StatusOr<const IcuCollator*> IcuCollator::Of(std::string_view spec, Libraries libraries) {
  static auto& all = *new std::array<KnownCollators, 2>;
  if (IcuVersionOf(libraries) == IcuVersionOf(Libraries::kOwn)) libraries = Libraries::kOwn;
  KnownCollators& known = all[static_cast<size_t>(libraries)];
  if (const MutexLock lock(known.mutex); known.by_spec.contains(spec)) return known.by_spec.find(spec)->second;
  if (!IcuOf(libraries).is_complete)
    return FailedPrecondition("collations need the package libicu" U_ICU_VERSION_SHORT);
  auto opened = std::make_unique<OpenCollator>(libraries);
  TERRANE_RETURN_IF_ERROR(opened->Open(spec));
  const IcuCollator* const own =
      libraries == Libraries::kOld ? Of(opened->spec(), Libraries::kOwn).value_or(nullptr) : nullptr;
  const MutexLock lock(known.mutex);
  if (const auto found = known.by_spec.find(opened->spec()); found != known.by_spec.end()) return found->second;
  // Stored indexes name all options, and must always open.
  if (known.owned.size() >= kMostCollations && spec != opened->spec())
    return InvalidArgument("this process has met ", kMostCollations, " different collations, which is the limit");
  const IcuCollator* const chosen = own != nullptr && own->Fingerprint() == opened->Fingerprint() ? own : opened.get();
  known.by_spec[opened->spec()] = known.by_spec[opened->pinned_spec()] = chosen;
  known.owned.push_back(std::move(opened));
  return chosen;
}
#else
absl::StatusOr<const IcuCollator*> IcuCollator::Of(std::string_view, Libraries) {
  return FailedPrecondition("to use collations within this program, build it with the package libicu-dev");
}
#endif

}  // namespace terrane::document
