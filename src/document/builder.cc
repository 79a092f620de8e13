#include "document/builder.h"

#include "document/bytes.h"
#include "document/work_meter.h"

namespace terrane::document {

Builder::Builder() {
  bytes_.reserve(63);  // saves most documents two allocations
  OpenDocument(&bytes_);
}

Builder& Builder::Append(std::string_view name, ValueView value) {
  Require(name.find('\0') == name.npos, "a field name holds no NUL");
  AppendElementHead(static_cast<uint8_t>(value.type()), name, &bytes_);
  bytes_.append(value.bytes());
  return *this;
}

Builder& Builder::Append(std::string_view name, const Builder& document) {
  return Append(name, ValueView(Type::kDocument, document.Finish()));
}

Builder& Builder::Append(std::string_view name, const ArrayBuilder& array) {
  return Append(name, ValueView(Type::kArray, array.Finish()));
}

Builder& Builder::AppendElement(std::string_view element) {
  WorkMeter::Check();
  bytes_.append(element);
  return *this;
}

std::string Builder::Finish() const {
  std::string out;
  out.reserve(bytes_.size() + 1);
  out = bytes_;
  CloseDocument(0, &out);
  return out;
}

ArrayBuilder& ArrayBuilder::Add(ValueView value) {
  AppendArrayHead(static_cast<uint8_t>(value.type()), static_cast<size_t>(size_++), &fields_.bytes_);
  fields_.bytes_.append(value.bytes());
  return *this;
}

}  // namespace terrane::document
