// BSON values as views of a document's bytes, and their order.
//
// A document is BSON in a std::string or std::string_view. Everything here needs documents that have passed
// ValidateDocument or ValidateStructure (validate.h). With damaged bytes the results are undefined, but nothing outside
// the view is read. All functions are pure and thread-safe. They never block, and throw only std::bad_alloc.
#pragma once

#include <cstdint>
#include <cstring>
#include <iterator>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace terrane::document {

// BSON's type bytes.
enum class Type : uint8_t {
  kDouble = 0x01,
  kString = 0x02,
  kDocument = 0x03,
  kArray = 0x04,
  kBinary = 0x05,
  kUndefined = 0x06,
  kObjectId = 0x07,
  kBool = 0x08,
  kDate = 0x09,
  kNull = 0x0A,
  kRegex = 0x0B,
  kDbPointer = 0x0C,
  kCode = 0x0D,
  kSymbol = 0x0E,
  kCodeWithScope = 0x0F,
  kInt32 = 0x10,
  kTimestamp = 0x11,
  kInt64 = 0x12,
  kDecimal128 = 0x13,
  kMaxKey = 0x7F,
  kMinKey = 0xFF,
};

// MongoDB's name of the type: "double", "string", "object", "array", "binData", "objectId", "int", "long", ...
std::string_view TypeName(Type type);

// A deprecated subtype. Its binary values begin with the length of the data (4 bytes, little endian).
inline constexpr uint8_t kOldBinarySubtype = 2;

// BSON's decimal128: the two halves of the BID encoding of IEEE 754-2008.
struct Decimal128 {
  uint64_t high = 0;
  uint64_t low = 0;
  friend bool operator==(const Decimal128&, const Decimal128&) = default;
};

// Reads "1.50", "-3E+7", "Infinity" or "NaN". nullopt: the text is something else or needs more than 34 digits.
std::optional<Decimal128> DecimalFromString(std::string_view text);
std::string DecimalToString(Decimal128 value);

// A view of a value in BSON bytes, which must outlive it. It fits into two registers, so pass it by value.
//
// Call an accessor only for the types in its comment. This is checked, and a mistake ends the process.
class ValueView {
 public:
  // `bytes` is the value in BSON, without type byte and name. The default is null.
  ValueView() = default;
  ValueView(Type type, std::string_view bytes)
      : data_(bytes.data()), size_and_type_(uint64_t{bytes.size()} << 8U | static_cast<uint8_t>(type)) {}

  Type type() const { return static_cast<Type>(static_cast<uint8_t>(size_and_type_)); }
  std::string_view bytes() const { return {data_, size_and_type_ >> 8U}; }

  bool IsNumber() const {
    return type() == Type::kInt32 || type() == Type::kInt64 || type() == Type::kDouble || type() == Type::kDecimal128;
  }
  bool IsContainer() const { return type() == Type::kDocument || type() == Type::kArray; }

  double AsDouble() const;                // kDouble
  int32_t AsInt32() const;                // kInt32
  int64_t AsInt64() const;                // kInt32, kInt64
  Decimal128 AsDecimal128() const;        // kDecimal128
  bool AsBool() const;                    // kBool
  int64_t AsDateMs() const;               // kDate: milliseconds since the epoch
  uint64_t AsTimestamp() const;           // kTimestamp: seconds << 32 | increment
  std::string_view AsString() const;      // kString, kSymbol, kCode; may contain NUL
  std::string_view AsDocument() const;    // kDocument, kArray: the BSON bytes
  std::string_view AsObjectId() const;    // kObjectId: 12 bytes
  std::string_view AsBinary() const;      // kBinary: without subtype; for kOldBinarySubtype with the inner length
  uint8_t BinarySubtype() const;          // kBinary
  std::string_view RegexPattern() const;  // kRegex
  std::string_view RegexOptions() const;  // kRegex
  std::string_view DbPointerRef() const;  // kDbPointer: the namespace
  std::string_view DbPointerId() const;   // kDbPointer: 12 bytes
  std::string_view CodeText() const;      // kCodeWithScope
  std::string_view CodeScope() const;     // kCodeWithScope: BSON bytes

  // The value of a whole number that fits. nullopt for everything else, such as 1.5, NaN and "7".
  std::optional<int64_t> ToInt64() const;

 private:
  [[noreturn]] static void Misused(const char* promise);
  template <typename Number>
  Number Load(Type wanted, const char* promise) const {
    if (type() != wanted) Misused(promise);
    Number number{};
    if (bytes().size() >= sizeof(number)) std::memcpy(&number, data_, sizeof(number));
    return number;
  }

