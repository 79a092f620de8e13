terrane_library(query DEPS document)
terrane_hot(query)
