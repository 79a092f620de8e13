#include "document/icu_collator.h"

#include <dlfcn.h>

#include <algorithm>
#include <array>
#include <map>
#include <mutex>
#include <set>
#include <span>

#include "common/error_kind.h"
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
  Function* Find(const std::string& name) {
    void* const found = handle == nullptr ? nullptr : dlsym(handle, (name + "_" U_ICU_VERSION_SHORT).c_str());
    is_complete = is_complete && found != nullptr;
    return reinterpret_cast<Function*>(found);
  }

  void* handle = dlopen("libicui18n.so." U_ICU_VERSION_SHORT, RTLD_NOW);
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

const IcuLibrary& Icu() {
  static const IcuLibrary library;
  return library;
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
  absl::Status Open(std::string_view spec) {
    const std::string locale(FindDirect(spec, "locale").value_or(ValueView()).AsString());
    UErrorCode error = U_ZERO_ERROR;
    if (!locale.empty() && locale.size() < ULOC_FULLNAME_CAPACITY) collator_.reset(Icu().open(locale.c_str(), &error));
    // ICU takes the nearest locale that it has.
    const char* const taken = collator_ ? Icu().locale(collator_.get(), ULOC_VALID_LOCALE, &error) : nullptr;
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
    spec_ = all.Append("version", kCollationVersion).Finish();
    return absl::OkStatus();
  }

  const std::string& spec() const override { return spec_; }

  std::string SortKey(std::string_view text) const override {
    std::u16string wide(text.size() + 1, u'\0');
    int32_t length = 0;
    UErrorCode error = U_ZERO_ERROR;
    Icu().from_utf8(wide.data(), static_cast<int32_t>(wide.size()), &length, text.data(),
                    static_cast<int32_t>(text.size()), 0xFFFD, nullptr, &error);
    std::string key(2 * text.size() + 8, '\0');
    for (size_t room = 0; room < key.size();) {
      room = key.size();
      key.resize(static_cast<size_t>(Icu().sort_key(
          collator_.get(), wide.data(), length, reinterpret_cast<uint8_t*>(key.data()), static_cast<int32_t>(room))));
    }
    if (!key.empty()) key.pop_back();  // its NUL
    return key;
  }

  uint64_t Fingerprint() const override {
    std::array<uint8_t, U_MAX_VERSION_LENGTH> version{};
    Icu().version(collator_.get(), version.data());
    return HashValue(Value::Binary(std::string(version.begin(), version.end()) +
                                   SortKey("aZ 9-\u00e9\u00df\u0436\u4e2d\U0001f600")));
  }

 private:
  // Without a value, the option stays as the locale has it.
  absl::Status Set(const CollationOption& option, ValueView given, Builder* all) {
    UErrorCode error = U_ZERO_ERROR;
    const bool is_attribute = option.attribute != kMaxVariable;
    const int usual = is_attribute ? Icu().get(collator_.get(), option.attribute, &error) : option.values[0].second;
    const auto chosen = std::ranges::find_if(option.values, [&](const std::pair<Value, int>& one) {
      return given.type() == Type::kNull ? one.second == usual : Equal(one.first, given);
    });
    if (chosen == option.values.end()) {
      const bool has_type = TypeRank(given.type()) == TypeRank(option.values[0].first.type());
      return Invalid(has_type ? ErrorKind::kNone : ErrorKind::kWrongType, "collation: the option '", option.name,
                     "' cannot have this value");
    }
    is_attribute ? Icu().set(collator_.get(), option.attribute, static_cast<UColAttributeValue>(chosen->second), &error)
                 : Icu().set_max_variable(collator_.get(), static_cast<UColReorderCode>(chosen->second), &error);
    all->Append(option.name, chosen->first);
    return error > U_ZERO_ERROR ? InvalidArgument("collation: ICU refuses the option '", option.name, "'")
                                : absl::OkStatus();
  }

  std::unique_ptr<UCollator, decltype(IcuLibrary::close)> collator_{nullptr, Icu().close};
  std::string spec_;
};

}  // namespace

absl::StatusOr<const IcuCollator*> IcuCollator::Of(std::string_view spec) {
  static std::mutex mutex;
  static auto& known = *new std::map<std::string, std::unique_ptr<OpenCollator>, std::less<>>;
  if (std::lock_guard lock(mutex); known.contains(spec)) return known.find(spec)->second.get();
  if (!Icu().is_complete) return FailedPrecondition("collations need the package libicu" U_ICU_VERSION_SHORT);
  auto opened = std::make_unique<OpenCollator>();
  TERRANE_RETURN_IF_ERROR(opened->Open(spec));
  const std::string all = opened->spec();
  std::lock_guard lock(mutex);
  // Stored indexes name all options, and must always open.
  if (known.size() >= kMostCollations && !known.contains(all) && spec != all)
    return InvalidArgument("this process has met ", kMostCollations, " different collations, which is the limit");
  return known.try_emplace(all, std::move(opened)).first->second.get();
}
#else
absl::StatusOr<const IcuCollator*> IcuCollator::Of(std::string_view) {
  return FailedPrecondition("to use collations within this program, build it with the package libicu-dev");
}
#endif

}  // namespace terrane::document
