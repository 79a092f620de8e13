// Subjects of certificates, as people and tools write them. Pure.
#pragma once

#include <string>
#include <string_view>

namespace terrane::rpc {

// The form of frames::Certificate: "CN = J\C3\BCrgen, O = Example" has no blanks then, and its letter is UTF-8.
// Empty: the text is no subject.
std::string NormalSubject(std::string_view text);

}  // namespace terrane::rpc
