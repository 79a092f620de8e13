terrane_library(geo DEPS document)
target_link_libraries(geo PRIVATE ${S2_LIBRARY})
# GCC takes the copy of an empty queue in s2closest_edge_query_base.h for a mistake. Clang lacks that warning.
target_compile_options(geo PRIVATE -Wno-maybe-uninitialized -Wno-unknown-warning-option)
