terrane_library(search DEPS document storage)
