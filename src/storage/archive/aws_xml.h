// Reads the answers of S3 and STS. Their elements have no attributes, and none contains another one of its name. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace terrane::archive {

// What each element with this name contains, still as XML.
std::vector<std::string_view> XmlElements(std::string_view xml, std::string_view name);
// The text of the first one. Empty: there is none.
std::string XmlText(std::string_view xml, std::string_view name);
// "403 AccessDenied (Access Denied)"
std::string DescribeAwsError(long code, std::string_view xml);

}  // namespace terrane::archive
