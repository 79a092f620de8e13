# Terrane as its users get it: installed, or only its C++ client in their own build.
if(NOT TERRANE_SANITIZE AND NOT TERRANE_COVERAGE)
  set(installed /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/installed.py ${CMAKE_SOURCE_DIR} ${CMAKE_BINARY_DIR})
  add_test(NAME packaging.InstalledProgramsAndClientWork COMMAND ${installed})
  add_test(NAME packaging.FetchedClientWorks COMMAND ${installed} --fetch)
  set_tests_properties(packaging.InstalledProgramsAndClientWork packaging.FetchedClientWorks PROPERTIES PROCESSORS 2 LABELS cluster)
  add_test(NAME packaging.ArchiveRunsUnpacked
           COMMAND /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/unpacked.py ${CMAKE_SOURCE_DIR} ${CMAKE_BINARY_DIR})
  set_tests_properties(packaging.ArchiveRunsUnpacked PROPERTIES LABELS cluster)
  # An archive that is made on Debian 13 needs a newer glibc.
  cmake_host_system_information(RESULT release QUERY DISTRIB_VERSION_ID)
  if(release STREQUAL 12)
    add_test(NAME packaging.ArchiveMovesAChunkWithGlibc234 COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/old_glibc.sh ${CMAKE_BINARY_DIR})
    set_tests_properties(packaging.ArchiveMovesAChunkWithGlibc234 PROPERTIES LABELS cluster SKIP_RETURN_CODE 77)
  endif()
endif()
add_test(NAME packaging.ImageKeepsLicenseAndNotice
         COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/image_files.py ${CMAKE_SOURCE_DIR})
add_test(NAME packaging.FetchContentAddsOnlyTheClient
         COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/fetched.py ${CMAKE_SOURCE_DIR})

# Not built: this tells clang-tidy where the headers are.
add_library(packaging_application OBJECT EXCLUDE_FROM_ALL application/counted.cc application/with_stubs.cc)
target_include_directories(packaging_application PRIVATE ${CMAKE_BINARY_DIR}/client_headers)
target_link_libraries(packaging_application PRIVATE proto)
