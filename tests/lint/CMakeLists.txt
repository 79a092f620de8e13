# The plugin needs the headers of exactly that clang-tidy which loads it.
find_program(TERRANE_CLANG_TIDY clang-tidy-22)
if(TERRANE_CLANG_TIDY)
  file(REAL_PATH ${TERRANE_CLANG_TIDY} tidy)
  cmake_path(SET llvm_headers NORMALIZE ${tidy}/../../include)
  add_library(own_code_plugin MODULE EXCLUDE_FROM_ALL own_code_plugin.cc)
  target_include_directories(own_code_plugin SYSTEM PRIVATE ${llvm_headers})
  target_compile_options(own_code_plugin PRIVATE -O0 -g0 -w)

  # Parsing these headers would take most of the time of each unit. The clang beside clang-tidy has the same version.
  cmake_path(SET clang NORMALIZE ${tidy}/../clang++)
  execute_process(COMMAND ${CMAKE_CXX_COMPILER} -print-libgcc-file-name OUTPUT_VARIABLE libgcc COMMAND_ERROR_IS_FATAL ANY)
  cmake_path(GET libgcc PARENT_PATH gcc_folder)
  list(TRANSFORM TERRANE_RPC_HEADERS REPLACE "(.+)" "#include \\1\n" OUTPUT_VARIABLE includes)
  string(JOIN "" includes ${includes} "#include <gmock/gmock.h>\n")
  file(CONFIGURE OUTPUT headers.h CONTENT "${includes}")
  add_custom_command(OUTPUT headers.pch DEPFILE headers.d
                     COMMAND ${clang} -xc++-header -std=c++23 --gcc-install-dir=${gcc_folder} -fpch-instantiate-templates -w
                             -DGTEST_HAS_PTHREAD=1 -isystem ${TERRANE_GENERATED}
                             -MD -MF headers.d -MT ${CMAKE_CURRENT_BINARY_DIR}/headers.pch headers.h -o headers.pch
                     DEPENDS ${CMAKE_CURRENT_BINARY_DIR}/headers.h generated_messages)
  add_custom_target(lint_tools DEPENDS own_code_plugin headers.pch)
endif()

# ./dev lint finds what is planted for it.
add_test(NAME lint.PlantedWarningsFail COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/planted_warnings.sh)
add_test(NAME lint.FindsAffectedFiles COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/affected_files.sh)