  const char* data_ = nullptr;
  uint64_t size_and_type_ = static_cast<uint8_t>(Type::kNull);
};

inline double ValueView::AsDouble() const {
  return Load<double>(Type::kDouble, "AsDouble of a double");
}

inline int32_t ValueView::AsInt32() const {
  return Load<int32_t>(Type::kInt32, "AsInt32 of an int");
}

inline int64_t ValueView::AsInt64() const {
  return type() == Type::kInt32 ? AsInt32() : Load<int64_t>(Type::kInt64, "AsInt64 of an int or long");
}

inline std::string_view ValueView::AsDocument() const {
  if (!IsContainer()) Misused("AsDocument of an object or array");
  return bytes();
}

// A value that owns its bytes.
class Value {
 public:
  Value() = default;  // null
  explicit Value(ValueView view) : bytes_(view.bytes()), type_(view.type()) {}
  Value(Type type, std::string bytes) : bytes_(std::move(bytes)), type_(type) {}

  static Value Null();
  static Value Bool(bool value);
  static Value Int32(int32_t value);
  static Value Int64(int64_t value);
  static Value Double(double value);
  static Value Decimal(Decimal128 value);
  static Value String(std::string_view value);
  static Value Date(int64_t ms);
  static Value Timestamp(uint32_t seconds, uint32_t increment);
  static Value ObjectId(std::string_view twelve_bytes);
  static Value Binary(std::string_view data, uint8_t subtype = 0);
  static Value Regex(std::string_view pattern, std::string_view options);  // neither may contain NUL
  static Value Document(std::string_view bson);
  static Value Array(std::string_view bson);
  static Value MinKey();
  static Value MaxKey();

  Type type() const { return type_; }
  ValueView view() const { return {type_, bytes_}; }
  operator ValueView() const { return view(); }  // NOLINT: a Value can be used wherever a view can

 private:
  std::string bytes_;
  Type type_ = Type::kNull;
};

struct Field {
  std::string_view name;
  ValueView value;
  std::string_view element;  // the whole element: type byte, name, value
};

// The fields of a document or the elements of an array, in order:
//   for (Field field : Fields(doc)) ...
// The bytes must outlive the loop. Damaged bytes end it early.
class Fields {
 public:
  class Iterator {
   public:
    using iterator_category = std::input_iterator_tag;
    using value_type = Field;
    using difference_type = std::ptrdiff_t;
    using pointer = const Field*;
    using reference = const Field&;
    explicit Iterator(std::string_view rest) : rest_(rest) { Read(); }
    const Field& operator*() const { return field_; }
    const Field* operator->() const { return &field_; }
    Iterator& operator++() {
      Read();
      return *this;
    }
    bool operator==(std::default_sentinel_t) const { return done_; }

   private:
    void Read();
    std::string_view rest_;
    Field field_;
    bool done_ = false;
  };

  explicit Fields(std::string_view bson) : bson_(bson) {}
  Iterator begin() const;
  std::default_sentinel_t end() const { return {}; }

 private:
  std::string_view bson_;
};

// Size in bytes of a value of this type at the beginning of `rest`. nullopt: it does not fit, or the type is unknown.
std::optional<size_t> ValueSize(Type type, std::string_view rest);

// Returns the first field with exactly this name. Dots have no special meaning.
std::optional<ValueView> FindDirect(std::string_view bson, std::string_view name);

// Returns the value at a dotted path through documents ("address.city"). Does not look into arrays, which only filters
// do.
std::optional<ValueView> FindField(std::string_view bson, std::string_view path);

// MongoDB's order of types: minKey, undefined, null, numbers, strings and symbols, object, array, binData, objectId,
// bool, date, timestamp, regex, dbPointer, code, code with scope, maxKey. Values of the same rank are compared by
// content.
int TypeRank(Type type);

// Returns < 0, 0 or > 0 in MongoDB's order, a total order of values of all types. It is the same as the memcmp order of
// AppendKey's bytes. Numbers of different types are compared by their exact value (2^53 + 1 as long > 2^53 as double;
// 0.1 as double > 0.1 as decimal). -0.0 equals 0. NaN equals NaN and is the smallest number. Documents are compared
// field by field: type, name, value.
int Compare(ValueView a, ValueView b);
inline bool Equal(ValueView a, ValueView b) {
  return Compare(a, b) == 0;
}

}  // namespace terrane::document
