#include "storage/archive/aws_xml.h"

#include "absl/strings/str_replace.h"
#include "common/base/strings.h"

namespace terrane::archive {

std::vector<std::string_view> XmlElements(std::string_view xml, std::string_view name) {
  const std::string opening = StrCat("<", name, ">");
  const std::string closing = StrCat("</", name, ">");
  std::vector<std::string_view> elements;
  for (size_t begin = xml.find(opening); begin != std::string_view::npos; begin = xml.find(opening)) {
    xml.remove_prefix(begin + opening.size());
    elements.push_back(xml.substr(0, xml.find(closing)));
    xml.remove_prefix(elements.back().size());
  }
  return elements;
}

std::string XmlText(std::string_view xml, std::string_view name) {
  const std::vector<std::string_view> elements = XmlElements(xml, name);
  if (elements.empty()) return "";
  return absl::StrReplaceAll(ToAbsl(elements.front()), {{"&amp;", "&"},
                                                        {"&lt;", "<"},
                                                        {"&gt;", ">"},
                                                        {"&quot;", "\""},
                                                        {"&apos;", "'"},
                                                        {"&#34;", "\""},
                                                        {"&#39;", "'"}});
}

std::string DescribeAwsError(long code, std::string_view xml) {
  constexpr size_t kLongestPart = 300;
  return StrCat(code, " ", XmlText(xml, "Code").substr(0, kLongestPart), " (",
                XmlText(xml, "Message").substr(0, kLongestPart), ")");
}

}  // namespace terrane::archive
