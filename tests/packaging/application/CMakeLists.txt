# An application outside the repository, with the installed client. orders.cc is the program of docs/guide/clients.md.
cmake_minimum_required(VERSION 3.25)
project(application LANGUAGES CXX)
find_package(Terrane 0.1 REQUIRED)
add_compile_options(-Wall -Wextra -Wpedantic -Werror)
foreach(program orders counted)
  add_executable(${program} ${program}.cc)
  target_link_libraries(${program} PRIVATE Terrane::client)
endforeach()
