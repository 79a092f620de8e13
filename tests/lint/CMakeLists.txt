# The plugin needs the headers of exactly that clang-tidy which loads it.
find_program(TERRANE_CLANG_TIDY clang-tidy)
if(TERRANE_CLANG_TIDY)
  file(REAL_PATH ${TERRANE_CLANG_TIDY} tidy)
  cmake_path(SET llvm_headers NORMALIZE ${tidy}/../../include)
  add_library(own_code_plugin MODULE EXCLUDE_FROM_ALL own_code_plugin.cc)
  target_include_directories(own_code_plugin SYSTEM PRIVATE ${llvm_headers})
  target_compile_options(own_code_plugin PRIVATE -O0 -g0 -w)
  set_target_properties(own_code_plugin PROPERTIES CXX_STANDARD 17)
endif()

# ./dev lint finds what is planted for it.
add_test(NAME lint.PlantedWarningsFail COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/planted_warnings.sh)
add_test(NAME lint.FindsAffectedFiles COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/affected_files.sh)
