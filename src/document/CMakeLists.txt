terrane_library(document DEPS common HOT)
target_sources(document PRIVATE decimal_operators.c)
set_source_files_properties(decimal_operators.c PROPERTIES SKIP_PRECOMPILE_HEADERS ON)
# Used in .cc files only: users of this library see none of their headers.
target_link_libraries(document PRIVATE PkgConfig::BSON re2::re2 PkgConfig::XXHASH)
terrane_inline_more(document)
terrane_share_unit(. json search)
terrane_share_unit(expression projection)
terrane_share_unit(filter index update)
