# How sources are compiled: which files share a run of the compiler, and how much it optimizes.

# A release build optimizes hot code with -O2, and all other code with -O1. Code is hot if it runs for each request or for
# each document.
set(TERRANE_HOT_OPTIONS $<$<CONFIG:Release>:-O2>)

# gcc collects its garbage first at 1.4 GB, which most units never reach. That saves a twentieth of its time.
if(TERRANE_UNITS)
  add_compile_options(--param=ggc-min-heapsize=1200000 --param=ggc-min-expand=20)
else()
  # Debian's Abseil uses uintptr_t without this header. In a unit, an earlier include brings it.
  add_compile_options("$<$<COMPILE_LANGUAGE:CXX>:SHELL:-include cstdint>")
endif()

# terrane_units(target [HOT])
# Compiles the target's files of each folder as one unit. That takes a third of the time that single files would, and an edit
# compiles only its own unit again. Names in unnamed namespaces must differ within a unit.
function(terrane_units target)
  if(HOT IN_LIST ARGN)
    target_compile_options(${target} PRIVATE ${TERRANE_HOT_OPTIONS})
    set_target_properties(${target} PROPERTIES TERRANE_HOT ON)
  endif()
  if(NOT TERRANE_UNITS)
    return()
  endif()
  set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_MODE GROUP)
  # A type that is private to one file looks as if every file had it.
  target_compile_options(${target} PRIVATE $<$<COMPILE_LANGUAGE:CXX>:-Wno-subobject-linkage>)
  get_target_property(sources ${target} SOURCES)
  list(FILTER sources INCLUDE REGEX "\\.cc$")
  foreach(source ${sources})
    cmake_path(ABSOLUTE_PATH source)
    cmake_path(GET source PARENT_PATH folder)
    cmake_path(GET folder FILENAME group)
    set_source_files_properties(${source} PROPERTIES UNITY_GROUP ${group})
  endforeach()
endfunction()

# terrane_share_unit(folders...)
# Compiles subfolders of the current library as one unit; `.` stands for the files beside them. That saves about five seconds
# for each, because a unit parses its headers and instantiates their templates anew. Call it after terrane_library, with
# folders that are all hot or all cold.
function(terrane_share_unit)
  string(MAKE_C_IDENTIFIER "${ARGN}" group)
  foreach(folder ${ARGN})
    file(GLOB sources ${folder}/*.cc)
    if(NOT sources)
      message(FATAL_ERROR "${CMAKE_CURRENT_SOURCE_DIR} has no sources in its folder ${folder}")
    endif()
    set_source_files_properties(${sources} PROPERTIES UNITY_GROUP ${group})
  endforeach()
endfunction()

# terrane_inline_more(library)
# For the libraries whose code runs for each document of a search. These options save about a tenth of its time: a whole
# folder exceeds what gcc inlines in one unit, and a vector load waits for the two stores that have just written its halves.
function(terrane_inline_more name)
  if(TERRANE_UNITS AND CMAKE_BUILD_TYPE STREQUAL Release)
    target_compile_options(${name} PRIVATE -fno-tree-slp-vectorize --param=inline-unit-growth=120
                                           --param=max-inline-insns-auto=30)
  endif()
endfunction()
