include(Tests)
add_subdirectory(support)

# The commits from which users upgrade.
set(TERRANE_RELEASES 5bbd9fd faaaf44 0913757 e06f74c)

# Each other folder with a CMakeLists.txt. The folders that mirror src have the tests of their library.
file(GLOB_RECURSE folders RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} CONFIGURE_DEPENDS */CMakeLists.txt)
list(TRANSFORM folders REPLACE "/?CMakeLists.txt$" "")
list(REMOVE_ITEM folders "" support packaging/application)
foreach(folder ${folders})
  add_subdirectory(${folder})
endforeach()
