terrane_library(search DEPS document storage)
terrane_hot(search)
