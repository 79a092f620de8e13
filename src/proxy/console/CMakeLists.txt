terrane_library(console DEPS proxy web)

# The files of the page become a part of the program, so the console needs neither an installation nor the internet.
file(GLOB assets CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/page/*)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${assets})
set(entries "")
foreach(asset ${assets})
  cmake_path(GET asset FILENAME name)
  file(READ ${asset} content)
  string(APPEND entries "    {\"/${name}\", R\"asset(${content})asset\"},\n")
endforeach()
configure_file(page_files.cc.in ${CMAKE_CURRENT_BINARY_DIR}/page_files.cc @ONLY)
target_sources(console PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/page_files.cc)
set_source_files_properties(${CMAKE_CURRENT_BINARY_DIR}/page_files.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON
                            SKIP_PRECOMPILE_HEADERS ON)
