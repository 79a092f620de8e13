terrane_library(tools DEPS access backup cutover geo importer local_cluster streams version)
terrane_program(terrane SOURCES mains/terrane.cc DEPS tools)
