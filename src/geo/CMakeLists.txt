terrane_library(geo DEPS document)
target_link_libraries(geo PRIVATE ${S2_LIBRARY})
# GCC takes the copy of an empty queue in s2closest_edge_query_base.h for a mistake. Clang lacks that warning.
target_compile_options(geo PRIVATE -Wno-maybe-uninitialized -Wno-unknown-warning-option)
if(TERRANE_SANITIZE)
  # With this macro, Abseil's headers give B-trees another layout than the packaged S2 has, and it hangs.
  target_compile_options(geo PRIVATE -U__SANITIZE_ADDRESS__)
endif()
