terrane_library(routing DEPS common document proto HOT)
