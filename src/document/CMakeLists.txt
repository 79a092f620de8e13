terrane_library(document DEPS common HOT ALL)
target_sources(document PRIVATE decimal_operators.c)
# Used in .cc files only: users of this library see none of their headers.
target_link_libraries(document PRIVATE PkgConfig::BSON re2::re2 PkgConfig::XXHASH)
terrane_inline_more(document)
